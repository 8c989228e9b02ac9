import {
  type ConsumerOptions,
  retryThenDeadLetter,
  retryTopicsThenDeadLetter,
  UnprocessableError,
} from '@sendonce/consumer';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { TelemetryOptions } from '../options.ts';
import { fail, type GroupFixture, inGroup } from '../testkit/consumer-causes.testkit.ts';
import { hasFailed, observed } from '../testkit/observed.testkit.ts';
import { failureInHeaders } from './previous-failure.ts';

/** Consumes 200 payments without trace headers within one instant, in which only the first ten get a span. Returns the attributes of the others. */
async function busy(optionsOf: (fixture: GroupFixture) => Partial<ConsumerOptions>, more: TelemetryOptions = {}) {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const { telemetry, spans } = observed({ rootSpansPerSecond: 2, ...more });
  await inGroup(telemetry, async (fixture) => {
    await fixture.producer.sendBatch(
      Array.from({ length: 200 }, (_, index) => ({ topic: 'payments', partition: 0, key: `${index}`, value: '1' })),
    );
    await fixture.consume(optionsOf(fixture));
    await fixture.wait(120_000);
  });
  const processed = spans.ended.filter(({ name }) => name.startsWith('process '));
  return processed
    .map(({ attributes }) => attributes)
    .filter((each) => each['sendonce.retried'] || Number(each['kafka.offset']) >= 10);
}

const handle: ConsumerOptions['handle'] = ({ key }, { attempt }) =>
  attempt === 1 && /^\d+00$|50$/.test(`${key}`) && fail();
const retry = { 'sendonce.attempt': 2, 'sendonce.retried': true, 'sendonce.previous_error.type': 'RangeError' };
const throughTopic = ({ producer }: GroupFixture): Partial<ConsumerOptions> => ({
  handle,
  onFailure: retryTopicsThenDeadLetter({ producer, topic: 'failed', delays: [{ topic: 'retry', afterMs: 1_000 }] }),
});
const forms: [string, (fixture: GroupFixture) => Partial<ConsumerOptions>][] = [
  ['one event at a time', () => ({ handle })],
  ['concurrency: 4', () => ({ handle, concurrency: 4 })],
  ['holdKeys: true', () => ({ handle, holdKeys: true })],
  ['a retry topic', throughTopic],
];

describe('on a busy topic where rootSpansPerSecond leaves most events untraced', () => {
  test.each(forms)(
    'an event’s retry gets a span that shows the error type of the untraced first attempt (consumer set-up: %s)',
    async (_, optionsOf) => {
      const spans = await busy(optionsOf);
      expect(spans).toMatchObject([retry, retry, retry]);
      expect(JSON.stringify(spans)).not.toContain('no such account');
    },
  );

  test.each(forms)(
    'with recordExceptions: true, a retry’s span shows the error message of the untraced first attempt (consumer set-up: %s)',
    async (_, optionsOf) => {
      const spans = await busy(optionsOf, { recordExceptions: true });
      expect(spans).toMatchObject(Array(3).fill({ 'sendonce.previous_error.message': 'no such account' }));
    },
  );

  test('when recordExceptions is a function, the telemetry does not copy the error message from a retry-topic record’s headers to the retry’s span', async () => {
    const spans = await busy(throughTopic, { recordExceptions: () => 'Hidden' });
    expect(spans).toMatchObject([retry, retry, retry]);
    expect(JSON.stringify(spans)).not.toContain('no such account');
  });

  test('when a few events fail in a batch handler, the retry of each failed event gets a span', async () => {
    const spans = await busy(() => ({
      handleBatch: (messages, context) => void messages.map((message) => handle(message, context)),
    }));
    const retries = spans.filter((each) => each['sendonce.attempt'] === 2);
    expect(retries).toMatchObject([50, 100, 150].map((offset) => ({ ...retry, 'kafka.offset': offset })));
  });

  test('when nearly every event fails once, only a limited number of the retries are traced', async () => {
    const spans = await busy(() => ({ handle: ({ offset }, { attempt }) => offset >= 10n && attempt === 1 && fail() }));
    expect(spans).toHaveLength(20);
  });

  test('with rootSpansPerSecond: 0, not even a retry starts a trace', async () => {
    expect(await busy(() => ({ handle }), { rootSpansPerSecond: 0 })).toEqual([]);
  });
});

