import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator, type DedupHooks, type LeaseStore } from '@sendonce/consumer-dedup';
import { redisStore } from '@sendonce/consumer-dedup/redis';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { untilWith } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { createClient, defineTopic } from '../src/index.ts';

let service: RedisService;
beforeAll(async () => {
  service = await startRedis({ own: true });
});
afterAll(() => service?.close());

const until = untilWith({ timeoutMs: 30_000, intervalMs: 5 });
const logger = { info() {}, warn() {} };
const partition = { topic: 'orders', partition: 0 };
const idsTo = (count: number): string[] => Array.from({ length: count }, (_, index) => `order-${index}`);

function connectTo(url: string, options = {}): Redis {
  const redis = new Redis(url, options).on('error', () => {});
  onTestFinished(() => redis.disconnect());
  return redis;
}

/** A client with one partition of `count` events, whose record keys and idempotency keys are `order-N`. */
async function backlog(count: number, redis = connectTo(service.url)) {
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 1 }, receipts: { partitions: 1 } } });
  const sendonce = await createClient({ kafka: { transport: () => kafka.transport() }, redis, logger });
  onTestFinished(() => sendonce.close());
  await sendonce.publish(idsTo(count).map((id) => ({ topic: 'orders', key: id, idempotencyKey: id, value: { id } })));
  return { kafka, sendonce, redis, group: { groupId: `mail-${crypto.randomUUID()}`, topics: ['orders'] } };
}

/** Counts the round trips for events' keys: the longest chain of requests in which each was sent after the response to the one before. */
function countRoundTrips(redis: Redis): { count: number } {
  const trips = { count: 0 };
  const send = redis.sendCommand.bind(redis);
  vi.spyOn(redis, 'sendCommand').mockImplementation((command, stream) => {
    const number = trips.count + 1;
    const ended = (): void => {
      trips.count = Math.max(trips.count, number);
    };
    // A call that fails with NOSCRIPT is not counted, since the server loads each script only once.
    if (command.args.some((arg) => String(arg).includes('/order-'))) command.promise.then(ended, () => {});
    return send(command, stream);
  });
  return trips;
}

describe('one event at a time', () => {
  it.each<[string, DedupHooks | undefined]>([
    ['without hooks', undefined],
    ['with a hook that stores a note', { onMessage: (_, { offset }) => ({ note: `note ${offset}` }) }],
  ])('an event takes one round trip to Redis, %s', async (_, hooks) => {
    const { sendonce, redis, group } = await backlog(64);
    const trips = countRoundTrips(redis);
    const handled: unknown[] = [];
    await sendonce.consume({ ...group, dedup: { hooks }, handle: ({ key }) => void handled.push(String(key)) });
    await sendonce.idle({ timeoutMs: 30_000 });
    expect(handled).toEqual(idsTo(64));
    // The consumer decodes 16 events at a time, and the first of them claims its own key. Loading the scripts may add two round trips.
    expect(trips.count).toBeGreaterThanOrEqual(64);
    expect(trips.count).toBeLessThanOrEqual(64 + 64 / 16 + 2);
  });

  it.each([
    ['an unknown type', { type: 'shipped' }],
    ['a tombstone', null],
  ])('an event takes at most two round trips to Redis if %s is skipped after each', async (_, skipped) => {
    const { sendonce, redis, group } = await backlog(0);
    const orders = defineTopic('orders', { events: { placed: z.object({}) }, tombstones: 'skip' });
    const valueAt = (index: number) => (index % 2 === 0 ? { type: 'placed' } : skipped);
    await sendonce.publish(
      idsTo(64).map((id, at) => ({ topic: 'orders', key: id, idempotencyKey: id, value: valueAt(at) })),
    );
    const trips = countRoundTrips(redis);
    const handle = vi.fn();
    await sendonce.consume({ ...group, topics: [orders], unknownTypes: 'skip', handle });
    await sendonce.idle({ timeoutMs: 30_000 });
    expect(handle).toHaveBeenCalledTimes(32);
    // Loading the scripts may add two round trips, and the last release one.
    expect(trips.count).toBeLessThanOrEqual(2 * 32 + 3);
  });
});

