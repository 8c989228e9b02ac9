import { expect, it } from 'vitest';
import type { KeySource } from '../key/key.ts';
import { misspellingIn } from '../key/misspelling.ts';
import type { ConsumedMessage } from '../model/message.ts';
import { SpellingCheck } from './spelling-check.ts';

const json = (value: unknown): ConsumedMessage => ({ value: JSON.stringify(value) });
const field = (jsonPointer: string): KeySource => ({ jsonPointer });
const withHeaders = (headers: Record<string, string>): ConsumedMessage => ({ value: '{}', headers });

it.each<[string, KeySource, ConsumedMessage, string]>([
  ['separators', field('/order_id'), json({ orderId: 'o1' }), '/orderId'],
  ['letter case', field('/orderID'), json({ orderId: 7 }), '/orderId'],
  ['an outer field', field('/Data/id'), json({ data: { id: 7 } }), '/data/id'],
  ['a field in an array', field('/lines/0/line_id'), json({ lines: [{ lineId: 1 }] }), '/lines/0/lineId'],
  ['a name with a slash', field('/A~1b'), json({ 'a/b': 1 }), '/a~1b'],
  ['a decoded field', field('/order_id'), { value: Buffer.of(1), decodedValue: { orderId: 7n } }, '/orderId'],
  ['one part of several', ['record-key', { jsonPointer: '/a' }, { jsonPointer: '/B' }], json({ a: 1, b: 2 }), '/b'],
  ['a header', { header: 'event_id' }, withHeaders({ 'Event-Id': 'e1' }), 'Event-Id'],
])('a misspelling is found in %s', (_, key, message, found) => {
  expect(misspellingIn(message, key)?.found).toBe(found);
});

it.each<[string, KeySource, ConsumedMessage]>([
  ['a similar name', field('/dealId'), json({ leadId: 'l1', dealIds: ['d1'], deal: { id: 'd1' } })],
  ['a field that is null beside another spelling', field('/orderId'), json({ orderId: null, order_id: 'o1' })],
  ['another spelling with a blank value', field('/orderId'), json({ order_id: ' ' })],
  ['another spelling with an object as its value', field('/orderId'), json({ order_id: {} })],
  ['an outer field that lacks the inner one', field('/Data/id'), json({ data: {} })],
  ['a name with a leading underscore', field('/id'), json({ type: 'viewed', _id: 'u1', __id: 'u1', id_: 'u1' })],
  ['a tombstone', field('/orderId'), { value: null }],
  ['a value that is no object', field('/orderId'), json('order_id')],
  ['a blank header beside another spelling', { header: 'event-id' }, withHeaders({ 'Event-Id': '', event_id: 'e1' })],
  ['an empty header of another spelling', { header: 'event-id' }, withHeaders({ event_id: '' })],
  ['the default header', { header: 'idempotency_key' }, withHeaders({ 'idempotency-key': 'k1' })],
  ['a function', () => null, json({ orderId: 'o1' })],
])('%s is no misspelling', (_, key, message) => {
  expect(misspellingIn(message, key)).toBeNull();
});

it('each topic gets one warning, even if its misspelt events come after thousands of others and take turns with them', () => {
  const topics: unknown[] = [];
  const check = new SpellingCheck({ namespace: 'billing', logger: ({ topic }) => void topics.push(topic) });
  for (const topic of ['orders', 'refunds']) {
    for (let index = 0; index < 4_000; index++) {
      const message = json(index > 3_000 && index % 2 === 0 ? { orderId: 'o1' } : {});
      check.noteMiss(message, { topic, partition: 0, offset: BigInt(index) }, field('/order_id'), 'header');
    }
  }
  expect(topics).toEqual(['orders', 'refunds']);
});
