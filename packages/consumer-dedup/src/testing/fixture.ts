import { createDeduplicator, type Deduplicator } from '../deduplicator.ts';
import type { Outcome } from '../model/outcome.ts';
import type { DedupStore } from '../model/store.ts';
import type { DeduplicatorOptions } from '../options.ts';
import type { AnyContext, ConformanceCase, ConformanceEnvironment } from './environment.ts';
import { expectEqual, expectStatus } from './expect.ts';
import { latch } from './latch.ts';
import { messageOf, uniqueName } from './messages.ts';

type Options = Partial<DeduplicatorOptions<DedupStore>>;

/** The helpers that one run of a conformance case receives. */
export interface Fixture {
  readonly environment: ConformanceEnvironment;
  /** A name unique to this run. It serves as the namespace, and as the name under which the run's effects are counted. */
  readonly name: string;
  /** Creates a deduplicator whose store has its own connection, which simulates another consumer process. */
  consumer(options?: Options): Deduplicator<DedupStore>;
  /** A handler that applies the test's countable effect once. `expectEffects` checks how often that has happened. */
  effect(message: unknown, context: AnyContext): Promise<void>;
  /** A batch handler that applies the test's countable effect once for each message. */
  effectOfEach(messages: readonly unknown[], context: AnyContext): Promise<void>;
  expectEffects(count: number): Promise<void>;
  /** As {@link hold}, but the handler continues at the latest when the case ends. */
  readonly hold: typeof hold;
  /** Lets every paused handler continue. Otherwise a failed case would keep its locks and connections, and later cases would hang. */
  releaseAll(): void;
}

/** A conformance case as the suite defines it. Without `applies`, it applies to every store of the kind that is passed to `casesOf`. */
export interface Case extends Pick<ConformanceCase, 'name' | 'rule'>, Partial<Pick<ConformanceCase, 'applies'>> {
  run(fixture: Fixture): Promise<void>;
}

export function casesOf(cases: readonly Case[], kind?: DedupStore['kind']): ConformanceCase[] {
  return cases.map(({ name, rule, applies = (traits) => traits.kind === (kind ?? traits.kind), run }) => ({
    name,
    rule,
    applies,
    async run(environment) {
      const fixture = fixtureOf(environment);
      await run(fixture).finally(fixture.releaseAll);
    },
  }));
}

export function fixtureOf(environment: ConformanceEnvironment): Fixture {
  const name = uniqueName('case');
  const finishers: (() => unknown)[] = [];
  return {
    environment,
    name,
    // With this scope, keys get no topic prefix, so cases that call the store directly can use the key as it is in the message.
    consumer: (options) =>
      createDeduplicator({ store: environment.store(), namespace: name, scope: 'namespace', ...options }),
    effect: (_, context) => environment.effect(context, name),
    async effectOfEach(messages, context) {
      for (const _ of messages) await environment.effect(context, name);
    },
    expectEffects: async (count) => expectEqual(await environment.effects(name), count),
    async hold(dedup, key, rest) {
      const finish = await hold(dedup, key, rest);
      finishers.push(finish);
      return finish;
    },
    releaseAll() {
      for (const finish of finishers) finish();
    },
  };
}

/**
 * Starts to process a message with `key`, and resolves once its handler is running and paused. The returned function lets the handler
 * continue with `rest`, and resolves to the outcome.
 */
export async function hold(
  dedup: Deduplicator<DedupStore>,
  key: string,
  rest?: (message: unknown, context: AnyContext) => unknown,
): Promise<() => Promise<Outcome>> {
  const [inHandler, finish] = [latch(), latch()];
  const outcome = dedup.process(messageOf(key), async (message, context) => {
    inHandler.open();
    await finish.opened;
    return rest?.(message, context);
  });
  // If the claim fails, the outcome arrives and the handler never runs.
  const early = await Promise.race([inHandler.opened, outcome]);
  if (early) expectStatus(early, 'processed');
  return () => {
    finish.open();
    return outcome;
  };
}
