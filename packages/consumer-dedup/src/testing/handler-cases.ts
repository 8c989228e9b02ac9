import type { HandlerStatements } from './environment.ts';
import { expectStatus } from './expect.ts';
import type { Case } from './fixture.ts';
import { messageOf } from './messages.ts';

type Step = keyof HandlerStatements | 'effect' | 'throw';

/** A store may run or refuse a handler's statements. Either way, the key and the effect must commit together or not at all. */
function handlerCase(name: string, ...handlers: (readonly Step[])[]): Case {
  const canRun = (statements: HandlerStatements | undefined): statements is HandlerStatements =>
    statements !== undefined && (statements.failAtCommit !== undefined || !handlers.flat().includes('failAtCommit'));
  return {
    name,
    rule: 'D3',
    applies: ({ kind, handlerStatements }) => kind === 'transaction' && canRun(handlerStatements),
    async run({ environment: { handlerStatements }, consumer, effect, expectEffects }) {
      if (!canRun(handlerStatements)) return;
      const dedup = consumer();
      for (const [index, steps] of handlers.entries()) {
        const message = messageOf(steps.join());
        const first = await dedup.process(message, async (_, context) => {
          for (const step of steps) {
            if (step === 'throw') throw new Error('The handler has failed.');
            if (step === 'effect') await effect(message, context);
            else if (step === 'fail') await handlerStatements.fail(context).catch(() => {});
            else await handlerStatements[step]!(context);
          }
        });
        expectStatus(await dedup.process(message, effect), first.status === 'processed' ? 'duplicate' : 'processed');
        await expectEffects(index + 1);
      }
    },
  };
}

/** The conformance cases for transaction stores whose environment has `handlerStatements`. */
export const handlerCases: readonly Case[] = [
  handlerCase(
    'a handler’s own transaction neither commits its key early nor rolls it back unnoticed',
    ['begin', 'effect', 'rollback', 'throw'],
    ['begin', 'effect', 'commit', 'throw'],
    ['begin', 'effect', 'commit'],
    ['effect', 'begin', 'rollback'],
  ),
  handlerCase('a handler that catches a database error is processed only if its key and effect are stored', [
    'effect',
    'fail',
  ]),
  handlerCase(
    'a handler’s COMMIT or ROLLBACK without a BEGIN does not separate its key from its effect',
    ['commit', 'throw'],
    ['effect', 'commit', 'throw'],
    ['rollback', 'effect'],
  ),
  handlerCase('an event whose commit fails is not reported as processed', ['effect', 'failAtCommit']),
];
