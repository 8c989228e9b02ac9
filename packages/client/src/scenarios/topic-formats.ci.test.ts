import { deserialize, serialize } from 'node:v8';
import { memoryStore } from '@sendonce/consumer-dedup';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const paid = z.object({ id: z.string() });
const codec = { encode: async (value) => serialize(value), decode: async (bytes) => deserialize(bytes) };
const invoicesWith = (options) => defineTopic('invoices', { events: { paid }, ...options });

async function consuming(topics, { isBatch, each, client, ...options } = {}) {
  const service = await start(client);
  const seen = [];
  const handle = async (message, context) => {
    await each?.(message, context);
    seen.push(message.value);
  };
  const consumer = await service.sendonce.consume({
    groupId: 'billing',
    topics,
    deadLetterTopic: 'billing.dlq',
    ...(client ? {} : { dedup: { store: memoryStore() } }),
    ...(isBatch ? { handleBatch: (messages, context) => messages.map((one) => handle(one, context)) } : { handle }),
    ...options,
  });
  const publish = (...events) => service.sendonce.publish(events).then(() => service.sendonce.idle());
  const codes = () => service.kafka.records('billing.dlq').map(({ headers }) => headers['parked-error-code']);
  return { ...service, consumer, seen, publish, codes };
}

describe('the option type', () => {
  const header = { header: 'kind' };
  const id = 'a';

  it.each([
    [header, paid, { id }, { id, type: 'paid' }],
    [header, paid.extend({ type: z.string().default('card') }), { id, type: 'card' }, { id, type: 'card' }],
    [header, paid.extend({ type: z.string().optional() }), { id }, { id }],
    [header, v.object({ id: v.string(), type: v.optional(v.string()) }), { id }, { id }],
    [header, v.strictObject({ id: v.string() }), { id }, { id, type: 'paid' }],
    [header, type({ id: 'string', 'type?': 'string' }), { id }, { id }],
    [header, type({ id: 'string' }), { id }, { id, type: 'paid' }],
    [{ jsonPointer: '/op' }, paid.strict(), { id, op: 'paid' }, { id, type: 'paid' }],
    [{ jsonPointer: '/op' }, paid.extend({ op: z.string() }), { id, op: 'paid' }, { id, op: 'paid', type: 'paid' }],
    [{ jsonPointer: '/meta/a~1b' }, paid, { id, meta: { 'a/b': 'paid' } }, { id, type: 'paid' }],
    [false, paid, { id }, { id }],
  ])('%j is written and read (%#)', async (source, schema, sent, received) => {
    const invoices = invoicesWith({ type: source, events: { paid: schema } });
    const { publish, seen, kafka } = await consuming(invoices);
    await publish(invoices.event('paid', { id }));
    const [{ value, headers }] = kafka.records('invoices');
    expect([JSON.parse(value), headers.kind, seen]).toEqual([sent, source === header ? 'paid' : undefined, [received]]);
  });

  const renaming = ({ type, ...rest }) => ({ ...rest, method: type ?? 'none' });
  const ownType = { id: v.string(), type: v.optional(v.picklist(['card'])) };

  it.each([
    [header, paid.extend({ type: z.enum(['card']).optional() }).transform(renaming)],
    [header, v.pipe(v.strictObject(ownType), v.transform(renaming))],
    [header, paid.extend({ type: z.string().optional() }).transform(async (fields) => renaming(fields))],
    [{ jsonPointer: '/op' }, paid.extend({ type: z.string().optional() }).transform(renaming)],
  ])("%j reaches the handler and key if the schema renames the payload's own type (%#)", async (source, schema) => {
    const invoices = invoicesWith({ type: source, events: { paid: schema }, key: (event) => event.type });
    const { publish, seen } = await consuming(invoices);
    await publish(invoices.event('paid', { id }), invoices.event('paid', { id, type: 'card' }));
    expect(seen).toEqual(['none', 'card'].map((method) => ({ id, method, type: 'paid' })));
  });

  it('is part of the payload, is required, and is checked before the codec runs', async () => {
    const invoices = invoicesWith({ type: header, codec, events: { paid, refunded: paid } });
    const { publish, seen, codes } = await consuming(invoices, { unknownTypes: 'skip' });
    await publish(
      ...['paid', 'refunded'].map((kind) => invoices.event(kind, { id }, { idempotencyKey: id })),
      { topic: 'invoices', value: serialize({ id }) },
      { topic: 'invoices', value: 'unreadable', headers: { kind: 'new' } },
    );
    expect([seen, codes()]).toEqual([[{ id, type: 'paid' }], ['CONFLICT', 'INVALID_VALUE']]);
  });
});

