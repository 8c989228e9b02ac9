import { TransportError } from '@sendonce/foundation';
import { watch } from '@sendonce/test-services/outcome';
import { describe, expect, test } from 'vitest';
import type { ProducerOptions } from '../options.ts';
import { createProducerPool } from '../pool/producer-pool.ts';
import { createProducer } from '../producer/create-producer.ts';
import { createSimulatedRuntime } from '../testing/index.ts';
import { bench } from '../testkit/producer.testkit.ts';
import { ScriptedTransport } from '../testkit/scripted-transport.testkit.ts';

const record = (value: string, partition = 0) => ({ topic: 'payments', partition, value });
const healthy = { state: 'ready', canSend: true, since: null, reason: null, blocked: [] };

async function working(
  options: Partial<ProducerOptions> = {},
  topics: Record<string, number[]> = { payments: [1, 2] },
) {
  const log: string[] = [];
  const transport = new ScriptedTransport(topics);
  const logger = { info: (text: string) => log.push(text), warn: (text: string) => log.push(text) };
  const all = await bench({ logger, ...options }, transport);
  transport.onProduce = (request) => request.respond();
  await Promise.all([all.producer.send(record('warm')), all.runtime.advance(100)]);
  log.length = 0;
  return { ...all, log };
}

describe('producer health', () => {
  test('health() of a working producer is plain JSON with canSend true and nothing blocked', async () => {
    const { producer } = await working();
    expect(producer.health()).toEqual({ ...healthy, pendingRecords: 0 });
    expect(JSON.parse(JSON.stringify(producer.health()))).toEqual(producer.health());
  });

  test('when no broker responds, health() reports an outage with a start time and reason, and the producer logs the outage’s start and end once each', async () => {
    const { producer, runtime, transport, log, events } = await working();
    const lost = (): never => {
      throw new TransportError('The connection was refused.', { sent: 'no' });
    };
    transport.onMetadata = async () => lost();
    transport.onProduce = (request) => request.lose('no');
    const began = new Date(runtime.wallClockMs()).toISOString().slice(0, 19);
    const sent = watch(producer.send(record('a')));
    await runtime.advance(4_000);
    expect(producer.health().canSend).toBe(true);
    expect(log).toEqual([]);
    await runtime.advance(16_000);
    const { since, reason, ...rest } = producer.health();
    expect(rest).toMatchObject({ state: 'ready', canSend: false, pendingRecords: 1 });
    expect(rest.blocked.map(({ name }) => name).sort()).toEqual(['partition payments-0', 'the cluster']);
    expect(since).toContain(began);
    expect(reason).toMatch(/refused|reset/);
    expect(log).toHaveLength(1);
    expect(log[0]).toContain('Unable to write');

    transport.onMetadata = null;
    transport.onProduce = (request) => request.respond();
    await runtime.advance(2_000);
    expect(sent.value).toBeDefined();
    expect(producer.health()).toMatchObject(healthy);
    expect(log).toHaveLength(2);
    expect(log[1]).toContain('The outage ended');
    expect(events.map(({ type }) => type).filter((type) => type.startsWith('outage'))).toEqual([
      'outage-began',
      'outage-ended',
    ]);
  });

  test('when one partition makes no progress while another accepts records, health() lists the stuck partition as blocked, and canSend stays true', async () => {
    const { producer, runtime, transport, log } = await working();
    transport.onProduce = (request) => (request.brokerId === 2 ? request.lose() : request.respond());
    watch(producer.send(record('a', 1)));
    await runtime.advance(10_000);
    watch(producer.send(record('b', 0)));
    await runtime.advance(10);
    expect(producer.health()).toMatchObject({
      canSend: true,
      blocked: [{ name: 'partition payments-1', reason: 'The connection was reset.' }],
    });
    expect(log).toHaveLength(1);
  });

  test('when brokers fail one after another, health() dates the outage from the last record that was stored', async () => {
    const { producer, runtime, transport } = await working();
    transport.onProduce = (request) => (request.brokerId === 2 ? request.lose() : request.respond());
    watch(producer.send(record('a', 1)));
    await runtime.advance(2_000);
    const since = new Date(runtime.wallClockMs()).toISOString();
    await runtime.runUntilSettled(producer.send(record('b', 0)));
    transport.onProduce = (request) => request.lose();
    watch(producer.send(record('c', 0)));
    await runtime.advance(20_000);
    expect(producer.health()).toMatchObject({ canSend: false, since });
  });

  test('after all pending records have timed out in one outage, the producer logs a later outage separately', async () => {
    const { producer, runtime, transport, log } = await working({ deliveryTimeoutMs: 8_000, requestTimeoutMs: 1_000 });
    transport.onProduce = (request) => request.lose('no');
    const first = watch(producer.send(record('a', 0)));
    await runtime.advance(9_000);
    expect(first.error).toBeDefined();
    expect(producer.health()).toMatchObject(healthy);
    watch(producer.send(record('b', 1)));
    await runtime.advance(7_000);
    expect(log.filter((text) => text.startsWith('Unable to write'))).toHaveLength(2);
  });

  test('once all pending records have timed out in an outage, the producer stops requesting metadata until the next send', async () => {
    const { producer, runtime, transport, log } = await working({ deliveryTimeoutMs: 30_000, requestTimeoutMs: 1_000 });
    transport.onMetadata = async () => {
      throw new TransportError('No broker could be reached.', { sent: 'no' });
    };
    transport.onProduce = (request) => request.lose('no');
    const lost = watch(producer.send(record('a')));
    await runtime.advance(60_000);
    expect(lost.error).toBeDefined();
    transport.metadataRequests = [];
    await runtime.advance(60_000);
    expect(transport.metadataRequests).toEqual([]);
    expect(producer.stats().deadlines).toBe(0);

    transport.onMetadata = null;
    transport.onProduce = (request) => request.respond();
    watch(producer.send(record('b', 1)));
    watch(producer.send(record('b', 0)));
    await runtime.advance(2_000);
    expect(log.at(-1)).toContain('The outage ended');
    expect(producer.health()).toMatchObject(healthy);
  });

  test('health() of an idle producer probes its brokers, and reports when none responds', async () => {
    const { producer, runtime, transport } = await working();
    transport.metadataRequests = [];
    producer.health();
    expect(transport.metadataRequests).toEqual([]);
    transport.onMetadata = async () => {
      throw new TransportError('No broker could be reached.', { sent: 'no' });
    };
    await runtime.advance(10_000);
    producer.health();
    await runtime.advance(10_000);
    expect(transport.metadataRequests).toEqual([[], []]);
    expect(producer.health()).toMatchObject({ canSend: false, reason: 'the cluster: No broker could be reached.' });
    expect(producer.stats().deadlines).toBe(0);
    transport.onMetadata = null;
    await runtime.advance(10_000);
    producer.health();
    await runtime.settle();
    expect(producer.health()).toMatchObject(healthy);
  });

  test('health() and the log report a frozen broker after five seconds, although no request has timed out', async () => {
    const { producer, runtime, transport, log } = await working({ requestTimeoutMs: 30_000 });
    transport.onProduce = (request) => void runtime.schedule(20_000, () => request.respond());
    watch(producer.send(record('a')));
    await runtime.advance(4_900);
    expect(producer.health()).toMatchObject({ ...healthy, pendingRecords: 1 });
    await runtime.advance(200);
    expect(log).toEqual([expect.stringContaining('to partition payments-0 for 5.0 s: Broker 1 is not responding.')]);
    expect(producer.health()).toMatchObject({
      canSend: false,
      reason: 'partition payments-0: Broker 1 is not responding.',
      blocked: [{ name: 'partition payments-0' }],
    });
    await runtime.advance(15_000);
    expect(log.slice(1)).toEqual(['The outage ended after 20.0 s.']);
    expect(producer.stats().deadlines).toBe(0);
  });

  test('while a broker throttles the producer, health() reports `throttled` instead of an outage, until the throttle time has passed', async () => {
    const { producer, runtime, transport, log, events } = await working();
    transport.onProduce = (request) => request.respond({ throttleTimeMs: 20_000 });
    await runtime.runUntilSettled(producer.send(record('a')));
    await runtime.runUntilSettled(producer.send(record('b')));
    transport.onProduce = () => {};
    watch(producer.send(record('c')));
    await runtime.advance(24_000);
    expect(producer.health()).toMatchObject({ ...healthy, throttled: expect.stringContaining('producer_byte_rate') });
    expect(log).toEqual([expect.stringContaining('Broker 1 throttles this producer for 20000 ms')]);
    expect(events).toEqual(Array(2).fill({ type: 'throttled', brokerId: 1, throttleMs: 20_000 }));
    await runtime.advance(2_000);
    expect(producer.health().canSend).toBe(false);
    expect(producer.health()).not.toHaveProperty('throttled');
  });

  test('health() lists only the ten longest-blocked partitions, plus one partition for each blocked topic that those ten leave out', async () => {
    const leaders = Array(12).fill(1);
    const { producer, runtime, transport } = await working({}, { payments: leaders, refunds: leaders });
    transport.onProduce = (request) => request.lose('no');
    for (const topic of ['payments', 'refunds']) {
      for (const partition of leaders.keys()) watch(producer.send({ topic, partition, value: 'a' }));
      await runtime.advance(8_000);
    }
    const { blocked } = producer.health();
    expect(blocked.map(({ topic }) => topic)).toEqual([...Array(10).fill('payments'), 'refunds']);
    expect(blocked.map(({ name }) => name)).toEqual(blocked.map((each) => `partition ${each.topic}-${each.partition}`));
    expect(Object.keys(blocked[0]!)).toEqual(['name', 'topic', 'partition', 'since', 'reason']);
  });

  test('when records have long been waiting for a nonexistent topic, health() lists the topic as blocked, and canSend stays true', async () => {
    const { producer, runtime } = await working();
    watch(producer.send({ topic: 'misspelt', value: 'a' }));
    await runtime.advance(30_000);
    expect(producer.health()).toMatchObject({
      canSend: true,
      blocked: [{ name: 'topic misspelt', topic: 'misspelt', reason: 'Topic misspelt does not exist.' }],
    });
  });

  test('time in which the process was paused does not count towards reporting a broker as unresponsive', async () => {
    const { producer, runtime, transport, log } = await working();
    transport.onProduce = () => {};
    watch(producer.send(record('a')));
    await runtime.settle();
    runtime.stall(20_000);
    await runtime.advance(4_900);
    expect(log).toEqual([]);
    await runtime.advance(200);
    expect(log).toEqual([expect.stringContaining('for 5.0 s: Broker 1 is not responding.')]);
  });

  test('a constantly busy broker that responds to each request within three seconds is not reported as an outage', async () => {
    const { producer, runtime, transport, log } = await working();
    transport.onProduce = (request) => void runtime.schedule(3_000, () => request.respond());
    for (let second = 0; second < 30; second++) {
      watch(producer.send(record('a')));
      await runtime.advance(1_000);
    }
    expect(log).toEqual([]);
  });

  test('when a broker keeps responding but takes six seconds for each request, the producer does not keep logging outages', async () => {
    const { producer, runtime, transport, log } = await working();
    transport.onProduce = (request) => void runtime.schedule(6_000, () => request.respond());
    for (let count = 0; count < 150; count++) {
      watch(producer.send(record('a')));
      await runtime.advance(400);
      // Until its responses have spread out, the broker really is silent for six seconds.
      if (count < 50) log.length = 0;
    }
    expect(log).toEqual([]);
  });

  test('an outage that was logged as ended is not reported again when the next record is sent', async () => {
    const { producer, runtime, transport, log } = await working({ deliveryTimeoutMs: 8_000, requestTimeoutMs: 1_000 });
    transport.onMetadata = () => Promise.reject(new TransportError('No broker could be reached.', { sent: 'no' }));
    transport.onProduce = (request) => request.lose('no');
    watch(producer.send(record('a')));
    await runtime.advance(70_000);
    transport.onMetadata = null;
    producer.health();
    await runtime.settle();
    watch(producer.send(record('b')));
    await runtime.advance(1_000);
    expect(producer.health()).toMatchObject(healthy);
    expect(log).toEqual([expect.stringContaining('Unable to write'), expect.stringContaining('The outage ended')]);
  });

  test('when records are sent ten seconds apart and each times out before the next, the producer logs only one outage', async () => {
    const { producer, runtime, transport, log } = await working({ deliveryTimeoutMs: 4_000, requestTimeoutMs: 1_000 });
    transport.onProduce = (request) => request.lose('no');
    for (let count = 0; count < 6; count++) {
      watch(producer.send(record('a')));
      await runtime.advance(10_000);
    }
    expect(log).toEqual([expect.stringContaining('Unable to write')]);
  });

  test('when a partition has no leader, the producer gives that reason in health(), in the log and in the record’s timeout error', async () => {
    const { producer, runtime, transport, log } = await working(
      { deliveryTimeoutMs: 30_000, requestTimeoutMs: 10_000 },
      { payments: [1, -1] },
    );
    const lost = watch(producer.send(record('a', 1)));
    await runtime.advance(10_000);
    const reason = 'Partition payments-1 has no leader.';
    expect(producer.health()).toMatchObject({ canSend: false, blocked: [{ name: 'partition payments-1', reason }] });
    expect(log).toEqual([expect.stringContaining(reason)]);
    await runtime.advance(20_001);
    expect(lost.error).toMatchObject({
      name: 'DeliveryTimeoutError',
      deliveryStatus: 'not-stored',
      cause: { code: 'NO_LEADER' },
    });
    expect((lost.error as Error).message).toContain(reason);

    transport.topics = { payments: [1, 1] };
    const next = watch(producer.send(record('b', 1)));
    await runtime.advance(2_000);
    expect(next.value).toBeDefined();
    expect(producer.health()).toMatchObject(healthy);
    expect(log.at(-1)).toContain('The outage ended');
  });

  test('an idle producer’s health() tolerates one connection reset, but reports an outage once its metadata requests have gone unanswered for six seconds', async () => {
    const { producer, runtime, transport } = await working();
    let fail = (_error: Error): void => {};
    transport.onMetadata = () => new Promise((_resolve, reject) => (fail = reject));
    await runtime.advance(60_000);
    producer.health();
    await runtime.advance(1_000);
    expect(producer.health()).toMatchObject(healthy);
    fail(new TransportError('The connection was reset.', { sent: 'maybe' }));
    await runtime.advance(7_000);
    expect(producer.health()).toMatchObject(healthy);
    await runtime.advance(3_000);
    expect(producer.health()).toMatchObject({
      canSend: false,
      reason: 'the cluster: No broker has responded for 6.0 s.',
    });
  });

  test('health() does not report the cluster as blocked after one failed metadata request while records are being stored', async () => {
    const { producer, runtime, transport } = await working();
    transport.onMetadata = async () => {
      throw new TransportError('The connection was reset.', { sent: 'maybe' });
    };
    await runtime.advance(10_000);
    producer.health();
    await runtime.settle();
    transport.onMetadata = null;
    for (let second = 0; second < 10; second++) {
      watch(producer.send(record('a')));
      await runtime.advance(1_000);
    }
    expect(producer.health()).toMatchObject(healthy);
  });

  test('failing metadata requests are not reported as an outage while records are still being stored', async () => {
    const { producer, runtime, transport, log } = await working();
    transport.onMetadata = async () => {
      throw new TransportError('no response', { sent: 'maybe' });
    };
    const elsewhere = watch(producer.send({ topic: 'orders', value: 'a' }));
    for (let second = 0; second < 10; second++) {
      watch(producer.send(record('a')));
      await runtime.advance(1_000);
    }
    expect(log).toEqual([]);
    expect(producer.health()).toMatchObject(healthy);
    await runtime.advance(10_000);
    expect(log).toEqual([
      expect.stringMatching(/^Unable to write to the cluster for 5\.\d s: no response\. Pending records are/),
    ]);
    expect(elsewhere.error).toBeUndefined();
  });

  test.each([
    ['rejects with a string', () => Promise.reject('no response')],
    [
      'throws',
      () => {
        throw new Error('no response');
      },
    ],
  ])(
    'when the transport’s metadata() %s, the producer treats the request as unanswered, and retries it',
    async (_, metadata) => {
      const { producer, runtime, transport } = await working();
      let requested = 0;
      transport.metadata = () => {
        requested++;
        return metadata();
      };
      for (let probe = 0; probe < 12; probe++) {
        await runtime.advance(1_000);
        producer.health();
      }
      expect(requested).toBeGreaterThan(5);
      expect(producer.health()).toMatchObject({ state: 'ready', canSend: false, reason: 'the cluster: no response' });
    },
  );

  test('health() of a fenced or closed producer reports that state, with canSend false', async () => {
    const { producer, runtime, transport } = await working();
    transport.onProduce = (request) => request.refuse('INVALID_PRODUCER_EPOCH');
    watch(producer.send(record('a')));
    await runtime.advance(10);
    const { state, canSend, reason } = producer.health();
    expect({ state, canSend }).toEqual({ state: 'fenced', canSend: false });
    expect(reason).not.toBeNull();
    await producer.close();
    expect(producer.health()).toMatchObject({ state: 'closed', canSend: false });
  });

  test('health().since is the time of fencing for a fenced producer, and the pool’s creation time for a pool that never had a producer', async () => {
    const { producer, runtime, transport } = await working();
    const now = () => new Date(runtime.wallClockMs()).toISOString();
    const createdAt = now();
    const never = createProducerPool({ runtime, create: () => Promise.reject(new Error('no broker')) });
    const once = createProducerPool({ runtime, create: async () => producer });
    await once.start();
    await runtime.advance(10_000);
    const stoppedAt = now();
    transport.onProduce = (request) => request.refuse('INVALID_PRODUCER_EPOCH');
    watch(producer.send(record('a')));
    await runtime.advance(10_000);
    expect([producer, once, never].map((each) => each.health().since)).toEqual([stoppedAt, stoppedAt, createdAt]);
  });

  test('when a pool has failed to create its producer, health().reason contains the error’s message', async () => {
    const pool = createProducerPool({ create: () => Promise.reject(new Error('no broker')) });
    expect(pool.health()).toMatchObject({ state: 'initializing', canSend: false });
    await expect(pool.start()).rejects.toThrow('no broker');
    expect(pool.health().reason).toContain('no broker');
    await pool.close();
  });

  test('a pool’s health() retries creating the producer, so the pool recovers even if nothing is sent', async () => {
    const runtime = createSimulatedRuntime({ seed: 1 });
    let isUp = false;
    let tries = 0;
    const pool = createProducerPool({
      runtime,
      create: () => {
        tries++;
        if (!isUp) return Promise.reject(new Error('no broker'));
        return createProducer({ transport: new ScriptedTransport(), runtime, logger: { info() {}, warn() {} } });
      },
    });
    for (let probe = 0; probe < 10; probe++) {
      expect(pool.health().canSend).toBe(false);
      await runtime.advance(1_000);
    }
    expect(tries).toBe(2);
    isUp = true;
    pool.health();
    await runtime.settle();
    expect(pool.health()).toMatchObject(healthy);
    await pool.close();
    expect(pool.health().canSend).toBe(false);
  });
});

