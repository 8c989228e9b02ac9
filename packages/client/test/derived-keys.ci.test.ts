import { replayDeadLetters } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../src/index.ts';
import {
  asText,
  everyStore,
  invoice,
  placed,
  useBilling,
  withoutStore,
  withoutTransaction,
} from './billing.testkit.ts';

const setUp = useBilling();
const retryTopic = { deadLetterTopic: 'billing.dlq', retryDelaysMs: [1] };
const missingField = { key: { jsonPointer: '/refundId' } };

async function replay(kafka) {
  await using producer = await createProducer({ transport: kafka.transport(), transactionalId: 'replay' });
  await replayDeadLetters({ transport: kafka.transport(), producer, topic: 'billing.dlq' });
}

// These vectors were computed from the description in stored-formats.md, without sendonce's code. They must never change.
describe('O4 the derived keys', () => {
  const callKey = 'c1fc4b68-9c06-8a72-85b6-60fc0153952f';
  const inTransaction = ['58d043bc-4390-8a47-8de4-d646023aecc2', 'd58fef69-e71b-8a6b-8dd0-0fa88d06ed87'];
  const byContent = ['309075c4-0f5c-8c19-8676-5b7095c7d903', '6c3a8d78-76c9-82e5-81b1-52d6e795715a'];
  const storeless = ['2468bf0c-1c07-882c-87d5-9a0ba76e01a1', 'a2a29ddb-896a-8715-825d-7ef3dbb07550'];
  const traceHeaders =
    `traceparent tracestate baggage b3 X-B3-TraceId uber-trace-id uberctx-a ot-tracer-spanid ot-baggage-a
    X-Amzn-Trace-Id x-cloud-trace-context x-datadog-trace-id sentry-trace newrelic elastic-apm-traceparent
    elasticapmtraceparent dd-pathway-ctx-base64 sw8 sw8-correlation X_INSTANA_T x-instana-s`.split(/\s+/);

  async function derive(store, names, consumer = {}) {
    const { deliver, keys, kafka } = await setUp(store);
    const headers = { tenant: 'north', ...Object.fromEntries(names.map((name) => [name, 'trace'])) };
    const event = { topic: 'invoices', key: 'order-1', value: 'invoice', headers };
    const charges = [];
    await deliver(placed, {
      ...consumer,
      async handle(_, { call, publish }) {
        await call('charge', ({ idempotencyKey }) => charges.push(idempotencyKey));
        await publish([event, event]);
      },
    });
    expect(kafka.records('invoices')[0].headers).toMatchObject(headers);
    return [...charges, ...keys()];
  }

  it('have a cause that matches its vector', async () => {
    const { deliver, kafka } = await setUp('Postgres');
    await deliver(placed, { handle: (_, { publish }) => publish(invoice('invoice')) });
    expect(asText(Object.entries(kafka.records('invoices')[0].headers))['sw8-sendonce-cause']).toBe('58d043bc1o9PGY3o');
  });

  describe.each(everyStore)('with %s', (store) => {
    const expected = [
      callKey,
      ...(store === 'Postgres' ? inTransaction : store.includes('Redis') ? byContent : storeless),
    ];

    it('match the vectors, whatever the trace headers', async () => {
      expect(await derive(store, traceHeaders)).toEqual(expected);
    });

    it('are the same for an event without the field of dedup.key', async () => {
      const orders = defineTopic('orders', {
        events: { placed: z.object({ id: z.number() }) },
        type: false,
        dedup: missingField,
      });
      expect(await derive(store, [], { topics: [orders], onMissingKey: 'use-position' })).toEqual(expected);
    });
  });
});

describe.each(withoutStore)('a handler with %s', (store) => {
  it.each([
    [undefined, 1],
    [{ message: null }, 4],
  ])('that publishes with %o gives two copies and their retries %i effects', async (options, count) => {
    const { deliver, effects } = await setUp(store);
    await deliver([placed, placed], {
      async handle(_, { publish, attempt }) {
        await publish(invoice('a'), options);
        if (attempt === 1) throw new Error('down');
      },
    });
    expect(await effects()).toHaveLength(count);
  });

  it('keeps apart the events of two values under one key, and of equal records without a key', async () => {
    const { sendonce, deliver, effects } = await setUp(store);
    await sendonce.producer.sendBatch([1, 2].map(() => ({ topic: 'orders', value: null })));
    await deliver([placed, { ...placed, value: { id: 2 } }], {
      ...retryTopic,
      async handle({ topic }) {
        await sendonce.publish(invoice('a'));
        if (topic === 'orders') throw new Error('down');
      },
    });
    expect(await effects()).toHaveLength(4);
  });

  it.each([
    [true, 2],
    [false, 3],
  ])('for batches that names its messages (%s) gives two copies and another event %i effects', async (names, count) => {
    const { deliver, effects, warnings } = await setUp(store);
    await deliver([placed, placed, { ...placed, idempotencyKey: 'placed-2' }], {
      handleBatch: (messages, { publish }) =>
        publish(
          messages.map(() => invoice('a')),
          { message: names ? messages : null },
        ),
    });
    expect([(await effects()).length, warnings()]).toEqual([count, []]);
  });
});