describe('on a busy topic without trace headers, where some events are unprocessable', () => {
  const refuse = (key: unknown, keys = /^(50|100|150)$/): void => {
    if (keys.test(`${key}`)) throw new UnprocessableError('The total is negative.', { code: 'BAD_TOTAL' });
  };

  const decode = (value: Buffer | null): Buffer | null => {
    refuse(value);
    return value;
  };

  /** Consumes 200 payments within one instant. Returns the failed spans of single events, and the headers of the dead letters. */
  async function deadLettered(options: Partial<ConsumerOptions>, headers = {}, more: TelemetryOptions = {}) {
    const now = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => now.mockRestore());
    const { telemetry, spans } = observed({ rootSpansPerSecond: 2, ...more });
    const letters: Record<string, unknown>[] = [];
    await inGroup(telemetry, async ({ cluster, producer, produce, consume, wait }) => {
      const payment = (key: string) => ({ topic: 'payments', partition: 0, key, value: key, headers });
      await producer.sendBatch(Array.from({ length: 200 }, (_, index) => payment(`${index}`)));
      const traced = await produce({ hooks: telemetry.producerHooks });
      await consume({ ...options, onFailure: retryThenDeadLetter({ producer: traced, topic: 'failed' }) });
      await wait(120_000);
      letters.push(...cluster.records('failed').map((record) => record.headers));
    });
    expect(telemetry.openSpans).toBe(0);
    return { failed: spans.named('process payments').filter(hasFailed), letters };
  }

  test.each<[string, Partial<ConsumerOptions>]>([
    ['one event at a time', { handle: ({ key }) => refuse(key) }],
    ['concurrency: 4', { handle: ({ key }) => refuse(key), concurrency: 4 }],
    ['holdKeys: true', { handle: ({ key }) => refuse(key), holdKeys: true }],
    ['decode', { decode, handle() {} }],
  ])('each gets a failed span, whose trace its dead letter continues (consumer set-up: %s)', async (_, options) => {
    const { failed, letters } = await deadLettered(options, { baggage: 'tenant=acme' }, { recordExceptions: true });
    const first = { 'error.type': 'BAD_TOTAL', 'sendonce.attempt': 1, 'messaging.consumer.group.name': 'ledger' };
    expect(failed.map(({ attributes }) => attributes)).toMatchObject(
      [50, 100, 150].map((offset) => ({ ...first, 'kafka.offset': offset })),
    );
    for (const span of failed) {
      expect(span.attributes).not.toHaveProperty(['sendonce.retried']);
      expect(span.status.message).toBe('The total is negative.');
    }
    expect(letters.map(({ traceparent, baggage }) => [`${traceparent}`.split('-')[1], `${baggage}`])).toEqual(
      failed.map((span) => [span.spanContext().traceId, 'tenant=acme']),
    );
  });

  test('the span covers the time that the handler took', async () => {
    let nowMs = 1_000_000;
    const handle: ConsumerOptions['handle'] = ({ key }) => {
      nowMs += 2_000;
      refuse(key, /^50$/);
    };
    const { failed } = await deadLettered({ handle }, {}, { clock: () => nowMs });
    expect(failed.map(({ duration }) => duration)).toEqual([[2, 0]]);
  });

  test('when nearly every event is unprocessable, only a limited number get a span', async () => {
    const { failed, letters } = await deadLettered({ handle: ({ key }) => refuse(key, /../) });
    expect([failed.length, letters.length]).toEqual([20, 190]);
  });

  test('a storm of them leaves the limit for retries untouched', async () => {
    const handle: ConsumerOptions['handle'] = ({ key }, { attempt }) => {
      if (`${key}` !== '199') refuse(key, /../);
      else if (attempt <= 2) throw new Error('not yet');
    };
    const { failed } = await deadLettered({ handle });
    expect(failed.at(-1)!.attributes).toMatchObject({ 'kafka.offset': 199, 'sendonce.retried': true });
  });

  test.each<[string, object, TelemetryOptions]>([
    ['in a trace that is not sampled', { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-00` }, {}],
    ['with rootSpansPerSecond: 0', {}, { rootSpansPerSecond: 0 }],
    ['if keyAttribute throws', {}, { keyAttribute: fail }],
  ])('%s, they are dead-lettered without a span', async (_, headers, more) => {
    const { failed, letters } = await deadLettered({ handle: ({ key }) => refuse(key) }, headers, more);
    expect([failed.length, letters.length]).toEqual([0, 3]);
  });
});

test('when events have no trace headers, the event after a retried one starts its own trace and is not marked sendonce.retried', async () => {
  const { telemetry, spans } = observed();
  await inGroup(telemetry, async ({ producer, consume, wait }) => {
    await producer.sendBatch(['50', '51'].map((key) => ({ topic: 'payments', partition: 0, key, value: '1' })));
    await consume({ handle });
    await wait(10_000);
  });
  const [, retried, next] = spans.named('process payments');
  expect(retried!.attributes).toMatchObject(retry);
  expect(next!.parentSpanContext).toBeUndefined();
  expect(next!.attributes).not.toHaveProperty(['sendonce.retried']);
});

describe('failureInHeaders, which reads why an event was sent to a retry topic,', () => {
  const message = { topic: 'retry', sourceTopic: 'payments', partition: 0, offset: 0n, key: null, value: null };

  test.each([
    [{ 'delayed-error': 'error: duplicate key', 'delayed-error-code': '23505' }, '23505', 'duplicate key'],
    [{ 'delayed-error': 'Ann: no funds', 'delayed-error-code': 'user 7' }, '_OTHER', 'Ann: no funds'],
    [{ 'delayed-error': 'RangeError', 'delayed-error-code': null }, 'RangeError', 'RangeError'],
  ])('given the headers %j, returns the error type “%s”', (headers, type, text) => {
    expect(failureInHeaders({ ...message, headers }, true)).toEqual({ type, message: text });
  });

  test('returns null when the record has no delayed-error headers, or is not in a retry topic', () => {
    expect(failureInHeaders({ ...message, headers: {} }, true)).toBeNull();
    expect(failureInHeaders({ ...message, topic: 'payments', headers: { 'delayed-error': 'Error' } }, true)).toBeNull();
  });
});