/** A consumer on Redis that records each request of its store, and calls `onComplete` as it sends a mark. */
async function watched(
  count: number,
  { handle = () => {}, onComplete = () => {} }: { handle?: (id: string) => unknown; onComplete?: () => unknown },
) {
  const { kafka, group } = await backlog(count);
  const redis = connectTo(service.url);
  const store = redisStore({ client: redis });
  const requests: string[] = [];
  const record = (what: string, key: Buffer): void => void requests.push(`${what} ${String(key).split('-').at(-1)}`);
  const recording: LeaseStore = {
    kind: 'lease',
    name: 'redis',
    open: () => store.open(),
    claim(...args) {
      record('claim', args[1][0]!.key);
      return store.claim(...args);
    },
    renew: (...args) => store.renew(...args),
    async complete(...args) {
      record('mark', args[1][0]!.key);
      // The next claim is sent in this turn, so whatever `onComplete` does comes after it.
      await Promise.resolve().then(onComplete);
      return store.complete(...args);
    },
    release(...args) {
      record('release', args[1][0]!.key);
      return store.release(...args);
    },
    releaseUnused: (...args) => store.releaseUnused!(...args).then(() => record('unused', args[1].key)),
    replaceNote: (...args) => store.replaceNote!(...args),
  };
  const attempts: string[] = [];
  const start = (own: LeaseStore) =>
    createConsumer({
      ...group,
      transport: kafka.transport(),
      logger,
      // With this `leaseMs`, a lease that is left behind fails the test.
      dedup: createDeduplicator({ store: own, namespace: group.groupId, leaseMs: 600_000, storeTimeoutMs: 5_000 }),
      handle({ key }, { attempt }) {
        attempts.push(`${key}: ${attempt}`);
        return handle(String(key));
      },
    }).then((consumer) => {
      onTestFinished(() => consumer.close());
      return consumer;
    });
  return { start, recording, requests, attempts, redis };
}

describe('a claim in advance', () => {
  it('is not made while the handler before it runs, nor after that handler has failed', async () => {
    const seen: string[][] = [];
    const handle = (): void => {
      if (seen.push([...requests]) === 1) throw new Error('no');
    };
    const { start, recording, requests } = await watched(2, { handle });
    await start(recording);
    await until(() => expect(requests).toContain('mark 1'));
    expect(seen.slice(0, 2)).toEqual([['claim 0'], ['claim 0', 'release 0', 'claim 0']]);
  });

  it('is not made if the handler has paused its partition', async () => {
    const { start, recording, requests } = await watched(2, { handle: async () => (await consumer).pause() });
    const consumer = start(recording);
    await until(() => expect(requests).toContain('mark 0'));
    await (await consumer).close();
    expect(requests).toEqual(['claim 0', 'mark 0']);
  });

  it('is released at a pause, and counts as no attempt', async () => {
    const onComplete = vi.fn().mockImplementationOnce(async () => (await consumer).pause());
    const { start, recording, requests, attempts } = await watched(2, { onComplete });
    const consumer = start(recording);
    await until(() => expect(requests).toEqual(['claim 0', 'mark 0', 'claim 1', 'unused 1']));
    (await consumer).resume();
    await until(() => expect(attempts).toEqual(['order-0: 1', 'order-1: 1']));
  });

  it('is released at a seek, and counts as no attempt', async () => {
    const onComplete = vi.fn().mockImplementationOnce(async () => (await consumer).seek({ ...partition, to: 2n }));
    const { start, recording, requests, attempts } = await watched(3, { onComplete });
    const consumer = start(recording);
    await until(() => expect(requests).toEqual(expect.arrayContaining(['unused 1', 'mark 2'])));
    await (await consumer).seek({ ...partition, to: 1n });
    await until(() => expect(attempts).toEqual(['order-0: 1', 'order-2: 1', 'order-1: 1']));
  });

  it('is released before the consumer has closed, so that the next owner neither waits nor counts an attempt', async () => {
    const closed = Promise.withResolvers<void>();
    const onComplete = async (): Promise<void> => closed.resolve((await consumer).close());
    const { start, recording, requests, attempts, redis } = await watched(2, { onComplete });
    const consumer = start(recording);
    await closed.promise;
    redis.disconnect();
    expect(requests).toEqual(['claim 0', 'mark 0', 'claim 1', 'unused 1']);
    await start(redisStore({ client: connectTo(service.url) }));
    await until(() => expect(attempts).toEqual(['order-0: 1', 'order-1: 1']));
  });

  it('is not made in a store without releaseUnused and replaceNote', async () => {
    const { start, recording, requests } = await watched(2, {});
    const { releaseUnused: _, replaceNote: __, ...basic } = recording;
    const onMarked = basic.complete;
    await start({ ...basic, complete: (...args) => onMarked(...args).finally(() => requests.push('marked')) });
    await until(() => expect(requests).toEqual(['claim 0', 'mark 0', 'marked', 'claim 1', 'mark 1', 'marked']));
  });
});

