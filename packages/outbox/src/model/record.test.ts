import { expect, it } from 'vitest';
import { decodeHeaders, newRow } from './record.ts';

const rules = { maxRecordBytes: 1_000, idempotencyKey: () => 'order-1', generatedKeys: 'random', hooks: {} } as const;

it('keeps the stored format of headers, in which rows of earlier releases may be waiting', () => {
  const stored = '[["text","\\u00e9\\u0000"],["bytes",{"base64":"AP8="}],["none",null],["idempotency-key","order-1"]]';
  const headers = { text: 'é\0', bytes: Buffer.from([0, 255]), none: null };
  expect(newRow({ topic: 'a', value: null, headers }, rules).headers).toBe(stored);
  expect(decodeHeaders(stored)).toEqual([...Object.entries(headers), ['idempotency-key', 'order-1']]);
});

it.each(['header', 'idempotencyKey'])(
  'refuses the unknown field %s, since a random key would hide the mistake',
  (field) => {
    expect(() => newRow({ topic: 'a', value: null, [field]: 'order-1' }, rules)).toThrow(
      expect.objectContaining({ code: 'CONFIG', fields: [field] }),
    );
  },
);
