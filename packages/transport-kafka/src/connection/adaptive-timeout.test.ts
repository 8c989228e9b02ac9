import { expect, test } from 'vitest';
import { AdaptiveTimeout } from './adaptive-timeout.ts';

test('dropping a connection doubles the timeout', () => {
  const timeout = new AdaptiveTimeout();
  expect(timeout.ms).toBe(3_000);
  timeout.backOff();
  timeout.backOff();
  expect(timeout.ms).toBe(12_000);
});

test('a fast response after a drop resets the timeout, and a slow one keeps it long', () => {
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
