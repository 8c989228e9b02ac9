import { expect, test } from 'vitest';
import { AdaptiveTimeout } from './adaptive-timeout.ts';

test('a broker that is slow gets more time, and less again when it is quick', () => {
  const timeout = new AdaptiveTimeout();
  expect(timeout.ms).toBe(3_000);
  timeout.failed(3_000);
  // One response may have been lost.
  expect(timeout.ms).toBe(3_000);
  timeout.failed(3_000);
  expect(timeout.ms).toBe(6_000);
  timeout.succeeded(5_000);
  expect(timeout.ms).toBe(10_000);
  for (let responses = 0; responses < 20; responses++) timeout.succeeded(10);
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
  timeout.succeeded(10);
  expect(timeout.ms).toBe(3_000);
  timeout.backOff();
  timeout.succeeded(4_500);
  expect(timeout.ms).toBe(9_000);
});

test('a slow broker gets twice the time that it needed, and loses it again by responding fast', () => {
  const timeout = new AdaptiveTimeout();
  timeout.succeeded(4_000);
  expect(timeout.ms).toBe(8_000);
  for (let i = 0; i < 20; i++) timeout.succeeded(10);
  expect(timeout.ms).toBe(3_000);
});
