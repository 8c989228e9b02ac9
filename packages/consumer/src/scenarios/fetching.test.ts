import { protocolErrorCodes, TransportError } from '@sendonce/producer-core/transport';
import { expect, test } from 'vitest';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { fetchLog, recordBytesIn, tapFetches } from '../testkit/tap-fetches.testkit.ts';
import { watchFetches } from '../testkit/watch-fetches.testkit.ts';

test('H7: a slow handler holds up its own partition and no other, and memory stays within its limit', async () => {
  const group = new SimulatedGroup(2);
  const large = 'x'.repeat(1_000);
  let fetchedBytes = 0;
  let handled = 0;
  await group.play(async () => {
    for (const _ of numbers(100)) await group.send(numbers(10).map(() => large));
    await group.consume({
      transport: watchFetches(group.cluster.transport(), (records) => {
        fetchedBytes += records.length;
      }),
      fetchAheadBytes: 100_000,
      handle: ({ partition }) => (partition === 0 ? new Promise(() => {}) : handled++),
    });
    await group.pause(10_000);
    // Its half of the limit, and the batch with which it was reached.
    expect(fetchedBytes).toBeGreaterThan(25_000);
    expect(fetchedBytes).toBeLessThan(50_000 + 11_000);
    await group.send(numbers(20), 1);
    await group.until(() => handled === 20);
  });
});

const oneBroker = (partitions: number) => ({ brokers: 1, topics: { payments: { partitions } } });

async function fill(group: SimulatedGroup, partitions: number, batches: number, batchBytes: number): Promise<void> {
  const value = 'x'.repeat(batchBytes);
  for (const _ of numbers(batches))
    await Promise.all(numbers(partitions).map((_, index) => group.send([value], index)));
}

test.each(['steady traffic', 'a backlog'])(
  'H7: a large record on a quiet topic does not wait behind %s',
  async (load) => {
    const topics = { payments: { partitions: 60 }, refunds: { partitions: 4 } };
    const group = new SimulatedGroup(0, { brokers: 1, topics, latencyMs: 10 });
    let others = 0;
    let hasArrived = false;
    await group.play(async () => {
      if (load === 'a backlog') await fill(group, 59, 40, 2_000);
      const consumer = await group.consume({
        topics: Object.keys(topics),
        fetchAheadBytes: 500_000,
        handle: async ({ topic }) => {
          if (topic === 'refunds') hasArrived = true;
          else others++;
          await group.pause(100);
        },
      });
      await consumer.ready();
      const traffic = (async () => {
        for (let sent = 0; !hasArrived && sent < 1_000; sent++) await group.send(['x'], 1 + (sent % 59));
      })();
      await group.until(() => others > 20);
      await group.send(['x'.repeat(600_000)], 3, { topic: 'refunds' });
      await group.pause(200);
      expect(hasArrived).toBe(true);
      await traffic;
    });
  },
);

test.each([
  ['reports progress', true],
  ['reports no progress', false],
])('H1: a backlog crosses a link of 2 Mbit/s whose transport %s', async (_, reportsProgress) => {
  const group = new SimulatedGroup(6, oneBroker(6));
  const bytesPerTick = 25_000;
  let sharing = 0;
  const transport = tapFetches(group.cluster.transport(), async ({ send, options }) => {
    const response = await send();
    sharing++;
    try {
      for (let left = recordBytesIn(response), tookMs = 0; left > 0; left -= bytesPerTick / sharing, tookMs += 100) {
        if (reportsProgress) options.onProgress?.();
        else if (tookMs > options.timeoutMs)
          throw new TransportError('Timed out.', { sent: 'maybe', code: 'REQUEST_TIMEOUT' });
        await group.pause(100);
      }
    } finally {
      sharing--;
    }
    return response;
  });
  let handled = 0;
  await group.play(async () => {
    await fill(group, 6, 60, 50_000);
    const consumer = await group.consume({ transport, handle: () => handled++ });
    await group.pause(60_000);
    // The link carries 300 in that time.
    expect(handled).toBeGreaterThan(reportsProgress ? 250 : 150);
    expect(consumer.health().canHandle).toBe(true);
  });
  if (reportsProgress) expect(group.warnings).toEqual([]);
});

test('H1: under a quota records flow at the allowed rate, the quota is named, and the consumer stays ready', async () => {
  const group = new SimulatedGroup(6, { ...oneBroker(6), consumerByteRate: 100_000 });
  let bytes = 0;
  await group.play(async () => {
    await fill(group, 6, 75, 20_000);
    const { log, transport } = fetchLog(group.cluster.transport());
    const consumer = await group.consume({ transport, handle: ({ value }) => (bytes += value!.length) });
    await consumer.ready();
    for (const _ of numbers(55)) {
      await group.pause(1_000);
      expect(consumer.health().canHandle).toBe(true);
    }
    expect(bytes).toBeGreaterThan(55 * 100_000);
    expect(log.length).toBeLessThan(300);
  });
  expect(group.eventsOf('throttled')).toMatchObject([{ brokerId: 1, throttleMs: expect.any(Number) }]);
  expect(group.warnings).toEqual([expect.stringContaining('consumer_byte_rate')]);
});

