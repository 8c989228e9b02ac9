import { trace } from '@opentelemetry/api';
import { type ConsumerOptions, combineConsumerHooks } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import type { LogEntry } from '@sendonce/foundation';
import { describe, expect, test } from 'vitest';
import { fail, type GroupFixture, inGroup } from '../testkit/consumer-causes.testkit.ts';
import { observed } from '../testkit/observed.testkit.ts';

/**
 * Consumes three payments, each in its own trace. Returns every log line with the attempt whose span was active, as `offset/attempt`. That
 * span is what the instrumentations of pino and winston read.
 */
async function linesOf(optionsOf: (fixture: GroupFixture) => Partial<ConsumerOptions>, forMs = 10_000) {
  const { telemetry, spans } = observed();
  const lines: [what: string, spanId: string | undefined][] = [];
  const note = (what: string): void => void lines.push([what, trace.getActiveSpan()?.spanContext().spanId]);
  await inGroup(telemetry, async (fixture) => {
    await fixture.producer.sendBatch(
      ['1', '2', '3'].map((key) => ({
        topic: 'payments',
        partition: 0,
        key,
        value: key,
        headers: { traceparent: `00-${key.repeat(32)}-${'c'.repeat(16)}-01`, 'idempotency-key': key },
      })),
    );
    await fixture.consume({
      logger: ({ code, message }: LogEntry) => note(code ?? message),
      hooks: combineConsumerHooks(telemetry.consumerHooks, { onEvent: ({ type }) => note(type), onConsumerStarted }),
      ...optionsOf(fixture),
    });
    await fixture.wait(forMs);
  });
  const attemptOf = (spanId: string): string => {
    const { attributes } = spans.ended.find((span) => span.spanContext().spanId === spanId)!;
    return `${attributes['kafka.offset']}/${attributes['sendonce.attempt']}`;
  };
  const attemptsOf = (wanted: string) =>
    lines.filter(([what]) => what === wanted).map(([, spanId]) => (spanId === undefined ? null : attemptOf(spanId)));
  return { attemptsOf, traced: new Set(lines.filter(([, spanId]) => spanId !== undefined).map(([what]) => what)) };
}

/** A second attempt observer, so that the combined hooks have two to nest. */
const onConsumerStarted = () => ({ onAttempt: () => ({}) });

const handle: ConsumerOptions['handle'] = ({ offset }, { attempt }) => (offset === 1n && attempt < 3 ? fail() : null);
const handleBatch: ConsumerOptions['handleBatch'] = (messages, context) =>
  Promise.all(messages.map(async (message) => handle(message, context)));

describe('correlating a consumer’s logs with traces', () => {
  test.each<[string, () => Partial<ConsumerOptions>]>([
    ['in order', () => ({ handle })],
    ['concurrently by record key', () => ({ handle, concurrency: 3 })],
    ['in batches', () => ({ handleBatch })],
    [
      'in deduplicated batches',
      () => ({ handleBatch, dedup: createDeduplicator({ store: memoryStore(), namespace: 'ledger' }) }),
    ],
  ])(
    'when the consumer handles events %s, the failed attempt’s span is active while a handler’s failure is logged',
    async (_, optionsOf) => {
      const { attemptsOf, traced } = await linesOf(optionsOf);
      expect(attemptsOf('SENDONCE_CONSUMER_TROUBLE')).toEqual(['1/1']);
      // A hook that ran in the span would inherit its sampling decision and baggage.
      expect(attemptsOf('message-failed')).toEqual([null, null]);
      expect([...traced].filter((what) => !/batch-repeated|^SENDONCE_/.test(what))).toEqual([]);
      expect(attemptsOf('trouble-ended')).toEqual([null]);
    },
  );

  test('with holdKeys: true, each failure is logged in the failed attempt’s span', async () => {
    const { attemptsOf } = await linesOf(() => ({ handle, holdKeys: true }));
    expect(attemptsOf('SENDONCE_CONSUMER_TROUBLE')).toEqual(['1/1', '1/2']);
    expect(attemptsOf('trouble-ended')).toEqual([null]);
  });

  test('the periodic reminder that an event is still failing is logged in the failed attempt’s span', async () => {
    const onFailure = () => ({ outcome: 'retry', afterMs: 100_000 }) as const;
    const { attemptsOf } = await linesOf(() => ({ handle, onFailure }), 90_000);
    expect(attemptsOf('SENDONCE_CONSUMER_TROUBLE')).toEqual(['1/1', '1/1']);
  });

  test('a failure to decode an event’s value is logged in the failed attempt’s span', async () => {
    const { attemptsOf } = await linesOf(() => ({ handle, decode: fail }));
    expect(attemptsOf('SENDONCE_CONSUMER_TROUBLE')).toEqual(['0/1']);
  });

  test('even when onFailure throws too, the consumer logs the event’s failure in the failed attempt’s span', async () => {
    const { attemptsOf } = await linesOf(() => ({ handle, onFailure: fail }));
    expect(attemptsOf('SENDONCE_CONSUMER_TROUBLE')).toEqual(['1/1']);
  });

  test('when onFailure skips several events, the consumer logs the first skip in that event’s span, and a summary of the rest in the last skipped event’s span', async () => {
    const { attemptsOf } = await linesOf(() => ({ handle: fail, onFailure: () => ({ outcome: 'skipped' }) }), 90_000);
    expect(attemptsOf('SENDONCE_PUT_ASIDE')).toEqual(['0/1', '2/1']);
    expect(attemptsOf('message-skipped')).toEqual([null, null, null]);
  });
});
