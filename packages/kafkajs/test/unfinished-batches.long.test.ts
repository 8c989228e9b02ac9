import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Consumer, ConsumerRunConfig, EachBatchPayload } from 'kafkajs-original';
import { describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from './cluster.testkit.ts';
import { eventsOf, heartbeats, libraries, range, startGroup } from './consumers.testkit.ts';

// Handlers that leave their batch early, or never.

const nextTurn = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 1));
const after = (offset: unknown): string => String(Number(offset) + 1);
const commitWhole = (consumer: Consumer, batch: EachBatchPayload['batch']): Promise<void> =>
  consumer.commitOffsets([{ topic: batch.topic, partition: batch.partition, offset: after(batch.lastOffset()) }]);

/** Runs `eachBatch` on the first batch, and resolves once that has begun. `ended` has its error. Later batches stay unresolved. */
async function inFirstBatch(consumer: Consumer, { eachBatch, ...config }: ConsumerRunConfig) {
  const entered = Promise.withResolvers<{ readonly ended: Promise<unknown> }>();
  let calls = 0;
  await consumer.run({
    ...config,
    eachBatch: async (payload) => {
      if (++calls > 1) {
        payload.pause();
        throw new Error('Not now.');
      }
      const { promise: ended, resolve } = Promise.withResolvers<unknown>();
      entered.resolve({ ended });
      try {
        resolve(await eachBatch!(payload));
      } catch (error) {
        resolve(error);
      }
    },
  });
  return entered.promise;
}

/** Resolves once `heartbeat` has rejected. */
async function untilRebalance(heartbeat: () => Promise<void>): Promise<void> {
  try {
    for (;;) await heartbeat().then(nextTurn);
  } catch {}
}

/** A handler that hangs until it is released, at the latest when the test ends. */
function hang() {
  const { promise, resolve } = Promise.withResolvers<void>();
  onTestFinished(() => resolve());
  return { released: promise, release: resolve };
}

