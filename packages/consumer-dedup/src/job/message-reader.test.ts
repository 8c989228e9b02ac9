import { expect, it } from 'vitest';
import { memoryStore } from '../memory/memory-store.ts';
import { resolveOptions } from '../options.ts';
import { MessageReader } from './message-reader.ts';

const source = { topic: 'payments', partition: 0, offset: 1n };
const readerOf = () => new MessageReader(resolveOptions({ store: memoryStore(), namespace: 'ledger' }));

it.each([
  ['JSON', true, Buffer.from('{ "b": 1, "a": 2 }')],
  ['JSON with a schema-registry prefix', true, Buffer.from('\0\0\0\0\x01{"a":2}')],
  ['a tombstone', true, null],
  ['text that only starts like JSON', false, Buffer.from('{a')],
  ['a JSON string', false, Buffer.from('"a"')],
  ['a binary value', false, Buffer.from([2, 4])],
])(
  'D2: trying to read an event’s idempotency key and fingerprint early, before its value is decoded, changes neither of them (value: %s; readable early: %s)',
  (_, isAhead, value) => {
    const next = { offset: 1, value, headers: { 'idempotency-key': 'a' } };
    const decoded = { ...next, decodedValue: { transformed: true } };
    const expected = readerOf().read(decoded, source, undefined, 0);
    const reader = readerOf();
    const ahead = reader.readAhead({ decodedValue: {} }, { topic: 'payments', partition: 0, next });
    expect(ahead).toEqual(isAhead ? { ...expected, message: next } : null);
    expect(reader.read(decoded, source, undefined, 0)).toEqual(expected);
  },
);

it('a retried event keeps its first timestamp, although it was read early without it', () => {
  const options = { store: memoryStore(), namespace: 'ledger', onMissingKey: 'use-position' } as const;
  const reader = new MessageReader(resolveOptions(options));
  const next = { offset: 0, value: Buffer.from('10 EUR'), timestamp: 2_000, sourceTopic: 'payments' };
  const at = { topic: 'retry', partition: 0, originalTopic: 'payments', originalPosition: () => source, next };
  expect(reader.readAhead({}, at)).not.toBeNull();
  const retried = { ...next, sourceTimestamp: 1_000 };
  const read = reader.read(retried, { topic: 'retry', partition: 0, offset: 0n }, at, 0);
  expect(read).toMatchObject({ note: expect.stringContaining('stamp:1000 ') });
});
