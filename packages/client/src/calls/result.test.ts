import { expect, it } from 'vitest';
import { decodeResult, encodeResult } from './result.ts';

const recorded = (result: unknown) => decodeResult(encodeResult('charge', result));

it('refuses an invalid date, whose type promises text', () => {
  expect(() => recorded({ paidAt: new Date('') })).toThrow(
    expect.objectContaining({ code: 'CALL_RESULT', message: expect.stringContaining('"paidAt" is an invalid date') }),
  );
});

it('keeps inherited defaults, and text in a String object', () => {
  expect(recorded([Object.create({ fee: 0, refund() {} }), Object('ch_1')])).toEqual([{ fee: 0 }, 'ch_1']);
});

it.each([
  ['text', 'x'.repeat(140_000)],
  ['an array', Array(140_000)],
  ['many objects', Array(300).fill(Array(300).fill({ description: 1 }))],
  ['a typed array', new Uint8Array(140_000)],
  ['a buffer', Object.assign(Buffer.alloc(140_000), { toJSON: expect.unreachable })],
])('stops encoding at %s far above the limit', (_, large) => {
  for (const result of [large, { large, later: { toJSON: expect.unreachable } }])
    expect(() => recorded(result)).toThrow(/at least \d+ bytes, and the limit is 65536/);
});

it('records a result that just fits, whatever JSON leaves out of it', () => {
  expect(recorded({ a: 'x'.repeat(65_528), ['b'.repeat(99)]: undefined })).toEqual({ a: 'x'.repeat(65_528) });
  expect(recorded(Array(32_767).fill(0))).toHaveLength(32_767);
});