describe('the option dedup', () => {
  const failsAtFirst = ({ topic, sourceTopic }) => (topic === sourceTopic ? Promise.reject(new Error('later')) : null);

  it.each([{}, { isBatch: true }, { messagesPerTransaction: 10 }, { retryDelaysMs: [1], each: failsAtFirst }])(
    'applies to its topic alone, and reads what the codec returned (%j)',
    async (options) => {
      const dedup = { key: { jsonPointer: '/undeclared' }, tenant: { header: 'shop' }, fingerprint: false };
      const invoices = invoicesWith({ codec, type: false, dedup, tombstones: 'skip' });
      const { publish, seen, codes } = await consuming([invoices, 'orders'], {
        client: { postgres },
        decode: paid,
        ...options,
      });
      const invoice = (id, shop) => ({
        topic: 'invoices',
        value: serialize({ id, undeclared: 1n }),
        headers: { shop },
      });
      const order = { topic: 'orders', key: 'k', value: { id: 'order' }, idempotencyKey: 'k' };
      await publish(
        invoice('a', 'x'),
        order,
        { topic: 'invoices', value: null },
        invoice('b', 'x'),
        order,
        invoice('c', 'y'),
      );
      expect([seen.map(({ id }) => id).sort(), codes()]).toEqual([['a', 'c', 'order'], []]);
    },
  );

  it('matches the keys and fingerprints that were stored with decode and the options of consume', async () => {
    const [store, key] = [memoryStore(), { jsonPointer: '/id' }];
    const before = await consuming('invoices', { decode: codec.decode, dedup: { store, key } });
    await before.publish({ topic: 'invoices', value: serialize({ id: 'a', extra: 1 }) });
    const after = await consuming('invoices', {
      decode: invoicesWith({ codec, type: false, dedup: { key } }),
      dedup: { store },
    });
    await after.publish({ topic: 'invoices', value: serialize({ extra: 1, id: 'a' }) });
    expect([before.seen.length, after.seen, after.codes()]).toEqual([1, [], []]);
  });

  it.each([{}, { postgres }])('writes its header, also in place of a copied one (%#)', async (client) => {
    const invoices = invoicesWith({ type: { header: 'kind' }, dedup: { key: { header: 'event-id' } } });
    const each = ({ headers }, { publish }) =>
      publish(
        [{ headers }, { idempotencyKey: 'given' }, { headers: { 'event-id': 'chosen' } }].map((options) =>
          invoices.event('paid', { id: 'a' }, options),
        ),
      );
    const { publish, kafka } = await consuming('orders', { client, each });
    await publish({ topic: 'orders', value: 'x', headers: { 'event-id': 'theirs', kind: 'placed' } });
    const sent = kafka.records('invoices').map(({ headers }) => headers);
    expect(sent).toMatchObject(
      [sent[0]['idempotency-key'], 'given', 'chosen'].map((id) => ({ 'event-id': id, kind: 'paid' })),
    );
  });

  it.each([{ type: { header: 'Other' } }, { tenant: { header: 'other' } }])(
    'writes its header, and not one of its parts that holds the %j',
    async ({ type, tenant }) => {
      const invoices = invoicesWith({ type, dedup: { key: [{ header: 'event-id' }, { header: 'other' }], tenant } });
      const { sendonce, kafka } = await start();
      await sendonce.publish(invoices.event('paid', { id: 'a' }, { idempotencyKey: 'k' }));
      const { 'event-id': id, other } = kafka.records('invoices')[0].headers;
      expect([id, other]).toEqual(['k', undefined]);
    },
  );

  it('reads a key from JSON as it was sent, as it does without a codec', async () => {
    const unwrapping = { decode: (bytes) => JSON.parse(bytes).payload };
    const dedup = { key: { jsonPointer: '/payload/id' } };
    const { publish, seen } = await consuming(invoicesWith({ codec: unwrapping, type: false, dedup }));
    await publish(...Array(2).fill({ topic: 'invoices', value: { payload: { id: 'a' } } }));
    expect(seen).toEqual([{ id: 'a' }]);
  });

  it('is checked when a consumer starts', async () => {
    await expect(consuming(invoicesWith({ dedup: { key: 'id' } }))).rejects.toThrow('key: must be');
  });
});

