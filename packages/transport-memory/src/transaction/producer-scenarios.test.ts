import { gunzipSync, gzipSync } from 'node:zlib';
import {
  type Api,
  consumerSubscription,
  type Fields,
  type Given,
  joinGroup,
  offsetFetch,
  syncGroup,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import {
  type ConsumerGroupMetadata,
  createProducer,
  type Transaction,
  type TransactionalProducer,
  type TransactionalProducerOptions,
} from '@sendonce/producer-core';
import { createSimulatedRuntime, type SimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';
import type { MemoryClusterOptions } from '../config/options.ts';

/*
 * What went wrong with transactions in other clients. Test names here and in consumer/src/scenarios start with these numbers.
 *
 * 1, 2: The previous transaction is still completing, or was left open by a crash (kafkajs #1315, #296)
 * 3: A restarted process is fenced as its own predecessor (@platformatic/kafka)
 * 4, 32: A lost or inconclusive commit response leads to an abort (franz-go, librdkafka)
 * 6, 7: A commit succeeds although sends failed (librdkafka)
 * 8, 21: A late batch hangs or breaks a transaction (KIP-890, KAFKA-14830)
 * 10: Sequence gap after a failed batch (librdkafka #3577)
 * 11, 13, 14: A leader or coordinator is lost mid-transaction (librdkafka #3571)
 * 15, 16: Commit after a timeout; a timeout reported as fencing (librdkafka #3297, #3928)
 * 18, 19: An empty transaction is refused, or fences its producer (KAFKA-18464)
 * 20: Epochs run out (KAFKA-18660)
 * 23, 24: A former owner commits offsets; a new owner reads unstable ones (KIP-447)
 * 25: The last offset is committed instead of the next (librdkafka #2605)
 * 26, 28: Unordered aborted list; lag never reaches 0 behind a marker (franz-go, druid #16689)
 * 30, 31: The feature level or an ACL changes at run time (franz-go, Java client)
 */

const replicated = { payments: { partitions: 2, replicationFactor: 3 }, orders: { replicationFactor: 3 } };
const payment = (value: string, partition = 0) => ({ topic: 'payments', value, partition });

class Fixture {
  readonly runtime: SimulatedRuntime = createSimulatedRuntime({ seed: 5 });
  readonly cluster: MemoryCluster;
  readonly #group: ProtocolTransport;
  #joins = 0;
  /** What a consumer of committed records has seen. */
  readonly seen: string[] = [];

  constructor(transactionVersion: 1 | 2, options: MemoryClusterOptions = {}) {
    const topics = { payments: { partitions: 2 }, orders: {} };
    this.cluster = createMemoryCluster({ topics, runtime: this.runtime, transactionVersion, ...options });
    this.#group = this.cluster.transport();
    void this.#read();
  }

  async #read(): Promise<void> {
    const consumer = this.cluster.consumer({ groupId: 'reader', topics: ['payments'] });
    for await (const { value } of consumer) this.seen.push(String(value));
  }

  producer(options: Partial<TransactionalProducerOptions> = {}): Promise<TransactionalProducer> {
    const creating = createProducer({
      transport: this.cluster.transport(),
      runtime: this.runtime,
      transactionalId: 'billing-1',
      logger: { info: () => {}, warn: () => {} },
      ...options,
    });
    creating.then((producer) =>
      onTestFinished(async () => {
        await this.runtime.runUntilSettled(producer.close({ timeoutMs: 0 }));
      }),
    );
    return this.runtime.runUntilSettled(creating);
  }

  /** Runs a transaction, and returns what it returned, or the code of the error that it failed with. */
  run<T>(producer: TransactionalProducer, work: (tx: Transaction) => Promise<T> | T): Promise<unknown> {
    return this.runtime.runUntilSettled(
      producer.transaction(work).catch((error) => `${error.code ?? error.message} ${error.outcome ?? ''}`.trim()),
    );
  }

  /** Joins a group as its only member, anew when it is one already, and returns what `tx.consumed` wants to know. */
  async join(groupId: string, memberId = ''): Promise<ConsumerGroupMetadata> {
    const request = <Q extends Fields, R extends Fields>(api: Api<Q, R>, body: Given<ValueOf<Q>>) =>
      this.runtime.runUntilSettled(
        this.#group.request(1, api, body, { timeoutMs: 60_000, connection: 'member', versions: { min: 3, max: 3 } }),
      );
    // Another one each time: so the member counts as changed.
    const userData = new Uint8Array([++this.#joins]);
    const metadata = consumerSubscription.encode(0, { topics: ['orders'], userData });
    const protocols = [{ name: 'range', metadata }];
    const requested = { groupId, memberId, protocolType: 'consumer', protocols, sessionTimeoutMs: 30_000 };
    const joined = (await request(joinGroup, { ...requested, rebalanceTimeoutMs: 1_000 })).body;
    const { generationId } = joined;
    await request(syncGroup, { groupId, generationId, memberId: joined.memberId, assignments: [] });
    return { groupId, memberId: joined.memberId, generationId };
  }

  /** Where the group continues; 'unstable' while a transaction holds it. */
  async committedOffset(groupId: string): Promise<unknown> {
    const { body } = await this.runtime.runUntilSettled(
      this.cluster
        .transport()
        .request(
          1,
          offsetFetch,
          { requireStable: true, groupId, topics: [{ name: 'orders', partitionIndexes: [0] }] },
          { timeoutMs: 1_000, connection: 'offsets', versions: { min: 7, max: 7 } },
        ),
    );
    const { errorCode, committedOffset } = body.topics[0]!.partitions[0]!;
    return errorCode === 88 ? 'unstable' : committedOffset;
  }
}

const ok = expect.objectContaining({ topic: 'payments' });

describe.each([1, 2] as const)('transaction version %i', (version) => {
  test('a second transaction follows while the markers of the first are written', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    fixture.cluster.faults.delayTransactionMarkers(700);
    for (const value of ['a', 'b', 'c'])
      expect(await fixture.run(producer, (tx) => tx.send(payment(value)))).toEqual(ok);
    await fixture.runtime.advance(1_000);
    expect(fixture.seen).toEqual(['a', 'b', 'c']);
  });

  test('1: a transaction that follows another at once waits only for as long as the markers take', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    await fixture.run(producer, (tx) => tx.send(payment('a')));
    fixture.cluster.faults.delayTransactionMarkers(3);
    await fixture.run(producer, (tx) => tx.send(payment('b')));
    const startMs = fixture.runtime.monotonicMs();
    expect(await fixture.run(producer, (tx) => tx.send(payment('c')))).toEqual(ok);
    expect(fixture.runtime.monotonicMs() - startMs).toBeLessThan(20);
  });

  test('2, 3: a restart with the same id takes over from a producer that crashed in a transaction', async () => {
    const fixture = new Fixture(version);
    const crashed = await fixture.producer();
    const left = await fixture.runtime.runUntilSettled(crashed.begin());
    await fixture.runtime.runUntilSettled(left.send(payment('left open')));
    fixture.cluster.faults.delayTransactionMarkers(3_000);
    const next = await fixture.producer();
    expect(await fixture.run(next, (tx) => tx.send(payment('next')))).toEqual(ok);
    await expect(fixture.runtime.runUntilSettled(left.commit())).rejects.toMatchObject({
      code: 'PRODUCER_FENCED',
      outcome: 'aborted',
    });
    expect(crashed.state).toBe('fenced');
    expect(await fixture.run(next, (tx) => tx.send(payment('and on')))).toEqual(ok);
    await fixture.runtime.advance(5_000);
    expect(fixture.seen).toEqual(['next', 'and on']);
  });

  test('a commit whose response was lost is committed once', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer({ requestTimeoutMs: 1_000 });
    fixture.cluster.faults.loseReply({ api: 'endTxn', times: 2 });
    expect(await fixture.run(producer, (tx) => tx.send(payment('a')))).toEqual(ok);
    expect(await fixture.run(producer, (tx) => tx.send(payment('b')))).toEqual(ok);
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a', 'b']);
  });

  test('a request to commit that arrives late does not end the next transaction', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer({ requestTimeoutMs: 1_000 });
    fixture.cluster.faults.delay({ api: 'endTxn' }, { afterCloseMs: 3_000 });
    expect(await fixture.run(producer, (tx) => tx.send(payment('a')))).toEqual(ok);
    const half = fixture.run(producer, async (tx) => {
      await tx.send(payment('half'));
      await new Promise((resolve) => fixture.runtime.schedule(10_000, () => resolve(null)));
      throw new Error('no');
    });
    expect(await half).toBe('no');
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a']);
  });

  test('a record that timed out is not missing from a commit: there is none', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer({ requestTimeoutMs: 500, deliveryTimeoutMs: 2_000 });
    fixture.cluster.faults.loseRequest({ partition: 1, times: 100 });
    const work = async (tx: Transaction): Promise<void> => {
      await tx.send(payment('stored', 0));
      await tx.send(payment('lost', 1)).catch(() => {});
    };
    expect(await fixture.run(producer, work)).toBe('TRANSACTION_ABORTED aborted');
    fixture.cluster.faults.clear();
    expect(await fixture.run(producer, work)).toBeUndefined();
    await fixture.runtime.settle();
    expect(fixture.seen.toSorted()).toEqual(['lost', 'stored']);
  });

  test('when every send failed before the coordinator learned of a partition, nothing is committed either', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer({ requestTimeoutMs: 500, deliveryTimeoutMs: 2_000 });
    fixture.cluster.faults.loseRequest({ api: version === 1 ? 'addPartitionsToTxn' : 'produce', times: 100 });
    const work = (tx: Transaction): void => {
      for (const partition of [0, 1]) tx.send(payment('a', partition)).catch(() => {});
    };
    expect(await fixture.run(producer, work)).toBe('TRANSACTION_ABORTED aborted');
    fixture.cluster.faults.clear();
    expect(await fixture.run(producer, work)).toBeUndefined();
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a', 'a']);
  });

  test('a batch that arrives behind the abort holds up no reader', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer({ requestTimeoutMs: 500, deliveryTimeoutMs: 1_000 });
    fixture.cluster.faults.delay({ times: 10 }, { afterCloseMs: 5_000 });
    expect(await fixture.run(producer, (tx) => tx.send(payment('late')))).toMatch(
      /^DELIVERY_TIMEOUT|TRANSACTION_ABORTED/,
    );
    fixture.cluster.faults.clear();
    await fixture.runtime.advance(10_000);
    expect(await fixture.run(producer, (tx) => tx.send(payment('next')))).toEqual(ok);
    await fixture.runtime.advance(1_000);
    expect(fixture.seen).toEqual(['next']);
    const { highWatermark, lastStableOffset } = fixture.cluster.partition('payments', 0);
    expect(lastStableOffset).toBe(highWatermark);
  });

  test('after an abort the next transaction begins at sequence 0 of a new epoch', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    await fixture.run(producer, (tx) => tx.send(payment('a')));
    fixture.cluster.faults.injectError(87, {});
    expect(await fixture.run(producer, (tx) => void tx.send(payment('refused')))).toBe('TRANSACTION_ABORTED aborted');
    for (const value of ['b', 'c']) expect(await fixture.run(producer, (tx) => tx.send(payment(value)))).toEqual(ok);
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a', 'b', 'c']);
  });

  test('a batch of an aborted transaction that is refused late fails nothing of the next one', async () => {
    const reported: string[] = [];
    const fixture = new Fixture(version);
    const producer = await fixture.producer({
      hooks: {
        onAttemptEnded: (_, { errorName }) => reported.push(errorName ?? 'stored'),
        onTransactionEnded: (_, { outcome }) => reported.push(outcome),
      },
    });
    fixture.cluster.faults.injectError(87, {});
    fixture.cluster.faults.delay({}, { replyMs: 300 });
    const failing = fixture.run(producer, async (tx) => {
      tx.signal.addEventListener('abort', () => reported.push('given up'));
      tx.send(payment('late'));
      await new Promise((resolve) => fixture.runtime.schedule(100, () => resolve(null)));
      throw new Error('mine');
    });
    expect(await failing).toBe('mine');
    expect(await fixture.run(producer, (tx) => tx.send(payment('next')))).toEqual(ok);
    expect(reported).toEqual(['given up', 'INVALID_RECORD', 'aborted', 'stored', 'committed']);
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['next']);
  });

  test('a leader that dies before it responds has its batch once', async () => {
    const fixture = new Fixture(version, { brokers: 3, topics: replicated });
    const producer = await fixture.producer({ requestTimeoutMs: 1_000 });
    fixture.cluster.faults.kill({}, 'after');
    expect(await fixture.run(producer, (tx) => tx.send(payment('a')))).toEqual(ok);
    await fixture.runtime.advance(2_000);
    expect(fixture.seen).toEqual(['a']);
  });

  test('13, 14: a coordinator that moves, or can’t be reached at first, is looked up again', async () => {
    const fixture = new Fixture(version, { brokers: 3, topics: replicated });
    const producer = await fixture.producer({ requestTimeoutMs: 1_000 });
    fixture.cluster.faults.loseRequest({ api: 'findCoordinator' });
    const work = async (tx: Transaction): Promise<void> => {
      await tx.send(payment('a'));
      tx.consumed({ groupId: 'ledger', memberId: '', generationId: -1 }, [
        { topic: 'orders', partition: 0, offset: 4n },
      ]);
      fixture.cluster.faults.kill({ api: version === 1 ? 'addOffsetsToTxn' : 'txnOffsetCommit' }, 'before');
    };
    expect(await fixture.run(producer, work)).toBeUndefined();
    fixture.cluster.faults.kill({ api: 'endTxn' }, 'after');
    expect(await fixture.run(producer, (tx) => tx.send(payment('b')))).toEqual(ok);
    await fixture.runtime.advance(5_000);
    expect(fixture.seen).toEqual(['a', 'b']);
  });

  test('15, 16: a commit that comes after its time is over is aborted, and says so', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer({ transactionTimeoutMs: 5_000 });
    const late = async (tx: Transaction): Promise<void> => {
      await tx.send(payment('late'));
      // The process stands still, and the coordinator does not.
      fixture.cluster.faults.delay({ api: 'endTxn' }, { requestMs: 15_000 });
    };
    expect(await fixture.run(producer, late)).toBe('TRANSACTION_TIMEOUT aborted');
    const next = await fixture.run(producer, (tx) => tx.send(payment('next')));
    await fixture.runtime.settle();
    expect([next, fixture.seen]).toEqual([ok, ['next']]);
  });

  test('when the epochs of a producer id are used up, transactions continue with another id, each once', async () => {
    const fixture = new Fixture(version, { firstProducerEpoch: 32_761 });
    const producer = await fixture.producer({ requestTimeoutMs: 1_000 });
    const values = Array.from({ length: 8 }, (_, index) => `${index}`);
    for (const value of values) {
      const aborted = fixture.run(producer, async (tx) => {
        await tx.send(payment('aborted'));
        throw new Error('mine');
      });
      expect(await aborted).toBe('mine');
      fixture.cluster.faults.loseReply({ api: 'endTxn' });
      expect(await fixture.run(producer, (tx) => tx.send(payment(value)))).toEqual(ok);
    }
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(values);
    expect(new Set(fixture.cluster.dump('payments', 0).map(({ producerId }) => producerId)).size).toBe(2);
  });

  test('18, 19: empty transactions between others send nothing', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    expect(await fixture.run(producer, (tx) => tx.send(payment('a')))).toEqual(ok);
    expect(await fixture.run(producer, () => Promise.reject(new Error('mine')))).toBe('mine');
    expect(await fixture.run(producer, () => 'nothing')).toBe('nothing');
    expect(await fixture.run(producer, (tx) => tx.send(payment('b')))).toEqual(ok);
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a', 'b']);
  });

  test('23, 25: offsets are committed with the records, behind the last one; a non-member’s are refused', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    const records = [{ topic: 'orders', partition: 0, offset: 41n }];
    const alone = { groupId: 'ledger', memberId: '', generationId: -1 };
    expect(
      await fixture.run(producer, (tx) => tx.consumed({ ...alone, memberId: 'm-1', generationId: 3 }, records)),
    ).toBe('TRANSACTION_ABORTED aborted');
    expect(await fixture.committedOffset('ledger')).toBe(-1n);
    await fixture.run(producer, async (tx) => {
      tx.consumed(alone, records);
      await tx.send(payment('a'));
    });
    await fixture.runtime.settle();
    expect(await fixture.committedOffset('ledger')).toBe(42n);
  });

  test('a member that has lost its partitions can’t commit for them, and its records are not seen', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    const before = await fixture.join('ledger');
    const now = await fixture.join('ledger', before.memberId);
    expect(now.generationId).toBe(before.generationId + 1);
    const work = (group: ConsumerGroupMetadata) => (tx: Transaction) => {
      tx.send(payment(`of generation ${group.generationId}`));
      tx.consumed(group, [{ topic: 'orders', partition: 0, offset: 41n }]);
    };
    expect(await fixture.run(producer, work(before))).toBe('TRANSACTION_ABORTED aborted');
    expect(await fixture.run(producer, work(now))).toBeUndefined();
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual([`of generation ${now.generationId}`]);
    expect(await fixture.committedOffset('ledger')).toBe(42n);
  });

  test('while markers are written, the previous offsets are not returned', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    fixture.cluster.faults.delayTransactionMarkers(1_000);
    const group = { groupId: 'ledger', memberId: '', generationId: -1 };
    await fixture.run(producer, (tx) => tx.consumed(group, [{ topic: 'orders', partition: 0, offset: 1n }]));
    expect(await fixture.committedOffset('ledger')).toBe('unstable');
    await fixture.runtime.advance(1_000);
    expect(await fixture.committedOffset('ledger')).toBe(2n);
  });

  test('a producer that was idle until its transactional id was forgotten continues', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    const dayMs = 86_400_000;
    for (const value of ['a', 'b', 'c']) {
      expect(await fixture.run(producer, (tx) => tx.send(payment(value)))).toEqual(ok);
      await fixture.runtime.advance(8 * dayMs);
    }
    expect(fixture.seen).toEqual(['a', 'b', 'c']);
  });

  test('where ids are forgotten within the hour, a transaction says so, and succeeds the next time', async () => {
    const fixture = new Fixture(version, { transactionalIdExpirationMs: 60_000 });
    const producer = await fixture.producer();
    expect(await fixture.run(producer, (tx) => tx.send(payment('a')))).toEqual(ok);
    await fixture.runtime.advance(120_000);
    await expect(
      fixture.runtime.runUntilSettled(producer.transaction((tx) => tx.send(payment('b')))),
    ).rejects.toMatchObject({
      message: expect.stringContaining('transactional.id.expiration.ms'),
      outcome: 'aborted',
      retriable: true,
    });
    expect(await fixture.run(producer, (tx) => tx.send(payment('b')))).toEqual(ok);
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a', 'b']);
  });

  test('EndTxn is retried after an invalid response', async () => {
    const fixture = new Fixture(version);
    const producer = await fixture.producer();
    fixture.cluster.faults.injectError(-1, { api: 'endTxn' }, { when: 'after' });
    expect(await fixture.run(producer, (tx) => tx.send(payment('a')))).toEqual(ok);
    await fixture.runtime.settle();
    expect(fixture.seen).toEqual(['a']);
  });
});

