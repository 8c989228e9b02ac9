import { expect, test } from 'vitest';
import { callsIn, stateRowOf } from './call-rows.ts';
import { withCallResult } from './call-settlement.ts';

test('a call that a run was allowed to skip must be reached once it has an operator’s result', () => {
  const state = { startedAtMs: 1, startStep: 0, isInDoubt: true, failures: [], fingerprint: null, note: null };
  const rows = [{ ...stateRowOf('pay', state), recordedAtMs: 1 }];
  const event = { namespace: 'billing', eventNamespace: 'billing', key: Buffer.from('a'), rows, handled: null };
  expect(callsIn(withCallResult(event, 'pay', '1')!).get('pay')).toEqual({
    resultRow: { name: 'pay', result: '1' },
    state: { ...state, startStep: 1, isInDoubt: false, settlement: 'given' },
  });
});
