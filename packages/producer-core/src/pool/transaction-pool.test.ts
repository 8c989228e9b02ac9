import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ProducerHooks } from '../hooks/hooks.ts';
import { createProducer } from '../producer/create-producer.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { CoordinatedTransport } from '../transaction/scripted-coordinator.testkit.ts';
import { createTransactionPool, type TransactionPoolOptions } from './transaction-pool.ts';

const payment = { topic: 'payments', value: 'a' };

async function bench(options: Partial<TransactionPoolOptions> = {}, hooks: ProducerHooks = {}) {
  const runtime = createSimulatedRuntime({ seed: 3 });
  const transports = new Map<string, CoordinatedTransport>();
  const made: string[] = [];
  const brokers = { connect: async (): Promise<void> => {} };
  const pool = await runtime.runUntilSettled(
    createTransactionPool({
      transactionalIdPrefix: 'billing',
      size: 2,
      runtime,
      create: (transactionalId) => {
        made.push(transactionalId);
        const transport = new CoordinatedTransport(1);
        transport.onConnect = () => brokers.connect();
        transports.set(transactionalId, transport);
        const logger = { info: () => {}, warn: () => {} };
        return createProducer({ transport, runtime, transactionalId, transactionTimeoutMs: 10_000, logger, hooks });
      },
      ...options,
    }),
  );
  onTestFinished(async () => {
    await runtime.runUntilSettled(pool.close({ timeoutMs: 0 }));
  });
  return { runtime, pool, transports, made, brokers };
}

type Bench = Awaited<ReturnType<typeof bench>>;

/** Runs a transaction of one record, and returns `committed` or the error's code. */
function outcomeOf({ runtime, pool }: Bench, work = (): void => {}): Promise<string> {
  const done = pool.transaction(async (tx) => {
    await tx.send(payment);
    work();
  });
  return runtime.runUntilSettled(done).then(
    () => 'committed',
    (error) => error.code,
  );
}

/** Pauses the process for longer than the transaction timeout. */
function freeze({ runtime, transports }: Bench, successor: 'newer' | 'nobody'): void {
  transports.get('billing-0')!.fence(successor);
  runtime.stall(11_000);
}

/** Returns a pool whose producer has stopped after a transaction timeout. No newer process has its ID. */
async function benchWithStopped(): Promise<Bench> {
  const stopped = await bench({ size: 1 });
  expect(await outcomeOf(stopped, () => freeze(stopped, 'nobody'))).toBe('TRANSACTION_TIMEOUT');
  return stopped;
}

