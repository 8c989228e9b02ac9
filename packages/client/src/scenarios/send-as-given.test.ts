import { deserialize, serialize } from 'node:v8';
import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();
const paid = z
  .object({ id: z.string(), euros: z.number(), channel: z.string().default('web') })
  .transform(({ euros, ...rest }) => ({ ...rest, cents: euros * 100 }));
const given = { id: 'a', euros: 2, note: 'undeclared' };
const received = { id: 'a', channel: 'web', cents: 200 };
const tag = { type: 'paid' };
const codec = {
  encode: (value) => Buffer.from(serialize(value).toString('hex')),
  decode: (hex) => deserialize(Buffer.from(String(hex), 'hex')),
};
const invoicesOf = (schema, options) =>
  defineTopic('invoices', { events: { paid: schema }, sendAsGiven: true, ...options });

/** Publishes the events, and returns their records, the values handled, and the codes of the dead letters. */
async function deliver(topic, ...events) {
  const { sendonce, kafka } = await start({ postgres });
  const seen = [];
  const handle = ({ value }) => void seen.push(value);
  await sendonce.consume({ groupId: 'billing', topics: [topic], deadLetterTopic: 'billing.dlq', handle });
  for (const event of events) {
    await sendonce.transaction(({ publish }) => publish(event));
    await sendonce.idle();
  }
  const codes = kafka.records('billing.dlq').map(({ headers }) => headers['parked-error-code']);
  return { records: kafka.records('invoices'), seen, codes };
}

describe('event() with sendAsGiven', () => {
  it.each([
    ['a Zod transform', 1, paid],
    ['a Valibot default', 1, v.object({ channel: v.optional(v.string(), 'web') })],
    ['an ArkType schema that strips', 1, type({ id: 'string', '+': 'delete' })],
    ['a schema that declares the type', 2, z.object({ type: z.literal('paid') })],
  ])('runs %s %i times, and sends the value unchanged', (_, expected, schema) => {
    let validations = 0;
    const validate = (input) => {
      validations++;
      return schema['~standard'].validate(input);
    };
    const { value } = invoicesOf({ '~standard': { version: 1, validate } }).event('paid', given);
    expect([JSON.stringify(value), validations]).toEqual([JSON.stringify({ ...tag, ...given }), expected]);
  });

  it('refuses an invalid value, and an undeclared field if the schema is strict', () => {
    expect(() => invoicesOf(paid).event('paid', { id: 'a' })).toThrow('is invalid: euros');
    expect(() => invoicesOf(paid.in.strict()).event('paid', given)).toThrow('is invalid');
  });

  it.each([1n, Number.NaN, Infinity, new Map(), new Set(), new Date(Number.NaN)])(
    'refuses %s, which JSON would lose',
    (note) => {
      expect(() => invoicesOf(paid).event('paid', { ...given, note })).toThrow('cannot be sent as JSON');
    },
  );

  it('validates the value as JSON will deliver it', () => {
    const at = new Date(0);
    expect(() => invoicesOf(z.object({ at: z.date() })).event('paid', { at })).toThrow('z.coerce.date()');
    expect(() => invoicesOf(z.object({ at: z.instanceof(Buffer) })).event('paid', { at: Buffer.of(1) })).toThrow(
      'is invalid',
    );
    const { value } = invoicesOf(z.object({ at: z.coerce.date() })).event('paid', { at, none: undefined });
    expect(value).toStrictEqual({ ...tag, at: at.toJSON() });
  });

  it('is not affected if the schema or the application changes the value', () => {
    const fields = { lines: [1] };
    const emptying = z.preprocess((input) => ({ last: input.lines.pop() }), z.object({}));
    const { value } = invoicesOf(emptying).event('paid', fields);
    fields.lines.push(2);
    expect(value.lines).toEqual([1]);
  });

  it("sends a class's declared getters, and calls no other", () => {
    class Invoice {
      get channel() {
        return 'shop';
      }
      get customer() {
        throw new Error('not loaded');
      }
    }
    const { value } = invoicesOf(paid).event('paid', Object.assign(new Invoice(), given));
    expect(value).toEqual({ ...tag, ...given, channel: 'shop' });
  });
});

it.each(['always', 1])('defineTopic refuses sendAsGiven: %j', (sendAsGiven) => {
  expect(() => invoicesOf(paid, { sendAsGiven })).toThrow('sendAsGiven');
});

describe('a topic with sendAsGiven', () => {
  it.each([
    [undefined, tag, tag],
    [{ header: 'kind' }, {}, tag],
    [{ jsonPointer: '/meta/op' }, { meta: { op: 'paid' } }, tag],
    [false, {}, {}],
  ])("gives the schema's output to the handler and to key, with type: %j", async (source, inRecord, inEvent) => {
    const invoices = invoicesOf(paid, { type: source, key: (event) => event.cents });
    const { records, seen } = await deliver(invoices, invoices.event('paid', given));
    expect(records.map(({ key, value }) => [String(key), JSON.parse(value)])).toEqual([
      ['200', { ...given, ...inRecord }],
    ]);
    expect(seen).toEqual([{ ...received, ...inEvent }]);
  });

  it('passes dates and bigints through a codec, with an asynchronous schema', async () => {
    const fields = { at: new Date(0), cents: 1n };
    const invoices = invoicesOf(
      z.object({ at: z.date(), cents: z.bigint() }).refine(async () => true),
      { codec },
    );
    const { records, seen } = await deliver(invoices, invoices.event('paid', { ...fields, note: 'n' }));
    expect([codec.decode(records[0].value), seen]).toEqual([{ ...tag, ...fields, note: 'n' }, [{ ...tag, ...fields }]]);
  });

  it('handles tombstones', async () => {
    const invoices = invoicesOf(paid, { tombstones: 'handle', key: (event) => event.id });
    const { seen } = await deliver(invoices, invoices.event('paid', given), {
      topic: 'invoices',
      key: 'a',
      value: null,
    });
    expect(seen).toEqual([{ ...tag, ...received }, null]);
  });

  it.each([
    [{ jsonPointer: '/id' }, {}],
    [{ header: 'event-id' }, { idempotencyKey: 'a' }],
  ])('skips a repeat by %j, and takes another undeclared value for a conflict', async (key, options) => {
    const invoices = invoicesOf(paid, { dedup: { key } });
    const events = [given, given, { ...given, note: 'other' }].map((each) => invoices.event('paid', each, options));
    expect(await deliver(invoices, ...events)).toMatchObject({ seen: [received], codes: ['CONFLICT'] });
  });

  it.each([
    [{}, ['CONFLICT']],
    [{ fingerprint: false }, []],
  ])('with dedup: %j dead-letters %j for a repeat from before the option', async (dedup, codes) => {
    const topics = [false, true].map((sendAsGiven) => invoicesOf(paid, { dedup, sendAsGiven }));
    const events = topics.map((each) => each.event('paid', given, { idempotencyKey: 'a' }));
    expect(await deliver(topics[0], ...events)).toMatchObject({ seen: [received], codes });
  });
});
