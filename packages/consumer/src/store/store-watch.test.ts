import type { StoredOffset } from '@sendonce/foundation';
import { expect, test } from 'vitest';
import type { MessageDeduplicator } from '../index.ts';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** A database of one offset, and the offsets of the messages that it has processed. */
function database() {
  const state = { row: null as StoredOffset | null, processed: [] as bigint[], isHanging: false };
  const dedup: MessageDeduplicator<unknown, unknown> = {
    commitsOffsets: true,
    offsets: () => (state.isHanging ? new Promise(() => {}) : Promise.resolve(state.row === null ? [] : [state.row])),
    async process({ offset }, _, { topic, partition, topicId, reader }) {
      state.processed.push(offset);
      state.row = { topic, partition, topicId: topicId ?? null, reader: reader ?? null, nextOffset: offset + 1n };
      return { status: 'processed' };
    },
    processBatch: async () => [],
  };
  return { state, options: { dedup, handle: () => {} } };
}

test('an idle partition is rewound without a new message, also after a query that never returned', async () => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  await group.play(async () => {
    await group.send(['a', 'b', 'c']);
    await group.consume(options);
    await group.until(() => group.committed() === 3);
    state.isHanging = true;
    await group.pause(6_000);
    state.isHanging = false;
    state.row = { ...state.row!, nextOffset: 1n };
    await group.pause(60_000);
    // A query that never returns does not delay close() either.
    state.isHanging = true;
    await group.pause(6_000);
  });
  expect(state.processed).toEqual([0n, 1n, 2n, 1n, 2n]);
  expect(group.eventsOf('store-behind')).toMatchObject([{ had: 3n, has: 1n, rewoundTo: 1n }]);
});

test.each([
  ['a later owner moved the offset back', '_2 ', 0],
  ['the row is an earlier owner’s', '_0 ', 1],
  ['another group moved the offset back', '_2 other-', 1],
])('a partition is rewound if %s, and a loss is reported unless it was a later owner', async (_, reader, reports) => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  await group.play(async () => {
    await group.send(['a', 'b', 'c']);
    await group.consume(options);
    await group.until(() => group.committed() === 3);
    state.row = { ...state.row!, nextOffset: 1n, reader: state.row!.reader!.replace(/_1@\d+ /, reader) };
    await group.pause(20_000);
  });
  expect(state.processed).toEqual([0n, 1n, 2n, 1n, 2n]);
  expect(group.eventsOf('store-behind')).toHaveLength(reports);
});

test('a row that is missing at a restart, long after it was created, is reported and nothing is replayed', async () => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  const quiet = { heartbeatIntervalMs: 100_000, sessionTimeoutMs: 300_000 };
  await group.play(async () => {
    await group.send(['a']);
    const first = await group.consume({ ...options, ...quiet, groupProtocol: 'classic' });
    await group.pause(3_700_000);
    await first.close();
    state.row = null;
    await group.consume(options);
    await group.pause(20_000);
  }, 4_000_000);
  expect(state.processed).toEqual([0n]);
  expect(group.eventsOf('store-behind')).toMatchObject([{ had: 1n, has: null, rewoundTo: null }]);
});

test.each([
  ['a seek', 'before'],
  ['a restart', 'before'],
  ['a restart', 'after'],
])('the loss of effects that moved the stored offset back is noticed with %s %s the failover', async (change, when) => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  await group.play(async () => {
    await group.send(['a', 'b', 'c']);
    const first = await group.consume(options);
    await group.until(() => group.committed() === 3);
    const replica = state.row;
    // As after a truncation, the records below the stored offset are no duplicates. The row ends at the same offset again.
    await first.seek({ topic: 'payments', partition: 0, to: 1n });
    await group.pause(6_000);
    if (change === 'a seek') await first.seek({ topic: 'payments', partition: 0, to: 3n });
    else await first.close();
    if (when === 'after') {
      state.row = replica;
      await group.consume(options);
    } else {
      if (change === 'a restart') await group.consume(options);
      await group.pause(20_000);
      expect(group.eventsOf('store-behind')).toEqual([]);
      state.row = replica;
    }
    await group.pause(20_000);
  });
  expect(state.processed).toEqual([0n, 1n, 2n, 1n, 2n, 1n, 2n]);
  expect(group.eventsOf('store-behind')).toMatchObject([{ rewoundTo: 1n }]);
});