describe('X6: a transaction pool', () => {
  test('initialises every transactional ID at startup, and runs concurrent transactions on separate producers', async () => {
    const { runtime, pool, transports, made } = await bench();
    expect(made).toEqual(['billing-0', 'billing-1']);
    for (const transport of transports.values()) expect(transport.requestNames()).toEqual(['InitProducerId']);
    const gate = Promise.withResolvers<void>();
    const running = [1, 2, 3].map((value) =>
      watch(
        pool.transaction(async (tx) => {
          await tx.send(payment);
          await gate.promise;
          return value;
        }),
      ),
    );
    await runtime.advance(100);
    for (const transport of transports.values())
      expect(transport.requestNames()).toEqual(['AddPartitionsToTxn', 'Produce']);
    gate.resolve();
    await runtime.advance(100);
    expect(running).toEqual([{ value: 1 }, { value: 2 }, { value: 3 }]);
  });

  test('rejects a transaction with POOL_BUSY when no producer becomes free within maxBlockMs', async () => {
    const { runtime, pool } = await bench({ size: 1, maxBlockMs: 1_000 });
    const gate = Promise.withResolvers<void>();
    const first = watch(pool.transaction(() => gate.promise));
    const second = watch(pool.transaction(() => 'never'));
    await runtime.advance(1_100);
    expect(second.error).toMatchObject({ code: 'POOL_BUSY', outcome: 'aborted', retriable: true });
    expect(String(second.error)).toContain('maxBlockMs (1000 ms)');
    gate.resolve();
    await runtime.advance(10);
    expect(first).toEqual({ value: undefined });
    const third = watch(pool.transaction(() => 'soon'));
    await runtime.advance(10);
    expect(third).toEqual({ value: 'soon' });
  });

  test('replaces a producer that stopped after a transaction timeout, but not one that a newer process fenced', async () => {
    const stopped = await benchWithStopped();
    expect(await outcomeOf(stopped)).toBe('committed');
    expect(stopped.made).toEqual(['billing-0', 'billing-0']);
    expect(await outcomeOf(stopped, () => freeze(stopped, 'newer'))).toBe('PRODUCER_FENCED');
    expect(await outcomeOf(stopped)).toBe('PRODUCER_FENCED');
    expect(stopped.made).toHaveLength(2);
    expect(stopped.pool.health()['billing-0']).toMatchObject({ state: 'fenced' });
  });

  test('does not replace a producer that a newer process fenced, even if an empty transaction failed on that producer long before', async () => {
    const each = await bench({ size: 1 });
    const failed = each.pool.transaction(() => Promise.reject(new Error('no such account')));
    await expect(each.runtime.runUntilSettled(failed)).rejects.toThrow('no such account');
    await each.runtime.advance(11_000);
    each.transports.get('billing-0')!.next('InitProducerId', 'PRODUCER_FENCED');
    expect(await outcomeOf(each)).toBe('PRODUCER_FENCED');
    expect(await outcomeOf(each)).toBe('PRODUCER_FENCED');
    expect(each.made).toEqual(['billing-0']);
  });

  test('tries to replace a stopped producer at each transaction during a broker outage, and creates only one replacement after the outage', async () => {
    const stopped = await benchWithStopped();
    const { brokers, made, pool, runtime } = stopped;
    const { connect } = brokers;
    brokers.connect = () => Promise.reject(new TransportError('No broker responds.', { sent: 'no', code: 'AWAY' }));
    expect(await outcomeOf(stopped)).toBe('AWAY');
    expect(await outcomeOf(stopped)).toBe('AWAY');
    expect(pool.health()['billing-0']!.reason).toContain('transactionTimeoutMs');
    brokers.connect = connect;
    made.length = 0;
    const both = ['a', 'b'].map((value) => pool.transaction((tx) => tx.send({ topic: 'payments', value })));
    await runtime.runUntilSettled(Promise.all(both));
    expect(made).toEqual(['billing-0']);
  });

  test('when close() is called while a producer is being replaced, the pool waits for the new producer, and closes it', async () => {
    const { brokers, pool, runtime, transports } = await benchWithStopped();
    const { promise, resolve } = Promise.withResolvers<void>();
    brokers.connect = () => promise;
    const work = vi.fn();
    const waiting = watch(pool.transaction(work));
    await runtime.advance(10);
    const closed = watch(pool.close());
    await runtime.advance(10);
    expect(closed).toStrictEqual({});
    resolve();
    await runtime.advance(10);
    expect(closed).toStrictEqual({ value: undefined });
    expect(waiting.error).toMatchObject({ code: 'PRODUCER_CLOSED', outcome: 'aborted' });
    expect(work).not.toHaveBeenCalled();
    expect(transports.get('billing-0')!.isClosed).toBe(true);
  });

  test('fails to start if one of its producers cannot be created, and closes the others', async () => {
    const transports: CoordinatedTransport[] = [];
    const broken = new Error('no cluster');
    await expect(
      bench({
        create: async (transactionalId) => {
          if (transactionalId === 'billing-1') throw broken;
          const transport = new CoordinatedTransport(1);
          transports.push(transport);
          return await createProducer({ transport, transactionalId });
        },
      }),
    ).rejects.toBe(broken);
    expect(transports.map(({ isClosed }) => isClosed)).toEqual([true]);
    await expect(bench({ create: async () => ({}) as never })).rejects.toMatchObject({ name: 'ConfigError' });
  });

  test('returns the first close() call’s promise when a hook calls close() again during closing', async () => {
    const closings: Promise<void>[] = [];
    const onSettled = (): void => void closings.push(each.pool.close());
    const each = await bench({ size: 1 }, { onRecord: () => ({ onSettled }) });
    each.transports.get('billing-0')!.onProduce = () => {};
    const sent = watch(each.pool.transaction((tx) => tx.send(payment)));
    await each.runtime.advance(10);
    closings.push(each.pool.close());
    await each.runtime.runUntilSettled(Promise.all(closings));
    expect(sent.error).toMatchObject({ code: 'PRODUCER_CLOSED' });
    expect(closings).toHaveLength(2);
    expect(closings[0]).toBe(closings[1]);
  });

  test('rejects running, waiting and later transactions with PRODUCER_CLOSED when it is closed', async () => {
    const { runtime, pool } = await bench({ size: 1 });
    const running = watch(pool.transaction(() => new Promise(() => {})));
    const waiting = watch(pool.transaction(() => {}));
    await runtime.settle();
    await runtime.runUntilSettled(pool.close());
    expect([running.error, waiting.error]).toMatchObject([{ code: 'PRODUCER_CLOSED' }, { code: 'PRODUCER_CLOSED' }]);
    await expect(pool.transaction(() => {})).rejects.toMatchObject({ code: 'PRODUCER_CLOSED' });
  });
});

