import { ConfigError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import { TransactionError } from '../errors.ts';
import { createProducer } from '../producer/create-producer.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';
import { CoordinatedTransport, failureOf, run, transactionBench } from './scripted-coordinator.testkit.ts';

const payment = (value: string, partition = 0) => ({ topic: 'payments', value, partition });

/** What `createProducer` rejects with when the first InitProducerId request gets this response. */
async function refusedStart(script: (transport: CoordinatedTransport) => void, maxBlockMs = 60_000): Promise<unknown> {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const transport = new CoordinatedTransport(2);
  script(transport);
  const creating = createProducer({
    transport,
    runtime,
    transactionalId: 'billing-1',
    transactionTimeoutMs: 1_800_000,
    maxBlockMs,
  });
  return await runtime.runUntilSettled(creating).then(
    () => expect.unreachable('it started'),
    (error: unknown) => error,
  );
}

describe('the lifecycle of a transaction and its producer', () => {
  test('send and sendBatch outside a transaction reject with NO_TRANSACTION', async () => {
    const { producer, transport } = await transactionBench(2);
    const error = await producer.send(payment('a') as never).catch((error: unknown) => error);
    expect(error).toBeInstanceOf(TransactionError);
    expect(error).toMatchObject({ code: 'NO_TRANSACTION', outcome: 'aborted', transactionalId: 'billing-1' });
    await expect(producer.sendBatch([payment('a')] as never)).rejects.toMatchObject({ code: 'NO_TRANSACTION' });
    expect(transport.requestNames()).toEqual([]);
  });

  test('a nested producer.transaction() call rejects with TRANSACTION_OPEN, and the outer transaction commits', async () => {
    const bench = await transactionBench(2);
    const inner = await run(bench, async (tx) => {
      await tx.send(payment('a'));
      return await bench.producer.transaction((own) => own.send(payment('b'))).catch((error: unknown) => error);
    });
    expect(inner).toMatchObject({ code: 'TRANSACTION_OPEN', outcome: 'aborted' });
    expect(bench.transport.requestNames()).toEqual(['Produce', 'commit']);
  });

  test("after a commit, tx.commit(), tx.abort() and tx.send() reject with TRANSACTION_ENDED and outcome: 'committed'", async () => {
    const { producer, runtime, transport } = await transactionBench(2);
    const tx = await producer.begin();
    void tx.send(payment('a'));
    await runtime.runUntilSettled(tx.commit());
    await expect(tx.commit()).rejects.toMatchObject({ code: 'TRANSACTION_ENDED', outcome: 'committed' });
    await expect(tx.abort()).rejects.toMatchObject({ code: 'TRANSACTION_ENDED', outcome: 'committed' });
    await expect(tx.send(payment('b'))).rejects.toMatchObject({ code: 'TRANSACTION_ENDED', outcome: 'committed' });
    expect(transport.requestNames()).toEqual(['Produce', 'commit']);
  });

  test("during a commit, further calls of tx.commit() and tx.abort() wait for it to finish, and then reject with outcome: 'committed'", async () => {
    const { producer, runtime, transport } = await transactionBench(2);
    const response = Promise.withResolvers<void>();
    transport.next('commit', response.promise);
    const tx = await producer.begin();
    void tx.send(payment('a'));
    const first = watch(tx.commit());
    const others = [watch(tx.commit()), watch(tx.abort())];
    await runtime.advance(1_000);
    expect([first, ...others]).toEqual([{}, {}, {}]);
    response.resolve();
    await runtime.advance(100);
    expect(first).toEqual({ value: undefined });
    for (const { error } of others) expect(error).toMatchObject({ code: 'TRANSACTION_ENDED', outcome: 'committed' });
    expect(transport.requestNames()).toEqual(['Produce', 'commit']);
  });

  test("during an abort, tx.commit() rejects with outcome: 'aborted'", async () => {
    const { producer, runtime, transport } = await transactionBench(2);
    const tx = await producer.begin();
    await runtime.runUntilSettled(tx.send(payment('a')));
    const aborted = watch(tx.abort());
    const committed = watch(tx.commit());
    await runtime.advance(100);
    expect(aborted).toEqual({ value: undefined });
    expect(committed.error).toMatchObject({ code: 'TRANSACTION_ENDED', outcome: 'aborted' });
    expect(transport.requestNames()).toEqual(['Produce', 'abort']);
  });

  test("after the producer is closed, tx.commit() rejects with outcome: 'aborted'", async () => {
    const { producer, runtime, transport } = await transactionBench(2);
    const tx = await producer.begin();
    await runtime.runUntilSettled(tx.send(payment('a')));
    await runtime.runUntilSettled(producer.close());
    await expect(tx.commit()).rejects.toMatchObject({ name: 'TransactionError', outcome: 'aborted' });
    await expect(producer.begin()).rejects.toMatchObject({ code: 'PRODUCER_CLOSED', outcome: 'aborted' });
    expect(transport.requestNames()).toEqual(['Produce', 'abort']);
  });

  test('a transaction declared with `await using` is aborted when its scope ends without a commit', async () => {
    const { producer, runtime, transport } = await transactionBench(2);
    const work = async (): Promise<void> => {
      await using tx = await producer.begin();
      await tx.send(payment('a'));
    };
    await runtime.runUntilSettled(work());
    expect(transport.requestNames()).toEqual(['Produce', 'abort']);
  });

  test('a close() call from a hook while the producer is closing returns the same promise as the first close() call', async () => {
    const closings: Promise<void>[] = [];
    const onSettled = (): void => void closings.push(bench.producer.close());
    const bench = await transactionBench(2, { hooks: { onRecord: () => ({ onSettled }) } });
    bench.transport.onProduce = () => {};
    const tx = await bench.producer.begin();
    const sent = watch(tx.send(payment('a')));
    await bench.runtime.settle();
    closings.push(bench.producer.close());
    await bench.runtime.runUntilSettled(Promise.all(closings));
    expect(sent.error).toMatchObject({ code: 'TRANSACTION_ABORTED' });
    expect(closings).toHaveLength(2);
    expect(closings[0]).toBe(closings[1]);
  });

  test('close() waits for a commit that is in progress', async () => {
    const bench = await transactionBench(2);
    const { promise, resolve } = Promise.withResolvers<void>();
    bench.transport.next('commit', promise);
    const done = watch(bench.producer.transaction((tx) => tx.send(payment('a'))));
    await bench.runtime.advance(100);
    const closed = watch(bench.producer.close());
    await bench.runtime.advance(1_000);
    expect([done, closed]).toEqual([{}, {}]);
    resolve();
    await bench.runtime.advance(100);
    expect(done.value).toMatchObject({ topic: 'payments' });
    expect('value' in closed).toBe(true);
  });
});

describe('empty and timed-out transactions', () => {
  test('an empty transaction sends no request', async () => {
    const bench = await transactionBench(1);
    expect(await run(bench, () => 'nothing to do')).toBe('nothing to do');
    await expect(failureOf(bench, () => Promise.reject(new Error('mine')))).resolves.toMatchObject({ message: 'mine' });
    expect(bench.transport.requestNames()).toEqual([]);
  });

  test('X5: a transaction whose callback never returns is aborted at transactionTimeoutMs, and tx.signal reports TRANSACTION_TIMEOUT', async () => {
    const bench = await transactionBench(2, { transactionTimeoutMs: 20_000 });
    const seen: unknown[] = [];
    const done = watch(
      bench.producer.transaction(async (tx) => {
        tx.signal.addEventListener('abort', () => seen.push(tx.signal.reason.code));
        await tx.send(payment('a'));
        await new Promise(() => {});
      }),
    );
    await bench.runtime.advance(19_000);
    expect(done).toEqual({});
    await bench.runtime.advance(1_100);
    expect(done.error).toMatchObject({ code: 'TRANSACTION_TIMEOUT', outcome: 'aborted', retriable: true });
    expect((done.error as Error).message).toContain('20000 ms');
    expect(seen).toEqual(['TRANSACTION_TIMEOUT']);
    expect(bench.transport.requestNames()).toEqual(['Produce', 'abort']);
    await run(bench, (tx) => tx.send(payment('b')));
  });

  test.each([1, 2] as const)(
    'X5: transaction version %i: the producer aborts a transaction left open for transactionTimeoutMs, and can commit the next transaction',
    async (version) => {
      const bench = await transactionBench(version, { transactionTimeoutMs: 20_000 });
      const { producer, runtime, transport } = bench;
      const forgotten = await producer.begin();
      await runtime.runUntilSettled(forgotten.send(payment('a')));
      await runtime.advance(20_100);
      expect(transport.requestNames().at(-1)).toBe('abort');
      const next = await runtime.runUntilSettled(producer.begin());
      await runtime.runUntilSettled(next.send(payment('b')));
      transport.requestNames();
      // Calls on the timed-out transaction reject with the reason, and the next transaction is unaffected.
      await expect(forgotten.send(payment('late'))).rejects.toMatchObject({ code: 'TRANSACTION_TIMEOUT' });
      await expect(forgotten.commit()).rejects.toMatchObject({ code: 'TRANSACTION_TIMEOUT', outcome: 'aborted' });
      await runtime.runUntilSettled(next.commit());
      expect(transport.requestNames()).toEqual(['commit']);
    },
  );

  test('aborting a transaction that has timed out does not affect the next transaction', async () => {
    const { producer, runtime, transport } = await transactionBench(2, { transactionTimeoutMs: 1_000 });
    const forgotten = await producer.begin();
    await runtime.advance(1_100);
    const next = await producer.begin();
    void next.send(payment('b'));
    await forgotten.abort();
    await runtime.runUntilSettled(next.commit());
    expect(transport.requestNames()).toEqual(['Produce', 'commit']);
  });

  test('when a transaction times out while TxnOffsetCommit is in flight, the producer waits for the response before it aborts the transaction', async () => {
    const { producer, runtime, transport } = await transactionBench(1, { transactionTimeoutMs: 1_000 });
    const group = Promise.withResolvers<void>();
    transport.next('TxnOffsetCommit', group.promise);
    const tx = await producer.begin();
    tx.consumed({ groupId: 'ledger', memberId: '', generationId: -1 }, [{ topic: 'orders', partition: 0, offset: 1n }]);
    const committed = watch(tx.commit());
    await runtime.advance(1_500);
    expect(transport.requestNames()).toEqual(['AddOffsetsToTxn', 'TxnOffsetCommit']);
    group.resolve();
    await runtime.advance(10);
    expect(committed.error).toMatchObject({ code: 'TRANSACTION_TIMEOUT', outcome: 'aborted' });
    expect(transport.requestNames()).toEqual(['abort']);
  });

  test('when a callback sends a record after its transaction has timed out, the record does not join the next transaction', async () => {
    const bench = await transactionBench(2, { transactionTimeoutMs: 1_000 });
    const late = Promise.withResolvers<void>();
    const first = watch(
      bench.producer.transaction(async (tx) => {
        await late.promise;
        await tx.send(payment('late'));
      }),
    );
    await bench.runtime.advance(1_500);
    expect(first.error).toMatchObject({ code: 'TRANSACTION_TIMEOUT' });
    await run(bench, async (tx) => {
      late.resolve();
      await tx.send(payment('b'));
    });
    expect(bench.transport.take().map(({ batch }) => batch.values)).toEqual([['b']]);
  });
});

describe('startup, authorization and fencing errors', () => {
  test('when transactionTimeoutMs exceeds the brokers’ transaction.max.timeout.ms, createProducer rejects with a ConfigError that names both settings', async () => {
    const error = await refusedStart((transport) => transport.next('InitProducerId', 'INVALID_TRANSACTION_TIMEOUT'));
    expect(error).toBeInstanceOf(ConfigError);
    expect(error).toMatchObject({ fields: ['transactionTimeoutMs'] });
    expect((error as Error).message).toMatch(/transactionTimeoutMs: 1800000 .* transaction\.max\.timeout\.ms/);
  });

  test('the producer reports AUTHORIZATION when access to its transactional ID is denied, and commits again once access is restored', async () => {
    const denied = 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED';
    for (const name of ['InitProducerId', 'FindCoordinator']) {
      const error = await refusedStart((transport) => transport.next(name, denied));
      expect(error).toMatchObject({ name: 'TransactionError', code: 'AUTHORIZATION', outcome: 'aborted' });
    }
    const bench = await transactionBench(1);
    bench.transport.next('AddPartitionsToTxn', denied);
    bench.transport.next('abort', denied);
    bench.transport.next('InitProducerId', denied, denied);
    expect(await failureOf(bench, (tx) => tx.send(payment('a')))).toMatchObject({ code: 'TRANSACTION_ABORTED' });
    expect(await failureOf(bench, (tx) => tx.send(payment('a')))).toMatchObject({ code: 'AUTHORIZATION' });
    await run(bench, (tx) => tx.send(payment('a')));
  });

  test('when a newer process takes over the producer’s transactional ID, the producer stops with a PRODUCER_FENCED error that names the fenced epoch', async () => {
    const bench = await transactionBench(2);
    bench.transport.next('commit', 'PRODUCER_FENCED');
    bench.transport.next('InitProducerId', 'PRODUCER_FENCED');
    const error = await failureOf(bench, (tx) => tx.send(payment('a')));
    expect(error).toMatchObject({ name: 'TransactionError', code: 'PRODUCER_FENCED', outcome: 'aborted' });
    expect((error as Error).message).toMatch(/billing-1: epoch 1 of producer ID 7/);
    expect(bench.producer.health()).toMatchObject({ state: 'fenced', canSend: false });
    await expect(bench.producer.begin()).rejects.toMatchObject({ code: 'PRODUCER_FENCED' });
  });

  test('a producer that is fenced by a transaction timeout rather than by another process reports TRANSACTION_TIMEOUT, not PRODUCER_FENCED', async () => {
    const bench = await transactionBench(1, { transactionTimeoutMs: 10_000 });
    const error = await failureOf(bench, async (tx) => {
      await tx.send(payment('a'));
      bench.transport.fence('nobody');
      bench.runtime.stall(11_000);
    });
    expect(error).toMatchObject({ code: 'TRANSACTION_TIMEOUT', outcome: 'aborted' });
    const next = await bench.producer.begin().catch((reason: unknown) => reason);
    expect(next).toMatchObject({ code: 'TRANSACTION_TIMEOUT', outcome: 'aborted', retriable: false });
    expect((next as Error).message).toMatch(/10000 ms.*create a new one, or use createTransactionPool with size: 1/);
  });

  test.each([1, 2] as const)(
    'X5: transaction version %i: a process paused past its transaction timeout reports PRODUCER_FENCED if a newer process took its ID',
    async (version) => {
      const bench = await transactionBench(version, { transactionTimeoutMs: 10_000 });
      const error = await failureOf(bench, async (tx) => {
        await tx.send(payment('a'));
        bench.transport.fence('newer');
        bench.runtime.stall(11_000);
      });
      expect(error).toMatchObject({ code: 'PRODUCER_FENCED', outcome: 'aborted' });
    },
  );

  test('when the producer is fenced long after an empty transaction failed, begin() rejects with PRODUCER_FENCED, not TRANSACTION_TIMEOUT', async () => {
    const bench = await transactionBench(1, { transactionTimeoutMs: 10_000 });
    await failureOf(bench, () => Promise.reject(new Error('no such account')));
    await bench.runtime.advance(11_000);
    bench.transport.next('InitProducerId', 'PRODUCER_FENCED');
    await expect(bench.producer.begin()).rejects.toMatchObject({ code: 'PRODUCER_FENCED', outcome: 'aborted' });
  });

  test('createProducer rejects with TRANSACTIONS_UNSUPPORTED if the broker does not support transactions', async () => {
    const error = await refusedStart((transport) => {
      transport.next('ApiVersions', 'UNSUPPORTED_VERSION');
      transport.next('InitProducerId', 'UNSUPPORTED_VERSION');
    });
    expect(error).toMatchObject({ name: 'TransactionError', code: 'TRANSACTIONS_UNSUPPORTED', outcome: 'aborted' });
  });

  test('createProducer retries CONCURRENT_TRANSACTIONS until maxBlockMs, and then rejects with NO_PRODUCER_ID', async () => {
    const bench = await transactionBench(2);
    expect(bench.producer.state).toBe('ready');
    const error = await refusedStart(
      (transport) =>
        transport.next('InitProducerId', ...Array.from({ length: 100 }, () => 'CONCURRENT_TRANSACTIONS' as const)),
      1_000,
    );
    expect(error).toMatchObject({ code: 'NO_PRODUCER_ID', retriable: true });
  });

  test.each([
    [{ idempotence: false }, ['transactionalId', 'idempotence']],
    [{ transport: new ScriptedTransport() }, ['transactionalId', 'transport']],
    [{ transactionalId: undefined, transactionTimeoutMs: 1 }, ['transactionTimeoutMs', 'transactionalId']],
  ])(
    'createProducer rejects with a ConfigError when an option conflicts with the transactionalId setting (options: %o)',
    async (options, fields) => {
      const given = { transport: new CoordinatedTransport(2), transactionalId: 'billing-1', ...options };
      await expect(createProducer(given as never)).rejects.toMatchObject({ name: 'ConfigError', fields });
    },
  );
});

test('X2: when close() times out while a commit is unanswered, the commit fails with COMMIT_UNKNOWN', async () => {
  const { producer, runtime, transport } = await transactionBench(2);
  const response = Promise.withResolvers<void>();
  transport.next('commit', response.promise);
  const done = watch(producer.transaction((tx) => tx.send(payment('a'))));
  await runtime.advance(100);
  await runtime.runUntilSettled(producer.close({ timeoutMs: 100 }));
  response.reject(new Error('The transport was closed.'));
  await runtime.advance(10_000);
  expect(done.error).toMatchObject({ code: 'COMMIT_UNKNOWN', outcome: 'unknown' });
});

test('X1: an unawaited send in a transaction that has timed out causes no unhandled rejection', async () => {
  const bench = await transactionBench(2, { transactionTimeoutMs: 20_000 });
  const slow = Promise.withResolvers<void>();
  const late: Promise<unknown>[] = [];
  const error = await failureOf(bench, async (tx) => {
    await slow.promise;
    late.push(tx.send(payment('a')));
  });
  expect(error).toMatchObject({ code: 'TRANSACTION_TIMEOUT' });
  const unhandled: unknown[] = [];
  const note = (reason: unknown) => unhandled.push(reason);
  process.on('unhandledRejection', note);
  slow.resolve();
  await new Promise((resolve) => setImmediate(resolve));
  process.off('unhandledRejection', note);
  await expect(late[0]).rejects.toMatchObject({ code: 'TRANSACTION_ENDED', outcome: 'aborted' });
  expect(unhandled).toEqual([]);
});

test('a listener on tx.signal may call tx.abort(), and only one abort request is sent', async () => {
  const bench = await transactionBench(2, { transactionTimeoutMs: 20_000 });
  const tx = await bench.producer.begin();
  const aborted = watch(new Promise((resolve) => tx.signal.addEventListener('abort', () => resolve(tx.abort()))));
  void tx.send(payment('a'));
  await bench.runtime.advance(21_000);
  expect(aborted.error).toBeUndefined();
  expect(bench.transport.requestNames()).toEqual(['Produce', 'abort']);
  await run(bench, (next) => next.send(payment('b')));
});
