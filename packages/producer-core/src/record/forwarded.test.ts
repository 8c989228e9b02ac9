import { expect, test } from 'vitest';
import { forwarded, isForwarded, permittedHeaders, withFixedKey } from './forwarded.ts';

const value = Buffer.from('v');

test('when sendonce forwards a record to another topic, such as a dead-letter topic, a hook can add only trace context headers to it', () => {
  const record = forwarded({ topic: 'dlq', value, headers: { origin: 'sender', baggage: 'a=1' } });
  expect(permittedHeaders(record, { origin: 'hook', baggage: 'b=2', traceparent: 't', more: 'm' })).toEqual([
    ['origin', 'sender'],
    ['baggage', 'a=1'],
    ['traceparent', 't'],
  ]);
});

test('isForwarded recognises a copy of a forwarded record, such as a dead letter, by its topic and the identity of its value Buffer', () => {
  const moved = forwarded({ topic: 'dlq', value });
  expect(isForwarded({ topic: 'dlq', value: moved.value })).toBe(true);
  expect(isForwarded({ topic: 'audit', value: moved.value })).toBe(false);
  expect(isForwarded({ topic: 'dlq', value })).toBe(false);
});

test('when a record has a fixed idempotency key, as outbox records do, a hook can replace any header except idempotency-key', () => {
  const record = withFixedKey({ topic: 'payments', value, headers: { 'idempotency-key': 'p-1', origin: 'outbox' } });
  expect(permittedHeaders(record, { 'Idempotency-Key': 'random', origin: 'hook' })).toEqual([
    ['idempotency-key', 'p-1'],
    ['origin', 'hook'],
  ]);
});