it.each(withoutTransaction)(
  'with %s, passing on the headers has one effect after a retry topic and a replay',
  async (store) => {
    const { kafka, deliver, effects } = await setUp(store);
    let runs = 0;
    await deliver(placed, {
      ...retryTopic,
      async handle({ headers }, { publish }) {
        await publish({ ...invoice('a'), headers: [...headers, ['traceparent', `span-${++runs}`]] });
        if (runs < 3) throw new Error('down');
      },
    });
    await replay(kafka);
    expect([await effects(), runs]).toEqual([['a'], 3]);
  },
);

it.each(['an outbox and Redis', 'an outbox and dedup: false'])(
  'with %s, a transaction’s rerun changes no key',
  async (store) => {
    const { sendonce, kafka, deliver, effects } = await setUp(store);
    let runs = 0;
    await deliver(placed, {
      async handle(_, { attempt }) {
        await sendonce.publish(invoice('a'));
        await sendonce.transaction(async ({ client, publish }) => {
          await publish([invoice('a'), invoice('a')]);
          if (++runs === 1) await client.query('DO $$ BEGIN RAISE serialization_failure; END $$');
        });
        await sendonce.publish(invoice('a'));
        if (attempt === 1) throw new Error('down');
      },
    });
    expect([(await effects()).length, kafka.records('invoices').length, runs]).toEqual([4, 8, 3]);
  },
);

describe('two copies of an event without the field of dedup.key, the first of which fails after its charge,', () => {
  async function charge(store, consumer) {
    const countUnsettledCall = vi.fn();
    const telemetry = { producerHooks: {}, consumerHooks: {}, dedupHooks: {}, outboxHooks: {}, countUnsettledCall };
    const { sendonce, kafka, deliver, logs } = await setUp(store, { telemetry });
    const charges = new Set();
    await deliver(placed, {
      ...consumer,
      deadLetterTopic: 'billing.dlq',
      attempts: 1,
      dedup: { ...missingField, onMissingKey: 'use-position' },
      async handle({ offset }, { call }) {
        await call('charge', ({ idempotencyKey }) => charges.add(idempotencyKey).size);
        if (offset === 0n) throw new Error('down');
      },
    });
    await sendonce.publish(placed);
    await sendonce.idle();
    await replay(kafka);
    await sendonce.idle();
    const reports = logs.filter(({ code }) => code === 'SENDONCE_CALL_UNSETTLED').map(({ message }) => message);
    return { charges: [...charges], reports, counted: countUnsettledCall.mock.calls };
  }

  it.each([
    ['Postgres', {}],
    ['Postgres', { concurrency: 4 }],
    ['Postgres', { messagesPerTransaction: 10 }],
    ['Redis', {}],
  ])('are charged once on %s with %o', async (store, consumer) => {
    expect(await charge(store, consumer)).toEqual({ charges: [expect.any(String)], reports: [], counted: [] });
  });
});

it.each(everyStore)('with %s, a batch handler’s event needs a message or an idempotency key', async (store) => {
  const { deliver, effects } = await setUp(store);
  const refusals = [];
  await deliver(placed, {
    async handleBatch([message], { publish }) {
      for (const options of [{}, { message: { ...message, offset: 9n } }])
        await publish(invoice('unnamed'), options).catch(({ message }) => refusals.push(message));
      await publish(invoice('named'), { message });
      await publish(invoice('summary'), { message: null });
      await publish({ ...invoice('own'), idempotencyKey: 'own' });
    },
  });
  expect(refusals).toEqual(Array(2).fill(expect.stringContaining('Pass { message }')));
  expect(await effects()).toEqual(['named', 'own', 'summary']);
});

describe('a delayed event under the idempotency key that is being handled', () => {
  const again = { ...placed, delayMs: 3_600_000 };

  async function outcomes(store, events, consumer = {}, given = placed) {
    const { sendonce, deliver } = await setUp(store);
    const seen = [];
    const { isBatch, ...options } = consumer;
    const handle = async (_, { publish }) => {
      for (const event of events)
        seen.push(
          await publish(event).then(
            () => 'scheduled',
            ({ message }) => (/own idempotency key/.test(message) ? 'refused' : message),
          ),
        );
    };
    await deliver(given, { ...options, [isBatch ? 'handleBatch' : 'handle']: handle });
    expect((await sendonce.outbox.stats()).delayed).toBe(seen.filter((each) => each === 'scheduled').length);
    return seen;
  }

  describe.each(['Postgres', 'an outbox and Redis'])('with %s', (store) => {
    it.each([false, true])('is refused, unless it is for another topic (batch: %s)', async (isBatch) => {
      const events = [again, { ...again, topic: 'invoices' }, { ...again, idempotencyKey: 'placed-2' }];
      expect(await outcomes(store, events, { isBatch })).toEqual(['refused', 'scheduled', 'scheduled']);
    });
  });

  it('is refused if the key is long, or if topics share their keys', async () => {
    const idempotencyKey = 'k'.repeat(300);
    const event = { ...again, topic: 'invoices', idempotencyKey };
    const seen = await outcomes('Postgres', [event], { dedup: { scope: 'namespace' } }, { ...placed, idempotencyKey });
    expect(seen).toEqual(['refused']);
  });

  it.each([
    ['an outbox and dedup: false', {}],
    ['Postgres', { dedup: { key: { jsonPointer: '/id' } } }],
  ])('is scheduled with %s and %o, which would not skip it', async (store, consumer) => {
    const events = [again, { ...again, idempotencyKey: '1' }].map((event) => ({ ...event, value: { id: 2 } }));
    expect(await outcomes(store, events, consumer)).toEqual(['scheduled', 'scheduled']);
  });
});
