import { type ConsumerEvent, type ConsumerOptions, createConsumer } from '@sendonce/consumer';
import { consumerGroupHeartbeat, heartbeat } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Slowness } from '../wire/slow-network.ts';
import { type Backlog, link, lossesOf, mebibyte, type Setup, startBacklog, topic } from './distant-broker.testkit.ts';
import { quiet } from './world.ts';

const sessionMs = 45_000;
const heartbeatMs = 3_000;

/** A link with one endless queue, which also delivers the bytes of connections that were reset. */
function tunnel(megabits: number, latencyMs = 30): Partial<Slowness> {
  return { ...link(latencyMs, megabits), queueBytes: Number.POSITIVE_INFINITY };
}

const sleep = ({ runtime }: Backlog, ms: number) => new Promise<void>((resolve) => void runtime.schedule(ms, resolve));
const pass = (backlog: Backlog, ms: number) => backlog.runtime.runUntilSettled(sleep(backlog, ms));

/** Starts a further consumer, by default one of the same group that reaches the broker without the tunnel. */
async function startOther(backlog: Backlog, options: Partial<ConsumerOptions>) {
  const { cluster, runtime } = backlog;
  const events: ConsumerEvent[] = [];
  const hooks = { onEvent: (event: ConsumerEvent) => void events.push(event) };
  const defaults = { transport: cluster.transport(), runtime, groupId: 'ledger', topics: [topic], handle() {} };
  const consumer = await runtime.runUntilSettled(
    createConsumer({ ...defaults, hooks, logger: quiet, ...options } as ConsumerOptions),
  );
  onTestFinished(() => runtime.runUntilSettled(consumer.close({ timeoutMs: 0 })));
  return { consumer, events };
}