test('the finalized feature decides, and a running producer continues through the change', async () => {
  const fixture = new Fixture(1);
  const producer = await fixture.producer({ metadataMaxAgeMs: 1_000 });
  for (const [index, version] of ([1, 2, 1, 2] as const).entries()) {
    fixture.cluster.setTransactionVersion(version);
    await fixture.runtime.advance(2_000);
    expect(await fixture.run(producer, (tx) => tx.send(payment(`${index}`)))).toEqual(ok);
  }
  await fixture.runtime.settle();
  expect(fixture.seen).toEqual(['0', '1', '2', '3']);
});

describe.each([1, 2] as const)('X1, version %i: a transaction that ends in the middle of a send', (version) => {
  test.each([
    ['abort', 'known', ['first']],
    ['abort', 'new', []],
    ['commit', 'known', ['first']],
    ['commit', 'new', ['late']],
  ] as const)('by %s in the partitioner, of a %s topic, leaves nothing to the next one', async (end, topic, seen) => {
    const fixture = new Fixture(version);
    let ended: Promise<unknown> | undefined;
    const partitioner = (): number => {
      ended ??= tx[end]().catch(() => {});
      return 0;
    };
    const producer = await fixture.producer({ partitioner });
    if (topic === 'known') await fixture.run(producer, (first) => first.send(payment('first')));
    const tx = await fixture.runtime.runUntilSettled(producer.begin());
    tx.send({ topic: 'payments', value: 'late' });
    await fixture.runtime.advance(1_000);
    await ended;
    await fixture.run(producer, (next) => next.send(payment('next')));
    await fixture.runtime.advance(10_000);
    expect(fixture.seen).toEqual([...seen, 'next']);
  });

  test.each(['known', 'new'])('by abort in the codec, of a %s topic, leaves nothing behind', async (topic) => {
    const fixture = new Fixture(version);
    let onCompress = (): unknown => null;
    const compress = (bytes: Uint8Array): Buffer => {
      onCompress();
      return gzipSync(bytes);
    };
    const compression = {
      id: 1,
      name: 'gzip',
      compress,
      decompress: (bytes: Uint8Array) => gunzipSync(bytes),
    } as const;
    const producer = await fixture.producer({ compression, batchSize: 1_000 });
    if (topic === 'known') await fixture.run(producer, (tx) => tx.send(payment('first')));
    const tx = await fixture.runtime.runUntilSettled(producer.begin());
    onCompress = () => tx.abort().catch(() => {});
    const large = payment('x'.repeat(800));
    await expect(fixture.runtime.runUntilSettled(tx.sendBatch([large, large, large]))).rejects.toThrow('3 of 3');
    expect(producer.stats()).toMatchObject({ pendingRecords: 0, waitingRecords: 0, bufferUsedBytes: 0 });
  });
});
