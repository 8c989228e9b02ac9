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