describe.each([
  { groupProtocol: 'consumer', api: consumerGroupHeartbeat, rareMs: 15_000 },
  { groupProtocol: 'classic', api: heartbeat, rareMs: 31_000 },
] as const)('H5: heartbeats behind fetch responses ($groupProtocol)', ({ groupProtocol, api, rareMs }) => {
  /** Starts a backlog that is read only once `widen` is called. */
  async function start(options: Setup['options'] = {}) {
    const backlog = await startBacklog({ link: tunnel(10_000), records: 720, options: { groupProtocol, ...options } });
    const widen = async (): Promise<number> => {
      backlog.consumer.resume();
      expect((await backlog.handle(200)).windowBytes).toBeGreaterThan(8 * mebibyte);
      return backlog.runtime.monotonicMs();
    };
    await backlog.handle(1);
    backlog.consumer.pause();
    return { ...backlog, widen };
  }

  /** A consumer of another group in the same process. It has fetched all of its records, and starts one each second. */
  async function startNeighbour(backlog: Backlog) {
    const { cluster, network, process, runtime } = backlog;
    cluster.createTopic('mail', { partitions: 1 });
    const producer = await runtime.runUntilSettled(createProducer({ transport: cluster.transport(), runtime }));
    await runtime.runUntilSettled(producer.sendBatch(Array(2_000).fill({ topic: 'mail', value: 'letter' })));
    await runtime.runUntilSettled(producer.close());
    const startsMs: number[] = [];
    const { events } = await startOther(backlog, {
      transport: network.transport(process),
      runtime: process.runtime,
      groupId: 'post',
      groupProtocol,
      topics: ['mail'],
      handle: () => {
        startsMs.push(runtime.monotonicMs());
        return sleep(backlog, 1_000);
      },
    });
    await pass(backlog, 10_000);
    expect(startsMs).not.toEqual([]);
    return { events, startsIn: (fromMs: number, toMs: number) => startsMs.filter((ms) => ms > fromMs && ms < toMs) };
  }

  async function startRival(backlog: Backlog) {
    const { consumer } = await startOther(backlog, { groupProtocol });
    consumer.pause();
    return consumer;
  }

  test.each([8, 1, 0.3])('cost no partition at %d Mbit/s', async (megabits) => {
    const backlog = await start();
    await backlog.widen();
    backlog.network.set(tunnel(megabits));
    const { repeats } = await backlog.handle(300);
    expect([repeats, lossesOf(backlog)]).toEqual([0, 0]);
  });

  test('cost no partition if they are rare', async () => {
    const backlog = await start({ heartbeatIntervalMs: rareMs, sessionTimeoutMs: 3 * rareMs });
    await backlog.widen();
    backlog.network.set(tunnel(0.5));
    const { repeats } = await backlog.handle(300);
    expect([repeats, lossesOf(backlog)]).toEqual([0, 0]);
  });

  test('of another consumer cost no partition, and only pause a consumer whose session may have expired', async () => {
    const backlog = await start();
    const neighbour = await startNeighbour(backlog);
    const atMs = await backlog.widen();
    backlog.network.set(tunnel(1));
    await pass(backlog, 200_000);
    expect(lossesOf(neighbour)).toBe(0);
    expect(neighbour.startsIn(atMs + sessionMs, atMs + 100_000)).toEqual([]);
    expect(neighbour.startsIn(atMs + 100_000, atMs + 200_000)).not.toEqual([]);
  });

  test('start nothing on a late response, since the further heartbeats may not have arrived', async () => {
    const backlog = await start();
    const neighbour = await startNeighbour(backlog);
    const atMs = await backlog.widen();
    backlog.network.set(tunnel(1));
    await pass(backlog, 2 * heartbeatMs);
    backlog.network.set({ ...tunnel(1), stalledUntilMs: { up: atMs + 200_000 } });
    await pass(backlog, 300_000);
    expect(neighbour.startsIn(atMs + sessionMs, atMs + 200_000)).toEqual([]);
    expect(lossesOf(neighbour)).toBe(1);
    expect(neighbour.startsIn(atMs + 200_000, atMs + 300_000)).not.toEqual([]);
    await backlog.handle(300);
  });

  test.each([
    ['without congestion', 0, sessionMs],
    ['during congestion', 200, 600_000 + sessionMs],
  ])('leave the partitions to others if responses stop for good %s', async (_, congestedMs, expelledMs) => {
    const backlog = await start();
    const rival = await startRival(backlog);
    await pass(backlog, 20_000);
    const atMs = await backlog.widen();
    backlog.network.set(tunnel(1));
    if (congestedMs > 0) await pass(backlog, congestedMs);
    backlog.network.set({ ...tunnel(1), stalledUntilMs: { down: atMs + 1_000_000 } });
    await pass(backlog, expelledMs - 20_000);
    expect(rival.assignment).toHaveLength(6);
    await pass(backlog, 20_000 + 3 * heartbeatMs);
    expect(rival.assignment).toHaveLength(12);
  });

  test('hold up a rebalance for no longer than its timeout', async () => {
    const backlog = await start();
    await backlog.widen();
    backlog.network.set(tunnel(0.5));
    await pass(backlog, 10_000);
    const rival = await startRival(backlog);
    await pass(backlog, sessionMs);
    expect(rival.assignment).toEqual([]);
    await pass(backlog, 90_000);
    expect(rival.assignment).toHaveLength(12);
    backlog.network.set(tunnel(10_000));
    await pass(backlog, 200_000);
    expect([lossesOf(backlog), rival.assignment.length, backlog.consumer.assignment.length]).toEqual([1, 6, 6]);
  });

  test.each(['joins', 'leaves'])('learn afterwards that another member %s', async (change) => {
    const backlog = await start();
    const early = change === 'leaves' ? await startRival(backlog) : null;
    await pass(backlog, 20_000);
    await backlog.widen();
    backlog.network.set(tunnel(1.5));
    await pass(backlog, 10_000);
    if (early === null) await startRival(backlog);
    else await backlog.runtime.runUntilSettled(early.close());
    await pass(backlog, 200_000);
    expect([lossesOf(backlog), backlog.consumer.assignment.length]).toEqual([0, early === null ? 6 : 12]);
  });

  test('still time out on a dead connection, if fetches overtake them on a link that is too slow for a probe', async () => {
    const backlog = await startBacklog({ link: tunnel(2, 2_500), records: 240, options: { groupProtocol } });
    await backlog.handle(50);
    backlog.network.killConnectionOf(api, 1);
    const { groupRequestMs, overtakenMs } = await backlog.handle(100);
    expect(groupRequestMs).toBeGreaterThan(20_000);
    expect(overtakenMs).toBeGreaterThan(10_000);
    expect(overtakenMs).toBeLessThan(31_000);
  });
});
