import { expect, test } from 'vitest';
import { AdaptiveTimeout } from './adaptive-timeout.ts';

test('a broker that is slow gets more time, and less again when it is quick', () => {
  const timeout = new AdaptiveTimeout();
  expect(timeout.ms).toBe(3_000);
  timeout.failed(3_000);
  // One answer may have been lost.
  expect(timeout.ms).toBe(3_000);
  timeout.failed(3_000);
  expect(timeout.ms).toBe(6_000);
  timeout.succeeded(5_000);
  expect(timeout.ms).toBe(10_000);
  for (let answers = 0; answers < 20; answers++) timeout.succeeded(10);
  expect(timeout.ms).toBe(3_000);
});

test('refused connections, however many, do not extend the timeout', () => {
  const timeout = new AdaptiveTimeout();
  for (let failures = 0; failures < 20; failures++) timeout.failed(1);
  expect(timeout.ms).toBe(3_000);
});

test('the first response after timeouts shows whether the broker is slow', () => {
  const timeout = new AdaptiveTimeout();
  for (let failures = 0; failures < 4; failures++) timeout.failed(30_000);
  expect(timeout.ms).toBe(24_000);
  timeout.succeeded(10);
  expect(timeout.ms).toBe(3_000);
});
