import type { CallRecord, CallState, FoundCalls } from '@sendonce/postgres';
import { expect, test } from 'vitest';
import { handlersCallsIn, hasBegunGiveUp, recordedErrorIn } from './give-up-records.ts';

/** As the first release with `onGiveUp` stores them. Do not change these. */
const marker: CallState = JSON.parse(
  '{"startedAtMs":1,"startStep":1,"isInDoubt":true,"failures":[{"step":2,"error":{"class":"UnprocessableError","fields":{"name":"UnprocessableError","message":"No such account.","code":"REFUSED"}}}]}',
);
const withdrawn: CallState = JSON.parse('{"startedAtMs":1,"startStep":1,"isInDoubt":false,"failures":[]}');

test('a stored marker gives the handler’s error', () => {
  const found: FoundCalls = new Map([['(onGiveUp)', { state: marker }]]);
  expect([hasBegunGiveUp(found), recordedErrorIn(found)]).toMatchObject([true, { code: 'REFUSED' }]);
});

test.each([
  ['a withdrawn marker', '(onGiveUp)', { state: withdrawn }, false],
  ['a refused call of the hook', '(onGiveUp) refund', { state: withdrawn }, false],
  ['a refund whose marker an operator has forgotten', '(onGiveUp) refund', { result: null }, true],
])('%s is no call of the handler', (_, name, record, keepsHandlerOut) => {
  const found = new Map<string, CallRecord>([
    [name, record],
    ['pay', { result: '1' }],
  ]);
  expect([hasBegunGiveUp(found), [...handlersCallsIn(found).keys()]]).toEqual([keepsHandlerOut, ['pay']]);
});
