import { AsyncLocalStorage } from 'node:async_hooks';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic, outside } from '../src/index.ts';
import { start } from '../src/testkit/service.testkit.ts';
import { asText, everyStore, invoice, placed, useBilling, withoutTransaction } from './billing.testkit.ts';

const setUp = useBilling();
const codeOf = (promise) =>
  promise.then(
    () => 'done',
    ({ code }) => code,
  );

/** A handler whose first run starts `branch` and fails. The promise `failed` resolves at the retry, which starts `branch` again. */
function failingOnce(branch) {
  const failed = Promise.withResolvers();
  const outcomes = [];
  async function handle(message, context) {
    const run = () => outcomes.push(codeOf(branch({ ...context, message, failed: failed.promise })));
    if (outcomes.length === 0) {
      run();
      throw new Error('down');
    }
    failed.resolve();
    await outcomes[0];
    run();
    await outcomes.at(-1);
  }
  return { consumer: { handle }, outcomes: () => Promise.all(outcomes) };
}

describe.each(everyStore)('with %s, a branch that outlives its failed run', (store) => {
  it.each(['the client', 'the context'])('cannot publish through %s', async (through) => {
    const { sendonce, deliver, effects, logs } = await setUp(store);
    const { consumer, outcomes } = failingOnce(({ failed, publish }) =>
      failed.then(() => (through === 'the client' ? sendonce.publish : publish)(invoice('a'))),
    );
    await deliver(placed, consumer);
    expect([await outcomes(), await effects()]).toEqual([['TRANSACTION_CLOSED', 'done'], ['a']]);
    const isSilent = store === 'Postgres' && through === 'the context';
    const said = logs.filter(({ code }) => code === 'SENDONCE_LATE_WORK').map(({ message }) => message);
    expect(said).toEqual(isSilent ? [] : [expect.stringMatching(/failed-runs.ci.test.ts.*outside\(\)/)]);
    expect(sendonce.health()).toMatchObject({
      isReady: true,
      reasons: isSilent ? [] : [expect.stringContaining('SENDONCE_LATE_WORK')],
    });
  });

  it('can publish in outside', async () => {
    const { sendonce, deliver, effects, warnings } = await setUp(store);
    await deliver(
      placed,
      failingOnce(({ failed }) => outside(() => failed.then(() => sendonce.publish(invoice('a'))))).consumer,
    );
    expect(await effects()).toEqual(['a', 'a']);
    expect(warnings()).not.toContain('SENDONCE_LATE_WORK');
  });

  it('has one effect if its event was being validated at the failure', async () => {
    const { sendonce, deliver, effects } = await setUp(store);
    const { consumer } = failingOnce(({ failed, message }) => {
      const invoices = defineTopic('invoices', {
        events: { sent: z.object({ id: z.number() }).refine(() => failed.then(() => true)) },
        type: false,
      });
      return sendonce.publish(invoices.event('sent', { id: 1 }, { headers: asText(message.headers) }));
    });
    await deliver({ ...placed, headers: { tenant: 'north' } }, consumer);
    expect(await effects()).toEqual(['{"id":1}']);
  });

  it('has one effect, however many microtasks after the failure it publishes', async () => {
    const { sendonce, deliver, effects } = await setUp(store);
    const items = Array.from({ length: 60 }, (_, index) => String(index));
    const { consumer } = failingOnce(({ message }) =>
      Promise.allSettled(
        items.map(async (item, turns) => {
          for (let turn = 0; turn < turns; turn++) await null;
          await sendonce.publish({ ...invoice(item), headers: asText(message.headers) });
        }),
      ),
    );
    await deliver({ ...placed, headers: { tenant: 'north' } }, consumer);
    expect(await effects()).toEqual(items.toSorted());
  });
});