describe('a codec', () => {
  it('gets values that JSON cannot hold, with defaults and without stripped fields', async () => {
    const schema = z.object({ at: z.date(), bytes: z.instanceof(Buffer), total: z.bigint().default(7n), user: paid });
    const invoices = invoicesWith({ codec, type: false, events: { paid: schema } });
    const { publish, seen } = await consuming('invoices', { decode: codec.decode });
    const user = Object.freeze(Object.assign(new (class User {})(), { id: 'a', password: 'x' }));
    await publish(invoices.event('paid', { at: new Date(5), bytes: Buffer.of(1), user, secret: Buffer.of(2) }));
    expect(seen).toEqual([{ at: new Date(5), bytes: Buffer.of(1), total: 7n, user: { id: 'a' } }]);
  });

  it.each([
    ['skip', [], 2],
    ['handle', [null], 2],
    [undefined, [], 3],
  ])(
    'sees no tombstone with %s, and neither an empty value nor an encoded null is one',
    async (tombstones, values, invalid) => {
      const decode = vi.fn(codec.decode);
      const { publish, seen, codes } = await consuming(invoicesWith({ codec: { decode }, tombstones }));
      await publish(...[null, '', serialize(null)].map((value) => ({ topic: 'invoices', value })));
      expect([seen, codes(), decode.mock.calls.length]).toEqual([values, Array(invalid).fill('INVALID_VALUE'), 2]);
    },
  );

  it.each([{}, { isBatch: true }, { client: { postgres } }])(
    'makes a handler wait while it cannot encode (%#)',
    async (options) => {
      const outage = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
      const encode = vi.fn(codec.encode).mockRejectedValueOnce(outage).mockRejectedValueOnce(outage);
      const event = invoicesWith({ codec: { ...codec, encode } }).event('paid', { id: 'a' });
      const each = (message, { publish }) =>
        publish(event, { message }).catch(() => Promise.reject(new Error('billing failed')));
      const { publish, kafka, codes } = await consuming('orders', { each, attempts: 1, ...options });
      await publish({ topic: 'orders', value: 'x' });
      expect([kafka.records('invoices').length, codes()]).toEqual([1, []]);
    },
  );

  it('may change its value, and the event can still be published again', async () => {
    const encode = ({ user }) => (user.id = `encrypted(${user.id})`);
    const invoices = invoicesWith({ codec: { encode }, events: { paid: z.object({ user: paid }) } });
    const event = invoices.event('paid', { user: { id: 'a' } });
    const { sendonce, kafka } = await start();
    await sendonce.publish([event, event]);
    expect(kafka.records('invoices').map(({ value }) => value)).toEqual(Array(2).fill('encrypted(a)'));
  });

  it("keeps the order of a handler's events", async () => {
    const encode = async ({ id }) => (id === 'slow' ? new Promise((resolve) => setImmediate(resolve, id)) : id);
    const invoices = invoicesWith({ codec: { encode } });
    const each = (_, { publish }) =>
      Promise.all(['slow', 'quick'].map((id) => publish(invoices.event('paid', { id }))));
    const { publish, kafka } = await consuming('orders', { each });
    await publish({ topic: 'orders', value: 'x' });
    expect(kafka.records('invoices').map(({ value }) => value)).toEqual(['slow', 'quick']);
  });

  it('cannot send a tombstone, or JSON, by mistake', async () => {
    const { sendonce } = await start();
    const eventWith = (own) => invoicesWith({ codec: own }).event('paid', { id: 'a' });
    await expect(sendonce.publish(eventWith({ encode: () => null }))).rejects.toThrow('must return text or bytes');
    expect(() => eventWith({ decode: codec.decode })).toThrow('has no encode');
  });
});

it.each([
  [{ type: 'kind' }, 'type must be'],
  [{ type: { jsonPointer: 'op' } }, 'type must be'],
  [{ type: false, events: { paid, refunded: paid } }, 'one entry'],
  [{ codec: { serialize } }, 'codec must be'],
  [{ dedup: { namespace: 'n' } }, 'no option "namespace"'],
  [{ tombstones: true }, 'tombstones must be'],
  [{ tombstones: 'handle', dedup: { key: { jsonPointer: '/id' } } }, "set tombstones: 'skip'"],
])('defineTopic refuses an invalid format (%#)', (options, message) => {
  expect(() => invoicesWith(options)).toThrow(message);
});

it.each([
  ['the right pointer has one effect', '/id', 'fail', 1, []],
  ['a misspelt pointer fails with MISSING_KEY', '/ID', 'fail', 0, ['MISSING_KEY', 'MISSING_KEY']],
  ['a misspelt pointer fails by default too', '/ID', undefined, 0, ['MISSING_KEY', 'MISSING_KEY']],
])('a payment that is published twice with %s', async (_, jsonPointer, onMissingKey, effects, codes) => {
  const invoices = invoicesWith({ dedup: { key: { jsonPointer } } });
  const failures = [];
  const { publish, seen } = await consuming([invoices], {
    dedup: { store: memoryStore(), onMissingKey },
    deadLetterTopic: undefined,
    onFailure({ error }) {
      failures.push(error.code);
      return { outcome: 'skipped' };
    },
  });
  await publish(invoices.event('paid', { id: 'a' }), invoices.event('paid', { id: 'a' }));
  expect([seen.length, failures]).toEqual([effects, codes]);
});
