import { TransportError } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { type Backlog, link, lossesOf, mebibyte, type Setup, startBacklog } from './distant-broker.testkit.ts';

const nearBytes = 4 * mebibyte;
const far = link(30);

/** Starts a backlog 30 ms away, and reads it until the window is wide. */
async function startWide(setup: Partial<Setup> = {}): Promise<Backlog> {
  const backlog = await startBacklog({ link: far, ...setup });
  expect((await backlog.handle(200)).windowBytes).toBeGreaterThan(2 * nearBytes);
  return backlog;
}

describe('H7: the fetch window', () => {
  test.each([
    [12, 11],
    [1, 8],
  ])('of %i distant partitions moves over %i MB in a round trip', async (partitions, megabytes) => {
    const backlog = await startWide({ partitions });
    const { tookMs, repeats } = await backlog.handle(1_000);
    expect(100 / (tookMs / 30)).toBeGreaterThan(megabytes);
    expect([repeats, backlog.warnings]).toEqual([0, []]);
  });

  test.each([30, 70])('uses eight connections if a default socket buffer limits each, %i ms away', async (ms) => {
    const backlog = await startBacklog({ link: { ...link(ms), windowBytes: 190_000 } });
    await backlog.handle(700);
    const { connections, tookMs, failedFetches } = await backlog.handle(400);
    expect([connections.size, failedFetches]).toEqual([8, 0]);
    expect(40_000_000 / (tookMs / ms)).toBeGreaterThan(6 * 190_000);
  });

  test('widens within the first round trips of a backlog', async () => {
    const backlog = await startBacklog({ link: far, records: 240 });
    await backlog.handle(1);
    // Two round trips open the connections, and the third brings their records.
    expect((await backlog.handle(150)).tookMs).toBeLessThan(4 * 30);
  });

  test.each([64, 16])('stays within half of a fetchAheadBytes of %i MiB, however distant the broker', async (size) => {
    const backlog = await startBacklog({ link: link(300), options: { fetchAheadBytes: size * mebibyte } });
    const { windowBytes } = await backlog.handle(1_200);
    expect(windowBytes).toBeGreaterThan((size * mebibyte) / 4);
    // A partition that has no records may always fetch one batch.
    expect(windowBytes).toBeLessThanOrEqual((size * mebibyte) / 2 + 12 * 101_000);
  });

  test.each<[string, Setup]>([
    ['a broker on the same machine', { link: link(0) }],
    ['a broker 2 ms away', { link: link(2) }],
    ['a slow handler', { link: far, handlerMs: 100 }],
    ['a link that is narrow from the start', { link: link(30, 20) }],
    ['a transport that cannot withdraw', { link: far, beforeFetch: (options) => ({ ...options, onSent: undefined }) }],
  ])('stays narrow for %s', async (_, setup) => {
    const backlog = await startBacklog({ ...setup, records: 480 });
    const { windowBytes, connections, failedFetches } = await backlog.handle(480);
    expect(windowBytes).toBeLessThanOrEqual(nearBytes);
    expect([connections.size, failedFetches]).toEqual([2, 0]);
  });

  test('does not take a busy process or broker for a distant one', async () => {
    const backlog = await startBacklog({ link: link(1), records: 600 });
    await backlog.handle(50);
    backlog.process.freeze(200);
    backlog.network.set(link(100));
    expect((await backlog.handle(500)).windowBytes).toBeLessThanOrEqual(nearBytes);
  });

  test('narrows when a broker that seemed distant turns out to be near', async () => {
    const backlog = await startWide();
    backlog.network.set(link(1));
    await backlog.handle(500);
    expect((await backlog.handle(400)).windowBytes).toBeLessThanOrEqual(nearBytes);
  });

  test('delays heartbeats by about a second at most on a link that is full', async () => {
    const backlog = await startBacklog({ link: { ...link(100, 100), queueBytes: Number.POSITIVE_INFINITY } });
    await backlog.handle(1);
    const { groupRequestMs, failedFetches } = await backlog.handle(1_000);
    expect(groupRequestMs).toBeGreaterThan(0);
    expect(groupRequestMs).toBeLessThan(1_500);
    expect(failedFetches).toBe(0);
  });

  test('narrows under a quota', async () => {
    const backlog = await startBacklog({ link: far, consumerByteRate: 3_000_000 });
    await backlog.handle(700);
    expect(backlog.warnings).toEqual(['SENDONCE_THROTTLED']);
    expect((await backlog.handle(400)).windowBytes).toBeLessThanOrEqual(nearBytes);
  });

  test('narrows without an error if the broker refuses further connections', async () => {
    const beforeFetch: Setup['beforeFetch'] = (options) => {
      if (/^fetch [0-2]$/.test(options.connection)) return options;
      throw new TransportError('Too many connections.', { sent: 'no', code: 'CONNECTION_LOST' });
    };
    const backlog = await startBacklog({ link: far, beforeFetch });
    const { failedFetches, pauseMs, repeats } = await backlog.handle(1_200);
    expect(failedFetches).toBeGreaterThan(0);
    expect(failedFetches).toBeLessThanOrEqual(6);
    expect(pauseMs).toBeLessThan(200);
    expect([repeats, backlog.warnings]).toEqual([0, []]);
  });
});

