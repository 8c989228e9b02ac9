/** One order of about 100 bytes a line, in shapes that each differ from the plain one in one ordinary way. */
import { randomUUID } from 'node:crypto';
import type { EventSchemas } from '@sendonce/client';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';

export interface Shape {
  readonly schema: EventSchemas[string];
  /** Returns what the application passes to `event()`. */
  value(lines: number): object;
  /** Turns the JSON that was sent into what a service in another language would have written. */
  foreign?(json: string): string;
  /** Where the idempotency key is, if not in its header. */
  readonly pointers?: readonly string[];
}

const line = z.object({
  sku: z.string(),
  name: z.string(),
  quantity: z.number(),
  price: z.number(),
  currency: z.string(),
});
const plain = z.object({ id: z.string(), total: z.number(), lines: z.array(line) });
const withLine = (fields: z.ZodRawShape) => plain.extend({ lines: z.array(line.extend(fields)) });
const unit = { unit: z.string().default('piece') };
const line3 = z3.object({
  sku: z3.string(),
  name: z3.string(),
  quantity: z3.coerce.number(),
  price: z3.number(),
  currency: z3.string(),
});

function order(length: number, inLine: (index: number) => object = () => ({})) {
  const lines = Array.from({ length }, (_, index) => ({
    sku: `SKU-${index}`,
    name: 'A product with a name',
    quantity: index + 1,
    price: 1999,
    currency: 'EUR',
    ...inLine(index),
  }));
  return { id: 'order-1', total: 20, lines };
}

const orderWith = (fields: object) => (lines: number) => ({ ...order(lines), ...fields });
const linesWith = (inLine: (index: number) => object) => (lines: number) => order(lines, inLine);
const quantityAsText = linesWith((index) => ({ quantity: String(index) }));
const withLongNumber = (json: string): string => `{"ts_ns":1798826400123456789,${json.slice(1)}`;

export const shapes: Readonly<Record<string, Shape>> = {
  plain: { schema: plain, value: order },
  'one default': { schema: plain.extend({ channel: z.string().default('web') }), value: order },
  'a random default': { schema: plain.extend({ trace: z.string().default(randomUUID) }), value: order },
  'a date': { schema: plain.extend({ at: z.coerce.date() }), value: orderWith({ at: new Date(0) }) },
  'a stripped field': { schema: plain, value: orderWith({ passwordHash: 'x' }) },
  'a transform': { schema: plain.extend({ total: z.number().transform((euros) => euros * 100) }), value: order },
  'lines: a default': { schema: withLine(unit), value: order },
  'lines: a stripped field': { schema: plain, value: linesWith(() => ({ cost: 5 })) },
  'lines: coerced text': { schema: withLine({ sku: z.coerce.string() }), value: linesWith((sku) => ({ sku })) },
  'lines: a coerced boolean': {
    schema: withLine({ gift: z.coerce.boolean() }),
    value: linesWith((index) => ({ gift: index % 2 })),
  },
  'lines: a coerced number, Zod 3': {
    schema: z3.object({ id: z3.string(), total: z3.number(), lines: z3.array(line3) }),
    value: quantityAsText,
  },
  'lines: preprocess': { schema: withLine({ quantity: z.preprocess(Number, z.number()) }), value: quantityAsText },
  'lines: a default, in a union': { schema: z.union([withLine(unit), z.object({ draft: z.string() })]), value: order },
  'lines: a default, in a record': {
    schema: plain.extend({ lines: z.record(z.string(), line.extend(unit)) }),
    value: (lines) => ({ ...order(0), lines: Object.fromEntries(order(lines).lines.map((each) => [each.sku, each])) }),
  },
  'lines: computed floats': { schema: plain, value: linesWith((index) => ({ price: (index + 1) / 7.3 })) },
  'lines: Japanese text': { schema: plain, value: linesWith(() => ({ name: '名前のある製品' })) },
  'lines: escaped text': {
    schema: plain,
    value: linesWith(() => ({ name: 'Größe' })),
    foreign: (json) => json.replaceAll('ö', '\\u00f6'),
  },
  'an unread 64-bit number': { schema: plain, value: order, foreign: withLongNumber },
  'a 64-bit number as a bigint': {
    schema: plain.extend({ ts_ns: z.coerce.bigint().optional() }),
    value: order,
    foreign: withLongNumber,
  },
  'an integer as the key': { schema: plain, value: order, pointers: ['/serial'] },
  'a key of three fields': { schema: plain, value: order, pointers: ['/serial', '/id', '/type'] },
};