describe.each(Object.entries(libraries))('%s', (_, library) => {
  const start = startGroup.bind(null, library);

  test.each([true, false])('a crash lets the batch of another partition end; autoCommit: %s', async (autoCommit) => {
    const { member, send, committed } = await start();
    await send(range(0, 10), 'two');
    const consumer = await member({ topics: ['two'] });
    const [crashes, reported] = [eventsOf(consumer, 'CRASH'), eventsOf(consumer, 'HEARTBEAT')];
    const entered = Promise.withResolvers<void>();
    const handled: string[] = [];
    await consumer.run({
      autoCommit,
      partitionsConsumedConcurrently: 2,
      eachBatch: async ({ batch, heartbeat, isRunning }) => {
        if (batch.partition === 0) return entered.promise.then(() => Promise.reject(new TypeError('No.')));
        entered.resolve();
        for (const { offset } of batch.messages) {
          if (!isRunning()) break;
          for (const count = reported.length; reported.length === count && isRunning();)
            await heartbeat().then(nextTurn);
          handled.push(offset);
        }
        if (!autoCommit) await commitWhole(consumer, batch);
      },
    });
    await eventually(() => crashes.length).toBe(1);
    expect([handled.length, committed('two', 1)]).toEqual([5, 5]);
  });

  test.each(['stop', 'disconnect'] as const)('commitOffsets skips no batch that %s() interrupts', async (method) => {
    const { member, send, committed } = await start();
    await send(range(0, 5));
    const consumer = await member();
    const stopping = Promise.withResolvers<void>();
    await inFirstBatch(consumer, {
      autoCommit: false,
      eachBatch: async ({ batch }) => {
        await consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '1' }]);
        stopping.resolve(consumer[method]());
        await commitWhole(consumer, batch);
      },
    });
    await stopping.promise;
    expect(committed()).toBe(1);
  });

  test('a rebalance does not let a listener of END_BATCH_PROCESS commit unhandled messages', async () => {
    const { member, collect, send, committed } = await start();
    await send(range(0, 2_000));
    const consumer = await member();
    const commits: Promise<void>[] = [];
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload: { topic, partition, lastOffset } }) => {
      commits.push(consumer.commitOffsets([{ topic, partition, offset: after(lastOffset) }]).catch(() => {}));
    });
    consumer.on(consumer.events.REBALANCING, () => consumer.pause([{ topic: 'one' }]));
    const handled = await collect(consumer, { autoCommit: false, eachMessage: nextTurn });
    await eventually(() => handled.length).toBeGreaterThan(0);
    await (await member({ topics: ['two'] })).run();
    await Promise.all(commits);
    expect(committed() ?? 0).toBeLessThanOrEqual(handled.length);
  });

  test('an added partition does not interrupt a batch', async () => {
    const { member, send, cluster, committed } = await start();
    await send(range(0, 5));
    const consumer = await member({ metadataMaxAge: 100 });
    let beats = 0;
    await inFirstBatch(consumer, {
      eachBatch: async ({ heartbeat }) => {
        cluster.addPartitions('one', 2);
        const reported = eventsOf(consumer, 'HEARTBEAT');
        try {
          while (reported.length < 15) await heartbeat().then(nextTurn);
        } catch {}
        beats = reported.length;
      },
    });
    await eventually(() => committed()).toBe(5);
    expect(beats).toBe(15);
  });

  test('a handler that outlasts a rebalance commits nothing, and its member rejoins after it', async () => {
    const { member, send, committed } = await start();
    await send(range(0, 5));
    const consumer = await member({ rebalanceTimeout: 300 });
    const other = await member({ topics: ['two'], rebalanceTimeout: 300 });
    const joins = eventsOf(consumer, 'GROUP_JOIN');
    const { released, release } = hang();
    const { ended } = await inFirstBatch(consumer, {
      autoCommit: false,
      eachBatch: ({ batch }) => released.then(() => commitWhole(consumer, batch)),
    });
    await other.run();
    await heartbeats(other, 3);
    expect(joins).toHaveLength(1);
    release();
    expect(await ended).toMatchObject({ message: 'The coordinator is not aware of this member' });
    await eventually(() => joins.length).toBeGreaterThan(1);
    expect(committed() ?? 0).toBe(0);
  });

  test.each(['pause', 'seek'])('a batch that is left for a %s continues where it was', async (reason) => {
    const { member, send, committed } = await start();
    await send(range(0, 5));
    const consumer = await member();
    const handled: string[] = [];
    let hasLeft = false;
    await consumer.run({
      eachBatchAutoResolve: reason === 'seek',
      eachBatch: async ({ batch: { topic, partition, messages }, pause, resolveOffset }) => {
        for (const { offset } of messages) {
          if (offset === '2' && !hasLeft) {
            hasLeft = true;
            return reason === 'seek' ? consumer.seek({ topic, partition, offset }) : void setImmediate(pause());
          }
          handled.push(offset);
          resolveOffset(offset);
        }
      },
    });
    await eventually(() => [handled.join(''), committed()]).toEqual(['01234', 5]);
  });

  test('the member of a hung handler leaves, and rejoins when it returns', async () => {
    const { member, collect, send, committed } = await start();
    const timeouts = { topics: ['two'], sessionTimeout: 600, rebalanceTimeout: 600 };
    await send(range(0, 6), 'two');
    const consumer = await member(timeouts);
    const { released, release } = hang();
    const first = await collect(consumer, {
      eachMessage: async ({ message }) => void (message.offset === '1' && (await released)),
    });
    await eventually(async () => (await consumer.describeGroup()).state).toBe('Empty');
    const other = await member({ topics: ['two'] });
    const second = await collect(other);
    await eventually(() => [committed('two', 0), committed('two', 1)]).toEqual([3, 3]);
    expect(new Set([...first, ...second]).size).toBe(6);
    release();
    await eventually(async () => (await other.describeGroup()).members.length).toBe(2);
  });

  test('so does a member that is stopping', async () => {
    const { member, send } = await start();
    await send([0]);
    const [consumer, observer] = [await member({ sessionTimeout: 400, rebalanceTimeout: 400 }), await member()];
    const { released } = hang();
    await inFirstBatch(consumer, { eachBatch: () => released });
    void consumer.stop();
    await eventually(async () => (await observer.describeGroup()).state).toBe('Empty');
  });

  test.each([
    ['calls heartbeat()', 500, true],
    ['ends within sessionTimeout', 30_000, false],
  ])('a handler that %s may outlast rebalanceTimeout', async (_, sessionTimeout, callsHeartbeat) => {
    const { member, collect, send, committed } = await start();
    await send([0]);
    const consumer = await member({ sessionTimeout, rebalanceTimeout: 300 });
    const joins = eventsOf(consumer, 'GROUP_JOIN');
    const handled = await collect(consumer, {
      eachMessage: async ({ heartbeat }) => {
        for (const endMs = Date.now() + 700; Date.now() < endMs; await nextTurn())
          if (callsHeartbeat) await heartbeat();
      },
    });
    await eventually(() => committed()).toBe(1);
    expect([handled, joins.length]).toEqual([[0], 1]);
  });
});

