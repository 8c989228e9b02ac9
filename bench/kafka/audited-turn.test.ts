import { expect, test } from 'vitest';
import { assertAppended } from './audited-turn.ts';

test('a turn counts only if the topic grew by the acknowledged records, and at most by the refused ones too', () => {
  const sent = { acknowledged: 10, refused: 2 };
  for (const appended of [10, 12]) expect(() => assertAppended(appended, sent)).not.toThrow();
  for (const appended of [9, 13]) expect(() => assertAppended(appended, sent)).toThrow(`grew by ${appended}.`);
  expect(() => assertAppended(0, { acknowledged: 0, refused: 5 })).toThrow('0 acknowledged');
});
