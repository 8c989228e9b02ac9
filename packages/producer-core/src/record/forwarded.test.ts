import { expect, test } from 'vitest';
import { forwarded, isForwarded, permittedHeaders, withFixedKey } from './forwarded.ts';

const value = Buffer.from('v');

test('a hook can only add a trace context to a forwarded record', () => {
  const record = forwarded({ topic: 'dlq', value, headers: { origin: 'sender', baggage: 'a=1' } });
  expect(permittedHeaders(record, { origin: 'hook', baggage: 'b=2', traceparent: 't', more: 'm' })).toEqual([
    ['origin', 'sender'],
    ['baggage', 'a=1'],
    ['traceparent', 't'],
  ]);
});

test('the service’s own records are not taken for forwarded ones, although they share their bytes', () => {
  const moved = forwarded({ topic: 'dlq', value });
  expect(isForwarded({ topic: 'dlq', value: moved.value })).toBe(true);
  expect(isForwarded({ topic: 'audit', value: moved.value })).toBe(false);
  expect(isForwarded({ topic: 'dlq', value })).toBe(false);
});

test('a hook can change every header but a fixed key', () => {
  const record = withFixedKey({ topic: 'payments', value, headers: { 'idempotency-key': 'p-1', origin: 'outbox' } });
  expect(permittedHeaders(record, { 'Idempotency-Key': 'random', origin: 'hook' })).toEqual([
    ['idempotency-key', 'p-1'],
    ['origin', 'hook'],
  ]);
});
