import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import { createClient } from '@sendonce/client';
import { type ConsumerOptions, type Redactor, retryThenDeadLetter } from '@sendonce/consumer';
import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { describe, expect, test } from 'vitest';
import type { TelemetryOptions } from '../options.ts';
import { createTelemetry } from '../telemetry.ts';
import { type GroupFixture, inGroup } from '../testkit/consumer-causes.testkit.ts';
import { hasFailed, observed } from '../testkit/observed.testkit.ts';

const fail = (): never => {
  throw new RangeError('No account of ann@example.com with token=hunter2');
};
const redact: Redactor = (text) => text.replaceAll('ann@example.com', '[address]');
const shown = 'No account of [address] with token=***';
const messageOf = ({ events }: ReadableSpan): unknown => events[0]?.attributes?.['exception.message'];
const textOf = (spans: ReadableSpan[]): string =>
  JSON.stringify(spans.map(({ attributes, events, status }) => [attributes, events, status]));

/** Consumes `count` payments, with two attempts for each. `redactOf` supplies the failure policy's redact function. */
async function consumed(
  telemetryOptions: TelemetryOptions,
  redactOf: (fixture: GroupFixture) => Redactor,
  options: Partial<ConsumerOptions> = { handle: fail },
  count = 1,
) {
  const all = observed(telemetryOptions);
  await inGroup(all.telemetry, async (fixture) => {
    const { producer, consume, wait } = fixture;
    await producer.sendBatch(Array.from({ length: count }, () => ({ topic: 'payments', partition: 0, value: '1' })));
    const onFailure = retryThenDeadLetter({ producer, topic: 'failed', attempts: 2, redact: redactOf(fixture) });
    const consumer = await consume({ onFailure, ...options });
    await wait(10_000);
    await consumer.close().catch(() => {});
  });
  expect(all.telemetry.openSpans).toBe(0);
  return all.spans;
}