test('an idle consumer of 2,000 partitions sends little, also while one is paused and after it is resumed', async () => {
  const group = new SimulatedGroup(2_000, oneBroker(2_000));
  const { log, transport } = fetchLog(group.cluster.transport());
  await group.play(async () => {
    const consumer = await group.consume({ transport, handle: () => {} });
    await consumer.ready();
    for (const change of [
      () => {},
      () => consumer.pause([{ topic: 'payments', partition: 0 }]),
      () => consumer.resume(),
    ]) {
      change();
      await group.pause(1_200);
      log.length = 0;
      await group.pause(2_000);
      expect(log).toHaveLength(4);
      expect(log.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(1_000);
    }
  });
});

test('a partition that is resumed or moved does not wait for the long poll of the others', async () => {
  const group = new SimulatedGroup(2, oneBroker(2));
  let handled = 0;
  await group.play(async () => {
    const consumer = await group.consume({ fetchMaxWaitMs: 20_000, handle: () => handled++ });
    await consumer.ready();
    const first = { topic: 'payments', partition: 0 };
    consumer.pause([first]);
    await group.pause(21_000);
    await group.send(['one']);
    consumer.resume([first]);
    await group.pause(100);
    expect(handled).toBe(1);
    await group.pause(21_000);
    await consumer.seek({ ...first, to: 0n });
    await group.pause(100);
    expect(handled).toBe(2);
  });
});

const { FETCH_SESSION_ID_NOT_FOUND, FETCH_SESSION_TOPIC_ID_ERROR, INVALID_FETCH_SESSION_EPOCH } = protocolErrorCodes;

test.each<[string, (group: SimulatedGroup) => unknown]>([
  ['an evicted session', ({ cluster }) => cluster.faults.injectError(FETCH_SESSION_ID_NOT_FOUND, { api: 'fetch' })],
  ['a wrong epoch', ({ cluster }) => cluster.faults.injectError(INVALID_FETCH_SESSION_EPOCH, { api: 'fetch' })],
  ['a topic ID error', ({ cluster }) => cluster.faults.injectError(FETCH_SESSION_TOPIC_ID_ERROR, { api: 'fetch' })],
  ['a lost response', ({ cluster }) => cluster.faults.loseReply({ api: 'fetch' })],
  ['a broker restart', ({ cluster }) => cluster.broker(1).restart()],
])('after %s a new session starts, and no record is missed', async (_, inject) => {
  const group = new SimulatedGroup(3, oneBroker(3));
  const { log, transport } = fetchLog(group.cluster.transport());
  let handled = 0;
  await group.play(async () => {
    await group.consume({ transport, handle: () => handled++ });
    await group.pause(5_000);
    const before = log.at(-1)!.response.sessionId;
    inject(group);
    for (const _ of numbers(3)) await fill(group, 3, 1, 10).then(() => group.pause(3_000));
    expect(handled).toBe(9);
    expect(log.at(-1)!.body).toMatchObject({ topics: [], sessionId: expect.toSatisfy((id) => id > before) });
  });
  expect(group.warnings).toEqual([]);
});

test.each([
  ['grants no session', { fetchSessionSlots: 0 }, 18],
  ['names topics in its sessions', {}, 12],
  ['is older than sessions', {}, 6],
])('a broker that %s is read with long polls', async (_, options, max) => {
  const group = new SimulatedGroup(3, { ...oneBroker(3), ...options });
  let requests = 0;
  const transport = tapFetches(group.cluster.transport(), ({ send, options }) => {
    requests++;
    return send({ ...options, versions: { min: 4, max } });
  });
  let handled = 0;
  await group.play(async () => {
    await (await group.consume({ transport, rack: 'a', handle: () => handled++ })).ready();
    for (const _ of numbers(3)) await fill(group, 3, 1, 10).then(() => group.pause(3_000));
  });
  expect(handled).toBe(9);
  expect(requests).toBeLessThan(30);
});

test.each([
  ['a session error', { errorCode: FETCH_SESSION_ID_NOT_FOUND }, 'FETCH_SESSION_ID_NOT_FOUND'],
  ['another error', { errorCode: protocolErrorCodes.UNKNOWN_SERVER_ERROR }, 'UNKNOWN_SERVER_ERROR'],
  ['no partitions', { sessionId: 0 }, 'omits the partition'],
])('H1: Fetch responses with %s back off and are reported', async (_, change, reason) => {
  const group = new SimulatedGroup(1, { latencyMs: 1 });
  let isBroken = true;
  let requests = 0;
  const transport = tapFetches(group.cluster.transport(), async ({ send }) => {
    const { version, body } = await send();
    requests++;
    return { version, body: isBroken ? { ...body, ...change, responses: [] } : body };
  });
  await group.play(async () => {
    await group.send(['one']);
    const consumer = await group.consume({ transport, handle: () => {} });
    await group.pause(15_000);
    expect(requests).toBeLessThan(25);
    expect(group.warnings).toEqual([expect.stringContaining(reason)]);
    isBroken = false;
    await group.until(() => group.committed() === 1);
    expect(consumer.health().blocked).toEqual([]);
  });
});

test('fetchMinBytes holds small records back for up to fetchMaxWaitMs', async () => {
  const group = new SimulatedGroup(1);
  let handled = 0;
  await group.play(async () => {
    await (await group.consume({ fetchMinBytes: 1_000, fetchMaxWaitMs: 10_000, handle: () => handled++ })).ready();
    await group.send(['small']);
    await group.pause(9_000);
    expect(handled).toBe(0);
    await group.pause(1_100);
    expect(handled).toBe(1);
    await group.send(['x'.repeat(1_000)]);
    await group.pause(10);
    expect(handled).toBe(2);
  });
  expect(group.warnings).toEqual([]);
});

test('requestTimeoutMs lets a broker delay fetches and commits for longer than the default allows', async () => {
  const group = new SimulatedGroup(1);
  let handled = 0;
  await group.play(async () => {
    await group.send(['one']);
    group.cluster.faults.delay({ api: 'fetch', times: Number.POSITIVE_INFINITY }, { replyMs: 40_000 });
    group.cluster.faults.delay({ api: 'offsetCommit', times: Number.POSITIVE_INFINITY }, { replyMs: 20_000 });
    await (await group.consume({ requestTimeoutMs: 60_000, handle: () => handled++ })).ready();
    await group.pause(41_000);
    expect(handled).toBe(1);
    await group.pause(30_000);
    expect(group.cluster.eventCounts['request-timed-out']).toBeUndefined();
  });
});

const racks = ['a', 'b', 'c'];

test.each<[string, (group: SimulatedGroup, follower: number) => unknown]>([
  ['is killed', ({ cluster }, follower) => cluster.broker(follower).kill()],
  ['is frozen', ({ cluster }, follower) => cluster.broker(follower).pause()],
  [
    'does not have the offset',
    ({ cluster }, broker) =>
      cluster.faults.injectError(protocolErrorCodes.OFFSET_OUT_OF_RANGE, { api: 'fetch', broker, times: 1_000 }),
  ],
])('with a rack, records come from the follower there, and from the leader when it %s', async (_, inject) => {
  const group = new SimulatedGroup(1, { racks, sessionTimeoutMs: 2_000 });
  const { log, transport } = fetchLog(group.cluster.transport());
  const sources = () => log.splice(0).flatMap(({ brokerId, recordBytes }) => (recordBytes > 0 ? [brokerId] : []));
  const handled: string[] = [];
  await group.play(async () => {
    const { leader } = group.cluster.partition('payments', 0);
    const follower = (leader % 3) + 1;
    await group.send(['one']);
    await group.consume({ transport, rack: racks[follower - 1], handle: ({ value }) => handled.push(String(value)) });
    await group.until(() => handled.length === 1);
    expect(sources()).toEqual([follower]);
    inject(group, follower);
    await group.pause(5_000);
    await group.send(['two']);
    await group.pause(100);
    expect([handled, sources()]).toEqual([['one', 'two'], [leader]]);
    group.cluster.broker(follower).resume();
  });
  expect(group.eventsOf('messages-missed')).toEqual([]);
});

test('the consumer returns to the follower in its rack when that has recovered', async () => {
  const group = new SimulatedGroup(1, { racks });
  const { log, transport } = fetchLog(group.cluster.transport());
  await group.play(async () => {
    const follower = (group.cluster.partition('payments', 0).leader % 3) + 1;
    await (await group.consume({ transport, rack: racks[follower - 1], handle: () => {} })).ready();
    await group.pause(1_000);
    group.cluster.broker(follower).restart();
    await group.pause(35_000);
    await group.send(['one']);
    await group.until(() => group.committed() === 1);
    expect(log.filter(({ recordBytes }) => recordBytes > 0)).toMatchObject([{ brokerId: follower }]);
  });
});

test('small backlogs in many partitions take few requests', async () => {
  const group = new SimulatedGroup(300, oneBroker(300));
  const { log, transport } = fetchLog(group.cluster.transport());
  let handled = 0;
  await group.play(async () => {
    await fill(group, 300, 1, 7_000);
    await group.consume({ transport, handle: () => handled++ });
    await group.until(() => handled === 300);
    expect(log.length).toBeLessThan(10);
  });
});

test('the next fetch is sent before the records of the last one are handled', async () => {
  const group = new SimulatedGroup(1);
  const steps: string[] = [];
  const transport = tapFetches(group.cluster.transport(), ({ send }) => {
    steps.push('fetch');
    return send();
  });
  await group.play(async () => {
    await group.send(['one']);
    await group.consume({ transport, handle: () => steps.push('handle') });
    await group.until(() => group.committed() === 1);
  });
  expect(steps.slice(0, 3)).toEqual(['fetch', 'fetch', 'handle']);
});
