import { createProducer, createProducerPool, type ProducerOptions, partitionForKey } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { replayDeadLetters, retryThenDeadLetter, retryTopicsThenDeadLetter } from '../index.ts';
import type { DeadLetterProducer } from '../model/moved-record.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const logger = { info: () => {}, warn: () => {} };
const fail = (): never => {
  throw new Error('not one of this service’s records');
};

const interfering: Record<string, Partial<ProducerOptions>> = {
  'an idempotencyKey function': { idempotencyKey: ({ key }) => String(key) },
  'an idempotencyKey function that throws': { idempotencyKey: fail },
  'a partitioner that throws': { partitioner: fail },
  'a partitioner for another topic': { partitioner: () => 11 },
  'a hook that replaces the headers': {
    partitioner: fail,
    hooks: { onRecord: () => ({ headers: { 'idempotency-key': 'same', origin: 'hook' } }) },
  },
  'a hook that modifies the record': {
    hooks: {
      onRecord: ({ value, headers }) => {
        (value as Buffer).fill(0);
        (headers as unknown[]).length = 0;
        return undefined;
      },
    },
  },
};

const wrappers: Record<string, (producer: DeadLetterProducer) => DeadLetterProducer> = {
  directly: (producer) => producer,
  'through a wrapper that copies the record': (producer) => ({
    send: (record) => producer.send({ ...record, key: Buffer.from(record.key!), value: Buffer.from(record.value!) }),
  }),
  'through a wrapper that rebuilds the record': (producer) => ({
    send: ({ topic, key, value, headers }) => producer.send({ topic, key, value, headers: [...headers] }),
  }),
};

function createGroup(): SimulatedGroup {
  return new SimulatedGroup(3, { topics: { payments: { partitions: 3 }, retry: {}, dlq: { partitions: 4 } } });
}

function optionsFor(group: SimulatedGroup, more: Partial<ProducerOptions>): ProducerOptions {
  return { transport: group.cluster.transport(), runtime: group.runtime, logger, ...more };
}

function expectUnchanged(group: SimulatedGroup, topic: string, partition: number): void {
  const record = group.cluster.records(topic).at(-1)!;
  expect(record).toMatchObject({ partition, key: 'k', value: 'v', headers: { origin: 'sender' } });
  expect(record.headers).not.toHaveProperty('idempotency-key');
}

for (const [name, options] of Object.entries(interfering)) {
  test.each(Object.entries(wrappers))(`H3: a pool with ${name} moves a message unchanged, %s`, async (_, wrap) => {
    const group = createGroup();
    await group.play(async () => {
      await group.send(['v'], 2, { key: 'k', headers: { origin: 'sender' } });
      const create = () => createProducer(optionsFor(group, options));
      await using pool = createProducerPool({ create, runtime: group.runtime });
      await group.consume({
        handle: fail,
        onFailure: retryTopicsThenDeadLetter({
          producer: wrap(pool),
          delays: [{ topic: 'retry', afterMs: 10 }],
          topic: 'dlq',
        }),
      });
      await group.until(() => group.cluster.records('dlq').length === 1);
      expectUnchanged(group, 'retry', 0);
      expectUnchanged(group, 'dlq', partitionForKey('k', 4));
    });
  });

  test(`H3: a transactional producer with ${name} moves and replays a message unchanged`, async () => {
    const group = createGroup();
    await group.play(async () => {
      await group.send(['v'], 2, { key: 'k', headers: { origin: 'sender' } });
      await using producer = await createProducer({ ...optionsFor(group, options), transactionalId: 'ledger-1' });
      const consumer = await group.consume({
        transactions: producer,
        handle: fail,
        onFailure: retryThenDeadLetter({ attempts: 1, producer, topic: 'dlq' }),
      });
      await group.until(() => group.committed(2) === 1);
      await consumer.close();
      expectUnchanged(group, 'dlq', partitionForKey('k', 4));
      const { runtime } = group;
      await replayDeadLetters({ transport: group.cluster.transport(), producer, topic: 'dlq', runtime, logger });
      expect(group.cluster.records('payments')).toHaveLength(2);
      expectUnchanged(group, 'payments', 2);
    });
  });
}

test.each(Object.entries(interfering))('H3: a custom policy’s move bypasses %s', async (_, options) => {
  const group = createGroup();
  await group.play(async () => {
    await group.send(['v'], 2, { key: 'k' });
    await using producer = await createProducer({ ...optionsFor(group, options), transactionalId: 'ledger-1' });
    const consumer = await group.consume({
      transactions: producer,
      handle: fail,
      async onFailure({ message: { key, value }, move }) {
        await move!({ topic: 'dlq', key, value, headers: [['origin', 'sender']] });
        return { outcome: 'dead-lettered' };
      },
    });
    await group.until(() => group.committed(2) === 1);
    await consumer.close();
    expectUnchanged(group, 'dlq', partitionForKey('k', 4));
  }, 60_000);
});
