import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { resolveOptions } from './options.ts';

const required = { transport: createMemoryCluster().transport(), groupId: 'ledger', topics: 'a', handle: () => {} };
const resolve = (options: object) => resolveOptions({ ...required, ...options });

test.each<[object, object]>([
  [{ topics: 'payments, refunds\r' }, { topics: ['payments', 'refunds'] }],
  [{ topics: 'payments, refunds,'.split(',') }, { topics: ['payments', 'refunds'] }],
  [{ from: 'LATEST\r' }, { from: 'latest' }],
  [{ from: '2026-01-02T03:00:00+01:00' }, { from: new Date('2026-01-02T02:00:00Z') }],
  [{ isolation: 'READ_UNCOMMITTED' }, { isolation: 'read_uncommitted' }],
  [
    { concurrency: '4', sessionTimeoutMs: '10000' },
    { concurrency: 4, sessionTimeoutMs: 10_000 },
  ],
])('%j from an environment file is read as %j', (given, expected) => {
  expect(resolve(given)).toMatchObject(expected);
});

test.each(['2026-01-02', '2026-01-02T03:00:00', '01/02/2026'])('from: %j is ambiguous', (from) => {
  expect(() => resolve({ from })).toThrow('ISO 8601 with a time zone');
});

test("a topic's definition in topics is refused with the way to pass it", () => {
  const orders = { name: 'orders', [Symbol.for('sendonce.topic-definition')]: { rules: {} } };
  for (const topics of [orders, ['refunds', orders]])
    expect(() => resolve({ topics })).toThrow('Write { topics: [definition.name], decode: definition }.');
  expect(resolve({ topics: [orders.name], decode: orders }).topics).toEqual(['orders']);
});