describe('H1: a link that slows down under a wide window', () => {
  test.each([
    { megabits: 8, partitions: 12, groupProtocol: 'consumer', pauseMaxMs: 4_000, groupRequestMaxMs: 1_000 },
    { megabits: 1, partitions: 12, groupProtocol: 'consumer', pauseMaxMs: 15_000, groupRequestMaxMs: 6_000 },
    { megabits: 1, partitions: 12, groupProtocol: 'classic', pauseMaxMs: 15_000, groupRequestMaxMs: 6_000 },
    { megabits: 1, partitions: 1, groupProtocol: 'consumer', pauseMaxMs: 5_000, groupRequestMaxMs: 2_000 },
  ] as const)(
    'to $megabits Mbit/s costs none of $partitions partitions ($groupProtocol), and the window widens again later',
    async ({ megabits, partitions, groupProtocol, pauseMaxMs, groupRequestMaxMs }) => {
      const backlog = await startWide({ partitions, records: 1_500, options: { groupProtocol } });
      backlog.network.set(link(30, megabits));
      const slow = await backlog.handle(400);
      expect(slow.failedFetches).toBeGreaterThan(0);
      expect(slow.pauseMs).toBeLessThan(pauseMaxMs);
      expect(slow.groupRequestMs).toBeLessThan(groupRequestMaxMs);
      backlog.network.set(far);
      const { windowBytes, repeats } = await backlog.handle(900);
      expect(windowBytes).toBeGreaterThan(2 * nearBytes);
      expect([repeats, lossesOf(backlog), backlog.warnings]).toEqual([0, 0, []]);
    },
  );

  test('right after a first burst, as under a traffic shaper, costs no partition', async () => {
    const backlog = await startBacklog({ link: far });
    await backlog.handle(1);
    backlog.network.set(link(30, 1));
    const { windowBytes, pauseMs, repeats } = await backlog.handle(100);
    expect(windowBytes).toBeGreaterThan(2 * nearBytes);
    expect(pauseMs).toBeLessThan(40_000);
    expect([repeats, lossesOf(backlog), backlog.warnings]).toEqual([0, 0, []]);
  });

  test('still delivers batches that are larger than a narrow window', async () => {
    const backlog = await startBacklog({ link: far, partitions: 3, records: 24, valueBytes: 5_000_000 });
    expect((await backlog.handle(9)).windowBytes).toBeGreaterThan(2 * nearBytes);
    backlog.network.set(link(30, 8));
    const { failedFetches, repeats } = await backlog.handle(15);
    expect(failedFetches).toBeLessThanOrEqual(3);
    expect([repeats, lossesOf(backlog)]).toEqual([0, 0]);
  });

  test('only seemingly, because the process pauses within a response, repeats nothing', async () => {
    const backlog = await startWide({ link: link(30, 1_000) });
    backlog.process.freeze(5_000);
    const { failedFetches, tookMs, repeats } = await backlog.handle(1_000);
    expect(failedFetches).toBeGreaterThan(0);
    expect(tookMs).toBeLessThan(5_000 + 3_000);
    expect([repeats, lossesOf(backlog), backlog.warnings]).toEqual([0, 0, []]);
  });
});
