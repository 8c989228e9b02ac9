import { randomUUID } from 'node:crypto';
import { type Call, createClient, NotYetError, UnprocessableError } from '@sendonce/client';
import { startRedis } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { hasFailed, observed } from '../src/testkit/observed.testkit.ts';

const server = await startRedis({ own: true });
afterAll(() => server.close());

type Context = { call: Call; attempt: number; earlierCalls(): unknown };

const notYet = (delayMs = 1) => new NotYetError('The bank is closed.', { delayMs });
const failure = (fields: object) => () => Promise.reject(Object.assign(new Error('failed'), fields));

async function serve(options: object, events = 1) {
  const { telemetry, spans, collect } = observed({ recordExceptions: true });
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: { partitions: 1 }, failed: {} } });
  const redis = new Redis(server.url, { keyPrefix: randomUUID() });
  const sendonce = await createClient({ kafka, redis, telemetry, logger() {} });
  onTestFinished(() => sendonce.close().then(() => redis.disconnect()));
  await sendonce.publish(Array.from({ length: events }, (_, key) => ({ topic: 'orders', key: `${key}`, value: '1' })));
  const common = { groupId: 'payouts', topics: ['orders'], from: 'earliest', deadLetterTopic: 'failed' };
  await sendonce.consume({ ...common, ...options } as never);
  const attributesOf = async (name: string, count: number) => {
    await vi.waitFor(() => expect(spans.named(name)).toHaveLength(count), 10_000);
    return spans.named(name).map(({ attributes }) => attributes);
  };
  return { sendonce, telemetry, spans, collect, attributesOf };
}

test.each([
  ['a handler', 'handle', () => Promise.reject(notYet())],
  ['a call', 'handle', (_: unknown, { call }: Context) => call('pay', () => Promise.reject(notYet()))],
  ['a batch', 'handleBatch', () => Promise.reject(notYet())],
])('a NotYetError from %s is a wait, and no failure, in every span and metric', async (_, option, first) => {
  const { spans, collect, attributesOf } = await serve({ [option]: vi.fn().mockImplementationOnce(first) });
  const [waited, handled] = await attributesOf('process orders', 2);
  expect(waited).toMatchObject({
    'sendonce.waiting': true,
    'sendonce.waits_until': expect.stringMatching(/^\d{4}-.*Z$/),
    'sendonce.dedup.outcome': 'waiting',
  });
  expect(handled).not.toHaveProperty(['sendonce.retried']);
  expect(spans.ended.filter((span) => hasFailed(span) || span.events.length > 0)).toEqual([]);
  const metrics = await collect();
  expect(metrics.sum('sendonce.consumer.waits', { 'messaging.consumer.group.name': 'payouts' })).toBe(1);
  const labels = metrics.names.flatMap((name) => metrics.points(name).map(({ attributes }) => attributes));
  expect(labels.filter((each) => 'error.type' in each || 'sendonce.dedup.failure' in each)).toEqual([]);
  expect(metrics.names).not.toContain('sendonce.consumer.dedup.partition.blocks');
});

test('an UnprocessableError is a failure, even if a NotYetError has caused it', async () => {
  const handle = () => Promise.reject(new UnprocessableError('Too late.', { code: 'LATE', cause: notYet() }));
  const { attributesOf } = await serve({ handle });
  expect(await attributesOf('process orders', 1)).toMatchObject([{ 'error.type': 'LATE' }]);
});

test('a rate limit shows on the call’s span and in a counter, and a postponed call has not failed', async () => {
  const rateLimit = { provider: 'bank', perSecond: 1 / 60 };
  const handle = (_: unknown, { call }: Context) =>
    call('pay', failure({ status: 429, retryAfterMs: 7_000 }), { rateLimit }).catch(() => {});
  const { spans, collect, attributesOf } = await serve({ handle }, 2);
  expect(await attributesOf('call pay', 2)).toMatchObject([
    {
      'sendonce.call.provider': 'bank',
      'sendonce.rate_limit.outcome': 'throttled',
      'sendonce.rate_limit.wait_ms': expect.any(Number),
      'sendonce.rate_limit.pause_ms': 7_000,
    },
    { 'sendonce.rate_limit.outcome': 'postponed', 'sendonce.waiting': true },
  ]);
  expect(spans.named('call pay').map(hasFailed)).toEqual([true, false]);
  const points = (await collect()).points('sendonce.calls.rate_limited');
  expect(points.map(({ attributes, value }) => [attributes['sendonce.rate_limit.outcome'], value])).toEqual([
    ['admitted', 1],
    ['throttled', 1],
    ['postponed', 1],
  ]);
});

test('providers beyond the first fifty share one series', async () => {
  const { telemetry, collect } = observed();
  for (let tenant = 0; tenant < 500; tenant++)
    telemetry.noteRateLimit!({ groupId: 'payouts', provider: `bank ${tenant}`, outcome: 'admitted', durationMs: 0 });
  const metrics = await collect();
  expect(metrics.points('sendonce.calls.rate_limited')).toHaveLength(51);
  expect(metrics.sum('sendonce.calls.rate_limited', { 'sendonce.call.provider': '_other' })).toBe(450);
});

test('a call in doubt, the run that skips it, and onGiveUp each show in the trace and in a counter', async () => {
  const { sendonce, spans, collect, attributesOf } = await serve({
    attempts: 2,
    handle: (_: unknown, { call, attempt }: Context) =>
      attempt === 1 && call('pay', failure({ code: 'ODD', hadEffect: true })),
    onGiveUp: (_: unknown, { earlierCalls }: Context) => earlierCalls(),
  });
  await sendonce.idle();
  expect(await attributesOf('call pay', 1)).toMatchObject([{ 'sendonce.call.in_doubt': true }]);
  expect(await attributesOf('process orders', 3)).toMatchObject([
    { 'error.type': 'ODD' },
    { 'error.type': 'CALL_UNSETTLED' },
    { 'sendonce.giving_up': true, 'sendonce.dedup.outcome': 'processed', 'sendonce.call.unsettled': true },
  ]);
  expect(new Set(spans.named('process orders').map((span) => span.spanContext().traceId)).size).toBe(1);
  const { sum } = await collect();
  const refused = { 'error.type': 'CALL_UNSETTLED' };
  expect([
    sum('sendonce.calls.in_doubt'),
    sum('messaging.client.consumed.messages', refused),
    sum('sendonce.consumer.given_up', refused),
    sum('sendonce.calls.unsettled'),
    sum('sendonce.consumer.dead_letters'),
  ]).toEqual([1, 1, 1, 1, 0]);
});
