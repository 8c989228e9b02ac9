import { expect, it } from 'vitest';
import { ExpectedSetUp } from './expected-set-up.ts';

it('a listener that is late on several connections at once adds one expected request', () => {
  const expected = new ExpectedSetUp();
  expect(expected.requests).toBe(0);
  for (const awaited of [2, 2, 0]) expected.noteLateRequest(awaited);
  expect(expected.requests).toBe(3);
});

it('a listener is expected again after it was too slow on several connections at once', () => {
  const expected = new ExpectedSetUp();
  expected.noteLateRequest(0);
  for (let connection = 0; connection < 10; connection++) expected.noteTimeout(0);
  expect(expected.requests).toBe(0);
  expected.noteLateRequest(0);
  expect(expected.requests).toBe(1);
});

it('late requests that are no set-up cost three waits, and the real set-up stays expected', () => {
  const expected = new ExpectedSetUp();
  const counts = Array.from({ length: 5 }, () => {
    expected.noteLateRequest(1);
    const { requests } = expected;
    expected.noteTimeout(1);
    return requests;
  });
  expect(counts).toEqual([2, 2, 2, 1, 1]);
});