describe('beyond kafkajs', () => {
  const start = startGroup.bind(null, libraries.alias);

  test.each<[string, (consumer: Consumer, payload: EachBatchPayload, rebalance: () => void) => Promise<unknown>]>([
    ['isRunning() was false', async (consumer, { isRunning }) => [void consumer.stop(), isRunning()]],
    ['heartbeat() rejected', (_, { heartbeat }, rebalance) => Promise.all([rebalance(), untilRebalance(heartbeat)])],
    [
      'it awaited disconnect()',
      async (consumer, { commitOffsetsIfNecessary }) => {
        await consumer.disconnect();
        await commitOffsetsIfNecessary({ topics: [{ topic: 'one', partitions: [{ partition: 0, offset: '5' }] }] });
      },
    ],
  ])('only resolved messages are committed if a handler returns after %s', async (_, interrupt) => {
    const { member, send, committed } = await start();
    await send(range(0, 5));
    const [consumer, other] = [await member(), await member({ topics: ['two'] })];
    const { ended } = await inFirstBatch(consumer, {
      eachBatch: async (payload) => {
        payload.resolveOffset('1');
        await interrupt(consumer, payload, () => void other.run());
      },
    });
    await ended;
    await Promise.all([consumer.disconnect(), other.disconnect()]);
    await eventually(async () => (await other.describeGroup()).state).toBe('Empty');
    expect(committed()).toBe(2);
  });

  test('a handler that resolves nothing and ignores heartbeat() errors still has its batch committed', async () => {
    const { member, send, committed } = await start();
    await send(range(0, 5));
    await inFirstBatch(await member(), { eachBatch: ({ heartbeat }) => untilRebalance(heartbeat) });
    await (await member({ topics: ['two'] })).run();
    expect(committed()).toBe(5);
  });

  test('stop() during a crash prevents the restart', async () => {
    const { member, send, logged } = await start();
    await send(range(0, 2), 'two');
    const consumer = await member({ topics: ['two'], retry: { retries: 0 } });
    const crashes = eventsOf(consumer, 'CRASH');
    const entered = Promise.withResolvers<void>();
    await consumer.run({
      partitionsConsumedConcurrently: 2,
      eachBatch: async ({ batch }) => {
        if (batch.partition === 0) return entered.promise.then(() => Promise.reject(new Error('No.')));
        entered.resolve();
        await eventually(() => logged.join()).toContain('Crash');
        void consumer.stop();
      },
    });
    await eventually(() => crashes).toMatchObject([{ restart: false }]);
  });

  test('a hung handler’s member lets other batches end, commits, and says why it leaves', async () => {
    const { member, send, committed, logged } = await start();
    const consumer = await member({ topics: ['two'], fromBeginning: false, sessionTimeout: 600, rebalanceTimeout: 1 });
    const { released } = hang();
    await consumer.run({
      partitionsConsumedConcurrently: 2,
      eachBatch: async ({ batch, heartbeat }) => {
        if (batch.partition === 0) return released;
        while (!logged.join().includes('call heartbeat()')) await heartbeat().then(nextTurn);
        await heartbeats(consumer, 2);
      },
    });
    await send(range(0, 4), 'two');
    await eventually(async () => (await consumer.describeGroup()).state).toBe('Empty');
    expect([committed('two', 0), committed('two', 1)]).toEqual([0, 2]);
  });

  test.each(['awaits', 'does not await'])('a commit counts that a listener of REBALANCING %s', async (how) => {
    const { member, collect, send, committed, cluster } = await start();
    await send(range(0, 3));
    const consumer = await member({ retry: { initialRetryTime: 100 } });
    const handled = await collect(consumer, { autoCommit: false });
    await eventually(() => handled.length).toBe(3);
    const commit = () => consumer.commitOffsets([{ topic: 'one', partition: 0, offset: '3' }]);
    consumer.on(consumer.events.REBALANCING, () =>
      how === 'awaits' ? heartbeats(consumer, 2).then(commit) : void commit(),
    );
    cluster.faults.injectError(protocolErrorCodes.COORDINATOR_LOAD_IN_PROGRESS, { api: 'offsetCommit' });
    const joins = eventsOf(consumer, 'GROUP_JOIN');
    await (await member({ topics: ['two'] })).run();
    expect(committed()).toBe(3);
    await send([3]);
    await eventually(() => handled).toEqual([0, 1, 2, 3]);
    expect(joins).toHaveLength(1);
  });

  test('a listener of REBALANCING may await disconnect(), or never return', async () => {
    const { member, collect } = await start();
    const [leaving, staying] = [await member(), await member({ rebalanceTimeout: 1_000 })];
    const [stops, joins] = [eventsOf(leaving, 'DISCONNECT'), eventsOf(staying, 'GROUP_JOIN')];
    await collect(leaving);
    leaving.on(leaving.events.REBALANCING, () => leaving.disconnect());
    staying.on(staying.events.REBALANCING, () => new Promise(() => {}));
    await collect(staying);
    await collect(await member());
    await eventually(() => [stops.length, joins.length > 1]).toEqual([1, true]);
  });
});