test('a seek forward holds, and no loss is reported, if a running handler then moves the stored offset back', async () => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  await group.play(async () => {
    await group.send(['a', 'b', 'c']);
    const process: typeof options.dedup.process = async (message, ...rest) => {
      if (state.processed.length === 3) await group.pause(20_000);
      return options.dedup.process(message, ...rest);
    };
    const first = await group.consume({ ...options, dedup: { ...options.dedup, process } });
    await group.until(() => group.committed() === 3);
    await first.seek({ topic: 'payments', partition: 0, to: 0n });
    await group.pause(5_000);
    await first.seek({ topic: 'payments', partition: 0, to: 3n });
    await group.pause(10_000);
    await first.close();
    await group.consume(options);
    await group.pause(20_000);
  });
  expect([state.processed, group.eventsOf('store-behind')]).toEqual([[0n, 1n, 2n, 0n], []]);
});

test.each([
  ['its start position', 2],
  ['nothing', 1],
])('a row is recovered although the consumer that created it committed %s', async (_, nth) => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  await group.play(async () => {
    const lost = group.cluster.faults.loseRequest({ api: 'offsetCommit', nth, times: Number.POSITIVE_INFINITY });
    const first = await group.consume(options);
    await group.pause(3_000);
    await group.send(['a', 'b']);
    await group.until(() => state.processed.length === 2);
    await first.close({ timeoutMs: 0 });
    lost.cancel();
    await group.consume(options);
    await group.until(() => group.committed() === 2);
    state.row = null;
    await group.pause(20_000);
  });
  expect(state.processed).toEqual([0n, 1n, 0n, 1n]);
});

test.each([
  ['the seek', false],
  ['what followed the seek', true],
])('no loss is reported if the stored offset moved back and %s was not committed', async (_, isSeekCommitted) => {
  const group = new SimulatedGroup(1);
  const { state, options } = database();
  const loseCommits = () => group.cluster.faults.loseRequest({ api: 'offsetCommit', times: Number.POSITIVE_INFINITY });
  await group.play(async () => {
    await group.send(['a', 'b', 'c']);
    let isSecondPass = false;
    const process: typeof options.dedup.process = async (message, ...rest) => {
      if (isSecondPass) first.pause();
      return options.dedup.process(message, ...rest);
    };
    const first = await group.consume({ ...options, dedup: { ...options.dedup, process } });
    await group.until(() => group.committed() === 3);
    first.pause();
    let lost = isSeekCommitted ? null : loseCommits();
    await first.seek({ topic: 'payments', partition: 0, to: 1n });
    await group.pause(6_000);
    lost ??= loseCommits();
    isSecondPass = true;
    first.resume();
    await group.until(() => state.row!.nextOffset === 2n);
    await first.close({ timeoutMs: 0 });
    expect(group.committed()).toBe(isSeekCommitted ? 1 : 3);
    lost.cancel();
    await group.consume(options);
    await group.until(() => state.row!.nextOffset === 3n);
  });
  expect(group.eventsOf('store-behind')).toEqual([]);
});

// A new count is above all earlier ones, so a handler that still runs would take it for proof that its record key's earlier messages exist.
test.each([{ concurrency: 2 }, { holdKeys: true }])(
  'H2: with %o, a rewound partition counts its transactions anew only once its handlers have finished',
  async (options) => {
    const group = new SimulatedGroup(1);
    const slowHandler = Promise.withResolvers<void>();
    const state = { isLost: false, running: 0, runningAtCounts: [] as number[] };
    const dedup: MessageDeduplicator<unknown, unknown> = {
      ...database().options.dedup,
      createConcurrentCheckpoint: () => ({
        store: async () => ({ isStored: false, lostFrom: state.isLost ? 0n : null }),
        commitCount: null,
        async startCounting() {
          state.runningAtCounts.push(state.running);
          return false;
        },
        restart() {
          state.isLost = false;
        },
      }),
      async process() {
        state.running++;
        await slowHandler.promise;
        state.running--;
        return { status: 'processed' };
      },
    };
    await group.play(async () => {
      await group.send(['a']);
      await group.consume({ ...options, dedup, handle: () => {} });
      await group.until(() => state.running === 1);
      state.isLost = true;
      await group.until(() => group.eventsOf('store-behind').length === 1);
      await group.pause(5_000);
      slowHandler.resolve();
      await group.until(() => state.runningAtCounts.length === 2);
    });
    expect(state.runningAtCounts).toEqual([0, 0]);
  },
);