describe('waitForBrokersMs', () => {
  const starting = (options: Partial<ProducerOptions>, upAfterMs: number, error?: TransportError) => {
    const transport = new ScriptedTransport();
    const runtime = createSimulatedRuntime({ seed: 1 });
    const log: string[] = [];
    transport.onConnect = async () => {
      if (runtime.monotonicMs() < upAfterMs) {
        throw error ?? new TransportError('No broker could be reached.', { sent: 'no', code: 'NO_BROKER_REACHABLE' });
      }
    };
    const logger = { info: () => {}, warn: (text: string) => log.push(text) };
    return { runtime, log, outcome: watch(createProducer({ transport, runtime, logger, ...options })) };
  };

  test('without the option, createProducer rejects at once if no broker is reachable, and the error suggests setting it', async () => {
    const { runtime, outcome, log } = starting({}, 1_000);
    await runtime.settle();
    expect(outcome.error).toMatchObject({ code: 'NO_BROKER_REACHABLE', retriable: true });
    expect((outcome.error as Error).message).toContain('set waitForBrokersMs');
    expect(log).toEqual([]);
  });

  test('createProducer waits until a broker is reachable, and logs the wait once', async () => {
    const { runtime, outcome, log } = starting({ waitForBrokersMs: 60_000 }, 30_000);
    await runtime.advance(29_000);
    expect(outcome).toEqual({});
    await runtime.advance(3_000);
    expect(outcome.value?.state).toBe('ready');
    expect(log).toHaveLength(1);
    expect(log[0]).toContain('is waiting up to 60000 ms for its brokers');
    await outcome.value?.close();
  });

  test('createProducer rejects if no broker is reachable within waitForBrokersMs', async () => {
    const { runtime, outcome } = starting({ waitForBrokersMs: 5_000 }, 30_000);
    await runtime.advance(5_000);
    expect((outcome.error as Error).message).toContain('5000 ms');
  });

  test('createProducer rejects at once, without retrying, if the credentials are wrong', async () => {
    const refused = new TransportError('Wrong password.', {
      sent: 'no',
      code: 'AUTHENTICATION_FAILED',
      retriable: false,
    });
    const { runtime, outcome } = starting({ waitForBrokersMs: 60_000 }, 30_000, refused);
    await runtime.settle();
    expect(outcome.error).toBe(refused);
  });
});