describe('the recordExceptions option', () => {
  test('by default, spans contain no error messages', async () => {
    const { ended } = await consumed({}, () => redact);
    expect(ended.map(({ status, events }) => [status.message, events])).toEqual(Array(2).fill(['RangeError', []]));
    expect(textOf(ended)).not.toContain('account');
  });

  test('createTelemetry rejects a value that is neither a boolean nor a function', () => {
    expect(() => createTelemetry({ recordExceptions: 'yes' as never })).toThrow(/recordExceptions/);
  });

  test('when the consumer’s redact function is asynchronous, the span gets the redacted exception with the timestamp of the failure', async () => {
    const { ended } = await consumed({ recordExceptions: true }, ({ wait }) => async (text, error) => {
      await wait(100);
      return redact(text, error);
    });
    const [first, second] = ended;
    expect(first!.status.message).toBe(shown);
    expect(first!.events).toMatchObject([
      {
        name: 'exception',
        time: first!.endTime,
        attributes: {
          'exception.type': 'RangeError',
          'exception.message': shown,
          'exception.stacktrace': expect.stringMatching(/^RangeError: No account.*\n {4}at .*exceptions\.test\.ts/),
        },
      },
    ]);
    expect(second!.attributes['sendonce.previous_error.message']).toBe(shown);
    expect(textOf(ended)).not.toMatch(/ann@|hunter2/);
  });

  test('when the consumer’s redact function throws, the span’s status message says “redact threw” instead of the handler’s error text', async () => {
    const { ended } = await consumed({ recordExceptions: true }, () => fail);
    expect(ended.map(({ status }) => status.message)).toEqual(Array(2).fill('The reason is withheld: redact threw.'));
    expect(textOf(ended)).not.toContain('account');
  });

  test('when the consumer’s redact function never resolves, closing the consumer ends the failed attempt’s span without the error’s text', async () => {
    const { ended } = await consumed({ recordExceptions: true }, () => () => new Promise(() => {}));
    expect(ended.map(({ status, events }) => [status.message, events])).toEqual([['RangeError', []]]);
  });

  test('a function given as recordExceptions redacts the error’s text further, after the consumer’s own redact function', async () => {
    const { ended } = await consumed({ recordExceptions: (text) => text.replace('[address]', 'X') }, () => redact);
    expect(messageOf(ended[0]!)).toBe('No account of X with token=***');
  });

  test('a batch handler’s error appears on the batch’s span and the failing event’s spans, but not on the spans of the other events', async () => {
    const handleBatch: ConsumerOptions['handleBatch'] = (all) => all.some(({ offset }) => offset === 1n) && fail();
    const spans = await consumed({ recordExceptions: true }, () => redact, { handleBatch }, 2);
    expect(messageOf(spans.one('process_batch payments'))).toBe(shown);
    const withText = spans.named('process payments').filter((span) => textOf([span]).includes('account'));
    expect(withText.map(({ attributes }) => attributes['kafka.offset'])).toEqual([1, 1]);
  });

  test('even with recordExceptions: true, the telemetry records no exception for a consumer that passes no redact function to the onConsumerStarted hook', () => {
    const { telemetry, spans } = observed({ recordExceptions: true });
    const health = () => ({ state: 'running', canHandle: true, partitions: [] });
    const message = { topic: 'payments', partition: 0, offset: 0n, key: null, value: null, headers: [] };
    telemetry.consumerHooks
      .onConsumerStarted({ groupId: 'ledger', health })
      .onAttempt({ messages: [message], isBatch: false, attempt: 1 })!
      .onEnded({ error: new Error('No account') });
    expect(spans.one('process payments').events).toEqual([]);
  });

  test('the redact option of consume() applies to the exceptions on the spans of both handlers and calls', async () => {
    const { telemetry, spans } = observed({ recordExceptions: true });
    const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {} } });
    await using sendonce = await createClient({ kafka, telemetry, logger() {} });
    await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      redact,
      handle: (_, { call, attempt }) => call('charge', () => (attempt === 1 ? fail() : null)),
    });
    await sendonce.publish({ topic: 'orders', value: 'order-1' });
    await sendonce.idle();
    expect(spans.ended.filter(hasFailed).map((span) => [span.name, messageOf(span)])).toEqual([
      ['call charge', shown],
      ['process orders', shown],
    ]);
    expect(textOf(spans.ended)).not.toMatch(/ann@|hunter2/);
  });

  test('a function given as recordExceptions redacts the errors of a deduplicator that is used without a consumer', async () => {
    const { telemetry, spans } = observed({ recordExceptions: redact });
    const dedup = createDeduplicator({ store: memoryStore(), namespace: 'ledger', hooks: telemetry.dedupHooks });
    await dedup.process({ topic: 'payments', value: '1', headers: { 'idempotency-key': '1' } }, fail);
    await expect.poll(() => spans.ended.map(messageOf)).toEqual([shown]);
  });

  test('closing the producer ends a failed send’s span, even if the recordExceptions function has not resolved yet', async () => {
    const { telemetry, spans } = observed({ recordExceptions: () => new Promise(() => {}) });
    await inGroup(telemetry, async ({ produce }) => {
      const producer = await produce({ hooks: telemetry.producerHooks });
      await producer.send({ topic: 'missing', value: '1' }).catch(() => {});
      await producer.close();
      expect(spans.one('send missing').attributes).toHaveProperty(['error.type']);
    });
  });

  test('with recordExceptions: true, a failed send’s span has the error’s message by the time that send() rejects', async () => {
    const { telemetry, spans } = observed({ recordExceptions: true });
    await inGroup(telemetry, async ({ produce }) => {
      const producer = await produce({ hooks: telemetry.producerHooks });
      const error = await producer.send({ topic: 'missing', value: '1' }).catch((thrown: Error) => thrown);
      expect(messageOf(spans.one('send missing'))).toBe((error as Error).message);
    });
  });
});
