/** Kafka loses the end of a log, and gives its offsets to new events that have no idempotency key. */
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Client, createClient } from '../src/index.ts';
import { useServers } from './stores.testkit.ts';

const connect = useServers();

describe.each(['Postgres', 'Redis'] as const)('on %s', (store) => {
  it.each([
    ['one at a time', {}],
    ['together', store === 'Postgres' ? { messagesPerTransaction: 10 } : { concurrency: 4 }],
    ['after a retry topic', { retryDelaysMs: [10] }],
  ])('equal events at reused offsets each run once, %s, under their own derived keys', async (name, options) => {
    const { pool, redis } = await connect();
    const kafka = createMemoryCluster({ brokers: 2, topics: { deposits: { replicationFactor: 2 } } });
    const stores = store === 'Postgres' ? { postgres: pool } : { redis };
    const sendonce: Client = await createClient({ kafka, logger() {}, ...(stores as { postgres: typeof pool }) });
    onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
    await sendonce.ensureTopics({ receipts: { replicationFactor: 2 }, dead: { replicationFactor: 2 } });
    const consumer = await sendonce.consume({
      groupId: 'ledger',
      topics: ['deposits'],
      deadLetterTopic: 'dead',
      ...options,
      async handle({ topic, leaderEpoch }, { publish }) {
        if ('retryDelaysMs' in options && topic === 'deposits' && leaderEpoch! > 0) throw new Error(name);
        await publish({ topic: 'receipts', value: 'thanks' });
      },
    });
    const receipts = () => kafka.records('receipts').map(({ headers }) => headers['idempotency-key']);
    const seen = new Set<unknown>();
    let timestamp = Date.now();
    async function deposit(count: number) {
      await using producer = await createProducer({ transport: kafka.transport() });
      const expected = seen.size + count;
      for (let sent = 0; sent < count; sent++)
        await producer.send({ topic: 'deposits', value: '10 EUR', timestamp: --timestamp });
      await vi.waitUntil(() => receipts().reduce((keys, key) => keys.add(key), seen).size === expected, 60_000);
      await sendonce.idle({ timeoutMs: 60_000 });
    }

    await deposit(1);
    const partition = kafka.partition('deposits', 0);
    const [leader, follower] = [partition.leader!, 3 - partition.leader!].map((id) => kafka.broker(id));
    follower!.kill();
    await deposit(2);
    leader!.kill();
    follower!.restart();
    await vi.waitFor(() => partition.uncleanElection(), 60_000);
    leader!.restart();
    await deposit(3);
    expect(kafka.records('deposits')).toHaveLength(4);

    const before = receipts();
    await consumer.seek({ topic: 'deposits', partition: 0, to: 0n });
    await sendonce.idle({ timeoutMs: 60_000 });
    expect([seen.size, receipts(), kafka.records('dead')]).toEqual([6, before, []]);
  });
});
