import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { forwarded } from '@sendonce/producer-core/transport';
import { expect, test, vi } from 'vitest';
import { type ConsumerMessage, retryTopicsThenDeadLetter } from '../index.ts';
import { recordsIn, returnFrom } from '../testkit/dead-letters.testkit.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const topics = { payments: {}, invoices: {}, retry: { partitions: 2 }, dlq: {} };

function deadLetter(group: SimulatedGroup, failedIn: string, more = {}): Promise<void> {
  const headers = {
    'parked-topic': 'payments',
    'parked-partition': '0',
    'parked-offset': '0',
    'parked-group': failedIn,
  };
  return group.send([failedIn], 0, { topic: 'dlq', headers: { ...headers, ...more } });
}

test.for(['in order', 'by key', 'in batches', 'in transactions'])(
  'H3: a group that works %s passes the replays for others',
  async (mode) => {
    const group = new SimulatedGroup(1, { topics });
    const { cluster, runtime } = group;
    const handled: string[] = [];
    const handle = ({ value }: ConsumerMessage): void => void handled.push(String(value));
    await group.play(async () => {
      await using producer = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 't' });
      await using _consumer = await group.consume({
        ...(mode === 'in batches'
          ? { handleBatch: (all: readonly ConsumerMessage[]) => all.forEach(handle) }
          : { handle }),
        concurrency: mode === 'by key' ? 4 : undefined,
        transactions: mode === 'in transactions' ? producer : undefined,
      });
      await deadLetter(group, 'misplaced', { 'parked-error-code': 'OTHER_GROUP' });
      for (const groups of [['mail', 'ledger', 'ledger:2'], ['mail']]) {
        for (const id of groups) await deadLetter(group, id);
        await returnFrom(group, 'dlq', undefined, { accept: ['unread'] });
        await group.until(() => group.committed() === cluster.partition('payments', 0).logEndOffset);
      }
    }, 60_000);
    expect(handled).toEqual(['misplaced', 'ledger']);
  },
);

test('H3: a record that has only copied the headers of a replay is for every group', async () => {
  const group = new SimulatedGroup(1, { topics });
  const handled: string[] = [];
  await group.play(async () => {
    await deadLetter(group, 'mail');
    await returnFrom(group, 'dlq', undefined, { accept: ['unread'] });
    const { value, headers } = (await recordsIn(group))[0]!;
    const producer = await group.producer();
    const replay = { topic: 'payments', value, headers };
    for (const change of [
      { key: 'other' },
      { value: 'other' },
      { topic: 'invoices' },
      // Replayed again by an earlier release, and by a handler.
      { headers: [...headers, ['returned-times', '2'] as const] },
      { headers: [...headers, ['parked-topic', 'payments'] as const] },
    ])
      await producer.send(forwarded({ ...replay, ...change }));
    await group.consume({
      topics: ['payments', 'invoices'],
      handle: ({ topic, offset }) => void handled.push(`${topic} ${offset}`),
    });
    await group.pause(10_000);
  });
  expect(handled.sort()).toEqual(['invoices 0', 'payments 2', 'payments 3', 'payments 4', 'payments 5']);
});

test('H3: a replay to a retry topic keeps its key and origin, its headers do not grow, and the original topic gets nothing', async () => {
  const group = new SimulatedGroup(1, { topics });
  const store = memoryStore();
  const claim = vi.spyOn(store, 'claim');
  await group.play(async () => {
    await group.send(['one']);
    const delays = [{ topic: 'retry', afterMs: 10 }];
    await group.consume({
      dedup: createDeduplicator({ store, namespace: 'n', onMissingKey: 'use-position' }),
      handle: () => Promise.reject(new Error('no')),
      onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }),
    });
    await group.pause(10_000);
    for (const round of [2, 3]) {
      await expect(returnFrom(group, 'dlq', undefined, { to: 'retry' })).rejects.toThrow('--accept new-keys,');
      await returnFrom(group, 'dlq', undefined, { to: 'retry', accept: ['new-keys'] });
      await group.until(() => group.eventsOf('message-parked').length === round);
    }
    for (const to of ['invoices', 'dlq', 'missing'])
      await expect(returnFrom(group, 'dlq', undefined, { to })).rejects.toMatchObject({ code: 'CONFIG' });
    const [, second, third] = (await recordsIn(group, 'dlq')).map(({ headers }) => headers);
    expect([String(third!.get('parked-topic')), third!.length]).toEqual(['payments', second!.length]);
    expect(await recordsIn(group)).toHaveLength(1);
  }, 60_000);
  const claimed = claim.mock.calls.flatMap(([, requests]) => requests).filter(({ note }) => note !== 'sendonce:alias');
  const keys = claimed.map(({ key }) => String(key));
  expect(keys).toEqual(Array(4).fill(keys[0]));
  expect(keys[0]).toMatch(/^payments.*position:0:0/);
});

test.for(['classic', 'consumer'] as const)(
  'H3: a replay is refused for a retry topic that the running members do not read (%s protocol)',
  async (groupProtocol) => {
    const to = 'ledger.retry-1';
    const group = new SimulatedGroup(1, { profile: 'kafka-4', topics: { ...topics, [to]: {} } });
    await group.play(async () => {
      await deadLetter(group, 'ledger');
      const consumer = await group.consume({ groupProtocol, handle: () => {} });
      await group.pause(10_000);
      await expect(returnFrom(group, 'dlq', undefined, { to })).rejects.toThrow('No member of group "ledger" reads');
      // A stopped group may yet be deployed with it.
      await consumer.close();
      expect(await returnFrom(group, 'dlq', undefined, { to, accept: ['unread'] })).toMatchObject({ returned: 1 });
    }, 60_000);
  },
);