describe('a failed run', () => {
  it.each(['Postgres', 'an outbox and Redis'])('with %s can neither cancel nor open a transaction', async (store) => {
    const { sendonce, deliver, postgres } = await setUp(store);
    const codes = [];
    const { consumer } = failingOnce(async ({ failed }) => {
      await failed;
      codes.push(await codeOf(sendonce.cancel('reminder')));
      codes.push(await codeOf(sendonce.transaction(({ client }) => client.query("INSERT INTO invoices VALUES ('a')"))));
    });
    await deliver(placed, consumer);
    expect(codes).toEqual(['TRANSACTION_CLOSED', 'TRANSACTION_CLOSED', 'done', 'done']);
    expect((await postgres.query('TABLE invoices')).rows).toEqual([{ id: 'a' }]);
  });

  it('without a transaction gives the events of an open sendonce.transaction the keys of its retry', async () => {
    const { sendonce, deliver, effects } = await setUp('an outbox and Redis');
    const { consumer, outcomes } = failingOnce(({ failed }) =>
      sendonce.transaction(({ publish }) => failed.then(() => publish(invoice('a')))),
    );
    await deliver(placed, consumer);
    expect([await outcomes(), await effects()]).toEqual([['done', 'done'], ['a']]);
  });

  it.each(['alone', 'in a handler'])(
    'of a sendonce.transaction %s is refused, but its caller is not',
    async (where) => {
      const { sendonce, deliver, effects } = await setUp('Postgres');
      async function handle() {
        const failed = Promise.withResolvers();
        const branches = [];
        await sendonce
          .transaction(() => {
            branches.push(failed.promise.then(() => sendonce.publish(invoice('a'))));
            throw new Error('down');
          })
          .catch(() => sendonce.publish(invoice('failed')));
        failed.resolve();
        await Promise.allSettled(branches);
      }
      await (where === 'alone' ? handle() : deliver(placed, { handle }));
      expect(await effects()).toEqual(['failed']);
    },
  );

  it('cannot publish through a second client either', async () => {
    const { kafka, deliver, effects } = await setUp('Redis');
    const { sendonce: second } = await start({ kafka });
    await deliver(placed, failingOnce(({ failed }) => failed.then(() => second.publish(invoice('a')))).consumer);
    expect(await effects()).toEqual(['a']);
  });

  it.each(withoutTransaction)('with %s lets an inner deduplicator finish its item', async (store) => {
    const { deliver, effects } = await setUp(store);
    const items = createDeduplicator({ store: memoryStore(), namespace: 'items' });
    let mails = 0;
    const { consumer } = failingOnce(({ failed, message, publish }) =>
      items.process(message, async () => {
        mails++;
        await failed;
        await publish(invoice('a'));
      }),
    );
    await deliver(placed, consumer);
    expect([mails, await effects()]).toEqual([1, ['a']]);
  });

  it('stays refused after its retry has awaited one of its branches, as through a cache', async () => {
    const { sendonce, deliver, effects } = await setUp('Postgres');
    const gates = [Promise.withResolvers(), Promise.withResolvers()];
    const branches = [];
    let runs = 0;
    await deliver(placed, {
      async handle() {
        if (++runs === 1) {
          branches.push(...gates.map(({ promise }) => promise.then(() => sendonce.publish(invoice('a')))));
          throw new Error('down');
        }
        gates[0].resolve();
        if (runs < 4) await branches[0];
        gates[1].resolve();
        await Promise.allSettled([branches[1], sendonce.publish(invoice('a'))]);
      },
    });
    expect(await effects()).toEqual(['a']);
  });

  it.each([
    ['its own outside', 'done'],
    ['a worker that was started in outside', 'TRANSACTION_CLOSED'],
    ['the context of its call', 'TRANSACTION_CLOSED'],
  ])('that uses its context’s publish in %s gets: %s', async (where, code) => {
    const { deliver } = await setUp('Redis');
    const worker = await outside(() => AsyncLocalStorage.snapshot());
    const { consumer, outcomes } = failingOnce(async ({ failed, publish, call }) => {
      let run = where.includes('worker') ? worker : outside;
      await call('look up', () => {
        if (where.includes('call')) run = AsyncLocalStorage.snapshot();
      });
      await failed;
      await run(() => publish(invoice('a')));
    });
    await deliver(placed, consumer);
    expect(await outcomes()).toEqual([code, 'done']);
  });

  it('causes no unhandled rejection with a publish that nobody awaits', async () => {
    const { sendonce, deliver, effects } = await setUp('Postgres');
    await deliver(placed, failingOnce(({ failed }) => failed.then(() => void sendonce.publish(invoice('a')))).consumer);
    expect(await effects()).toEqual(['a']);
  });

  it('whose async context a queue keeps has two other runs refused, which use no attempts', async () => {
    const { sendonce, deliver, effects } = await setUp('Redis');
    const contexts = [];
    await deliver(
      [...'abc'].map((value) => ({ topic: 'orders', value })),
      {
        deadLetterTopic: 'billing.dlq',
        attempts: 2,
        async handle({ value }) {
          if (contexts.push(AsyncLocalStorage.snapshot()) === 1) throw new Error('down');
          await Promise.any([contexts[0](() => sendonce.publish(invoice(value)))]);
        },
      },
    );
    expect([await effects(), contexts.length]).toEqual([['a', 'b', 'c'], 6]);
  });
});
