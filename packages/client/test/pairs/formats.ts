/** What the sender and the service agree on: the schema, the encoding, and where an event's idempotency key and tenant are. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { deserialize, serialize } from 'node:v8';
import { z } from 'zod';
import { defineTopic, type OutgoingEvent, type TopicDedup } from '../../src/index.ts';
import { type Case, isTyped, type Row } from './dimensions.ts';
import type { Copy } from './events.ts';

export const fields = z.object({
  name: z.string(),
  id: z.string(),
  tenant: z.string(),
  amount: z.number(),
  sentAt: z.number(),
});
export type Fields = z.infer<typeof fields>;

/** The codec is asynchronous, like one that asks a schema registry. */
export const codec = {
  encode: async (value: unknown) => serialize(value),
  decode: (bytes: Buffer) => nextTurn().then(() => deserialize(bytes)),
};

export function dedupRulesOf(row: Row): TopicDedup {
  const read = (message: { value?: unknown; decodedValue?: unknown }): Fields | null =>
    row.format === 'raw' ? JSON.parse(String(message.value)) : (message.decodedValue as Fields | null);
  return {
    ...(row.key === 'header' && { key: { header: 'event-id' } }),
    ...(row.key === 'pointer' && { key: { jsonPointer: '/id' } }),
    ...(row.key === 'function' && { key: (message) => read(message)?.id }),
    ...(row.tenant === 'header' && { tenant: { header: 'tenant' } }),
    ...(row.tenant === 'pointer' && { tenant: { jsonPointer: '/tenant' } }),
    ...(row.fingerprint === 'function' && { fingerprint: (message) => String(read(message)?.amount) }),
    ...(row.fingerprint === 'off' && { fingerprint: false }),
  };
}

export const definitionOf = (row: Row, topic: string) =>
  defineTopic(topic, {
    events: { placed: fields },
    ...(row.others === 'tombstone' && { tombstones: 'handle' }),
    ...(row.others === 'skippedTombstone' && { tombstones: 'skip' }),
    ...(row.rulesIn === 'topic' && { dedup: dedupRulesOf(row) }),
    ...(row.format === 'codec' && { type: { header: 'type' }, codec }),
  });

function contentOf(given: Case, { event: { name, id, tenant, course }, kind }: Copy) {
  const { key, fingerprint } = given.before;
  const isTombstone = course === 'tombstone' || course === 'skippedTombstone';
  const headers: Record<string, string> = { name, tenant };
  if (key === 'header') headers['event-id'] = id;
  else if (key === 'default' || (isTombstone && key !== 'position')) headers['idempotency-key'] = id;
  // A repeat differs from its original wherever the fingerprint allows that.
  const sentAt = kind === 'repeat' && fingerprint !== 'value' ? 1 : 0;
  return { headers, value: isTombstone ? null : { name, id, tenant, sentAt, amount: kind === 'conflict' ? -1 : 1 } };
}

/** Returns the record as a producer without the topic's definition writes it. */
export function recordOf(given: Case, copy: Copy, topic: string) {
  const { course, recordKey: key, partition } = copy.event;
  const { headers, value } = contentOf(given, copy);
  const type = course === 'skippedType' ? 'other' : 'placed';
  const encode = given.before.format === 'codec' ? serialize : JSON.stringify;
  const encoded = value && encode({ type, ...value, ...(course === 'invalid' && { amount: 'none' }) });
  return { topic, partition, key, headers: { ...headers, type }, value: encoded };
}

/** Returns the event for `publish`. The topic's definition creates it, if there is one that accepts it. */
export function outgoingEventOf(given: Case, copy: Copy, topic: string): OutgoingEvent {
  const { course, recordKey: key, partition } = copy.event;
  const { headers, value } = contentOf(given, copy);
  if (!isTyped(given.before) || value === null || course === 'invalid' || course === 'skippedType')
    return recordOf(given, copy, topic);
  return definitionOf(given.before, topic).event('placed', value, { key, partition, headers });
}