describe('X6: the producers of a transaction pool', () => {
  test('a transaction that waited for a producer gets it in call order, and leaves no timer', async () => {
    const { runtime, pool } = await bench({ size: 1 });
    const order: number[] = [];
    await runtime.runUntilSettled(Promise.all([1, 2, 3].map((call) => pool.transaction(() => order.push(call)))));
    expect(order).toEqual([1, 2, 3]);
    expect(runtime.pendingTasks).toBe(0);
  });

  test('a stopped producer is closed when it is replaced', async () => {
    const stopped = await benchWithStopped();
    const former = stopped.transports.get('billing-0')!;
    await outcomeOf(stopped);
    expect([former.isClosed, stopped.transports.get('billing-0')!.isClosed]).toEqual([true, false]);
  });

  test('no producer is created after close, which would fence the next process', async () => {
    const { pool, runtime, made } = await benchWithStopped();
    const refused = watch(pool.transaction(() => {}));
    await runtime.runUntilSettled(pool.close());
    expect(refused.error).toMatchObject({ code: 'PRODUCER_CLOSED' });
    expect(made).toHaveLength(1);
  });

  test('close waits no longer than timeoutMs for a replacement', async () => {
    const { brokers, pool, runtime } = await benchWithStopped();
    brokers.connect = () => new Promise(() => {});
    watch(pool.transaction(() => {}));
    await runtime.advance(10);
    const closed = watch(pool.close({ timeoutMs: 100 }));
    await runtime.advance(100);
    expect(closed).toHaveProperty('value');
  });

  test('close waits no longer than timeoutMs for a commit', async () => {
    const { pool, runtime, transports } = await bench({ size: 1 });
    transports.get('billing-0')!.next('commit', new Promise(() => {}));
    watch(pool.transaction((tx) => tx.send(payment)));
    await runtime.advance(10);
    const closed = watch(pool.close({ timeoutMs: 100 }));
    await runtime.advance(99);
    expect(closed).toStrictEqual({});
    await runtime.advance(1);
    expect(closed).toHaveProperty('value');
  });

  test('await using closes every producer', async () => {
    const { pool, runtime, transports } = await bench();
    await runtime.runUntilSettled(Promise.resolve(pool[Symbol.asyncDispose]()));
    expect([...transports.values()].map(({ isClosed }) => isClosed)).toEqual([true, true]);
  });

  test.each([
    ['a size of 0', { size: 0 }, 'size'],
    ['a size above 1,000', { size: 1_001 }, 'size'],
    ['a `create` that returns nothing', { create: async () => undefined as never }, 'create'],
  ])('C15: %s is refused with an error that names the option', async (_, options, field) => {
    await expect(bench(options)).rejects.toMatchObject({ fields: [field], message: expect.stringContaining(field) });
  });

  test('C15: work that is no function is refused before a transaction begins', async () => {
    const { pool, runtime } = await bench();
    await expect(runtime.runUntilSettled(pool.transaction(7 as never))).rejects.toMatchObject({ code: 'CONFIG' });
  });
});

describe('X6: calling pool.transaction() from another transaction’s callback', () => {
  test.each([1, 2])(
    'is refused at once with TRANSACTION_OPEN in a pool of size %i, and the outer transaction continues',
    async (size) => {
      const all = await bench({ size });
      const inner = vi.fn();
      const outer = all.pool.transaction(async (tx) => {
        await tx.send(payment);
        return await all.pool.transaction(inner).catch((error: unknown) => error);
      });
      expect(await all.runtime.runUntilSettled(outer)).toMatchObject({ code: 'TRANSACTION_OPEN', outcome: 'aborted' });
      expect(await outcomeOf(all)).toBe('committed');
      expect(inner).not.toHaveBeenCalled();
    },
  );

  test('is allowed if the call is deferred until the outer transaction has ended', async () => {
    const all = await bench();
    const later = Promise.withResolvers<void>();
    let planned: Promise<string> | undefined;
    await outcomeOf(all, () => {
      planned = later.promise.then(() => all.pool.transaction(() => 'done'));
    });
    later.resolve();
    expect(await all.runtime.runUntilSettled(planned!)).toBe('done');
  });
});

test('when a send fails with TRANSACTIONAL_ID_AUTHORIZATION_FAILED, the transaction aborts with an error that names the missing permission', async () => {
  const { runtime, pool, transports } = await bench({ size: 1 });
  transports.get('billing-0')!.onProduce = (request) => request.refuse('TRANSACTIONAL_ID_AUTHORIZATION_FAILED');
  await expect(runtime.runUntilSettled(pool.transaction((tx) => tx.send(payment)))).rejects.toMatchObject({
    outcome: 'aborted',
    message: expect.stringContaining('on the transactional ID'),
  });
});
