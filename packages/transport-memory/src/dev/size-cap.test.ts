import { statSync } from 'node:fs';
import { consumerGroupHeartbeat } from '@sendonce/kafka-protocol';
import { describe, expect, it } from 'vitest';
import { killedCopyOf, newJournalPath, Run } from './dev-broker.testkit.ts';
import { shareOf } from './size-cap.ts';

const limits = { keptBytes: 50_000, maxBytes: 200_000 };
const value = 'x'.repeat(10_000);
/** How many events of that size reach `maxBytes`. */
const fitting = 19;

/** Sends events, and lets `after` commit the end of each. */
async function load(run: Run, topic: string, count: number, after?: (end: number) => Promise<void>): Promise<void> {
  for (let sent = 0; sent < count; sent++) {
    const offset = await run.send(topic, { value });
    await after?.(offset + 1);
  }
}

describe('beyond the size that it keeps, the development broker', () => {
  it('deletes the oldest read events of the largest partition, and so never fills up', async () => {
    const file = newJournalPath();
    await using run = await Run.start(file, limits);
    for (const topic of ['small', 'load']) await run.create(topic);
    await run.send('small', { value: 'old' });
    await run.commit('billing', 'small', 1);
    // These groups only store the skips and errors of another.
    await run.commit('billing.sendonce-skips', 'load', 0);
    await run.commit('billing.sendonce-errors.sendonce-skips', 'load', 0);
    await load(run, 'load', 40, async (end) => {
      await run.commit('billing', 'load', end);
      expect(statSync(file).size).toBeLessThan(1.6 * limits.keptBytes);
    });
    const [start, end] = await run.bounds('load');
    expect(end).toBe(40);
    expect(end - start).toBeGreaterThanOrEqual(4);

    await using next = await Run.start(killedCopyOf(file));
    expect(await next.bounds('load')).toEqual([start, end]);
    expect((await next.read('small')).records).toEqual(['0:old']);
  });

  it('keeps what a stopped group has not read, also at a start, and refuses more until it has', async () => {
    const file = newJournalPath();
    await using first = await Run.start(file, limits);
    await first.create('orders');
    await load(first, 'orders', 2, (end) => first.commit('billing', 'orders', end));
    await load(first, 'orders', fitting, (end) => first.commit('mail', 'orders', end));

    await using run = await Run.start(killedCopyOf(file), limits);
    await expect(run.send('orders', { value })).rejects.toThrow(
      /error 44: .*is full.*Run "sendonce dev --reset", or let group "billing" read topic "orders"\.$/,
    );
    expect(await run.bounds('orders')).toEqual([2, 2 + fitting]);
    await run.commit('billing', 'orders', 2 + fitting);
    expect(await run.send('orders', { value })).toBe(2 + fitting);
  });

  it('still takes the events of other topics while one has filled it', async () => {
    await using run = await Run.start(newJournalPath(), limits);
    for (const topic of ['unread', 'orders']) await run.create(topic);
    await load(run, 'unread', fitting);
    await load(run, 'orders', 30, (end) => run.commit('billing', 'orders', end));
    await expect(run.send('unread', { value })).rejects.toThrow(/let a group read topic "unread"/);
    expect(await run.bounds('unread')).toEqual([0, fitting]);
  });

  const join = { memberEpoch: 0, rebalanceTimeoutMs: 300_000, subscribedTopicNames: ['orders'], topicPartitions: [] };
  const resolved = 'sendonce; sendonce resolutions';
  interface Case {
    readonly configs?: Record<string, string>;
    readonly before?: (run: Run) => Promise<unknown>;
    readonly reader?: readonly [groupId: string, metadata?: string];
    readonly remedy: string;
  }

  it.each<[string, Case]>([
    ['no group has read', { remedy: 'let a group read' }],
    ['only a skip names', { reader: ['billing.sendonce-skips'], remedy: 'let a group read' }],
    [
      'a group has joined for, but not committed',
      {
        before: ({ raw }) => raw.request(consumerGroupHeartbeat, 1, { groupId: 'slow', memberId: 'one', ...join }),
        reader: ['billing'],
        remedy: 'let group "slow" read',
      },
    ],
    [
      'a group has not read, which has committed another partition',
      {
        before: (run) => run.commit('half', 'orders', 0, { partition: 1 }),
        reader: ['billing'],
        remedy: 'let group "half" read',
      },
    ],
    ['may be open dead letters', { reader: ['orders.return', resolved], remedy: 'delete topic' }],
    ['are to be kept for ever', { configs: { 'retention.ms': '-1' }, reader: ['billing'], remedy: 'delete topic' }],
    ['hold compacted state', { configs: { 'cleanup.policy': 'compact' }, reader: ['billing'], remedy: 'delete topic' }],
  ])('deletes no events that %s', async (_, { configs, before, reader, remedy }) => {
    await using run = await Run.start(newJournalPath(), limits);
    await run.create('orders', 2, configs);
    await before?.(run);
    const send = (key: number): Promise<number> => run.send('orders', { records: [{ key: String(key), value }] });
    for (let key = 0; key < fitting; key++) {
      await send(key);
      if (reader) await run.commit(reader[0], 'orders', key + 1, { metadata: reader[1] });
    }
    await expect(send(fitting)).rejects.toThrow(remedy);
    expect(await run.bounds('orders')).toEqual([0, fitting]);
  });

  it('takes any amount for an unread topic whose retention.bytes allows the deletion', async () => {
    await using run = await Run.start(newJournalPath(), limits);
    await run.create('metrics', 1, { 'retention.bytes': '40000' });
    await load(run, 'metrics', 2 * fitting);
    expect((await run.bounds('metrics'))[0]).toBeGreaterThan(fitting);
  });
});

it.each([
  [[10, 20], 30, Number.POSITIVE_INFINITY],
  [[100, 10, 50], 90, 40],
  [[100, 10, 50], 130, 70],
  [[], 10, Number.POSITIVE_INFINITY],
])('the sizes %j are cut to a total of %d with the share %d', (sizes, total, share) => {
  expect(shareOf(sizes, total)).toBe(share);
});