describe('an outage of Redis that outlasts storeTimeoutMs', () => {
  async function behindProxy() {
    const state = { isDown: false };
    const proxy = await startTcpProxy(service.url, { admit: () => !state.isDown });
    onTestFinished(proxy.close);
    // Without these options, ioredis would deliver the failed marks when the outage ends.
    const options = { maxRetriesPerRequest: 0, retryStrategy: () => 10 };
    const redis = connectTo(proxy.url, options);
    const cut = (): void => {
      state.isDown = true;
      for (const link of proxy.links) link.cut();
    };
    return { redis, state, cut };
  }

  it('repeats no effect in the next instance if Redis is back when the client closes', async () => {
    const { redis, state, cut } = await behindProxy();
    const { sendonce, kafka, group } = await backlog(1, redis);
    const handle = vi.fn().mockImplementationOnce(cut);
    const options = { ...group, dedup: { storeTimeoutMs: 1_000, leaseMs: 2_000 }, handle };
    const failure = Promise.withResolvers<void>();
    const onEvent = ({ type }: { readonly type: string }): void =>
      void (type === 'message-failed' && failure.resolve());
    const consumer = await sendonce.consume({ ...options, hooks: { onEvent } });
    await failure.promise;
    // No retry may mark the key, so the consumer stops before Redis is back.
    await consumer.close();
    state.isDown = false;
    await until(() => redis.ping());
    await sendonce.close();
    await using next = await createClient({ kafka, redis, logger });
    await next.consume(options);
    await next.idle({ timeoutMs: 30_000 });
    expect(handle).toHaveBeenCalledOnce();
  });

  it.each(['handle', 'concurrency', 'handleBatch'])('repeats no effect, event or call with %s', async (form) => {
    const { redis, state, cut } = await behindProxy();
    const { sendonce, kafka, group } = await backlog(4, redis);
    const effects: string[] = [];
    const events: string[] = [];
    const cutOnce = vi.fn().mockImplementationOnce(cut);
    const options = {
      ...group,
      dedup: { storeTimeoutMs: 1_000, leaseMs: 2_000 },
      hooks: {
        onEvent({ type }: { readonly type: string }) {
          events.push(type);
          if (type === 'message-failed') state.isDown = false;
        },
      },
    };
    if (form === 'handleBatch') {
      await sendonce.consume({
        ...options,
        async handleBatch(messages, { publish }) {
          for (const message of messages) {
            effects.push(String(message.key));
            await publish({ topic: 'receipts', value: String(message.key) }, { message });
          }
          cutOnce();
        },
      });
    } else {
      await sendonce.consume({
        ...options,
        concurrency: form === 'concurrency' ? 4 : 1,
        async handle({ key }, { publish, call }) {
          await call('mail', async () => void effects.push(String(key)));
          await publish({ topic: 'receipts', value: String(key) });
          cutOnce();
        },
      });
    }
    await sendonce.idle({ timeoutMs: 30_000 });
    expect(events).toContain('message-failed');
    expect(events).not.toContain('message-duplicate');
    expect(effects.toSorted()).toEqual(idsTo(4));
    expect(kafka.records('receipts')).toHaveLength(4);
  });
});
