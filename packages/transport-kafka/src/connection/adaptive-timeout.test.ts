import { expect, test } from 'vitest';
import { AdaptiveTimeout } from './adaptive-timeout.ts';

test('a connection that was given up buys the next one twice the time', () => {
  const timeout = new AdaptiveTimeout();
  expect(timeout.ms).toBe(3_000);
  timeout.backOff();
  timeout.backOff();
  expect(timeout.ms).toBe(12_000);
});

test('a fast answer after that proves that giving up was right, a slow one that it was not', () => {
  const timeout = new AdaptiveTimeout();
  timeout.backOff();
  timeout.onResponse(10);
  expect(timeout.ms).toBe(3_000);
  timeout.backOff();
  timeout.onResponse(4_500);
  expect(timeout.ms).toBe(9_000);
});

test('a slow broker gets twice the time that it needed, and loses it again by answering fast', () => {
  const timeout = new AdaptiveTimeout();
  timeout.onResponse(4_000);
  expect(timeout.ms).toBe(8_000);
  for (let i = 0; i < 20; i++) timeout.onResponse(10);
  expect(timeout.ms).toBe(3_000);
});
