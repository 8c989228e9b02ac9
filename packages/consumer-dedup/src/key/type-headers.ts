import { type HeaderValue, headerNames, headerValues, type MessageHeaders } from '../model/message.ts';

/**
 * Matches the headers in which senders name an event's type: those of CloudEvents, Spring, MassTransit, NServiceBus, Axon and Debezium, and
 * the usual spellings of `type`, `event-type` and `message-type`. Their digest is stored, so a name that is added here turns the repeats of
 * handled events that have it beside another into conflicts.
 */
const typeHeader =
  /^(?:(?:x[-_])?(?:(?:ce|event|message)[-_.]?)?type|__TypeId__|MT-MessageType|NServiceBus\.EnclosedMessageTypes|axon-message-type|__op)$/i;

const isTypeHeader = (name: string): boolean => typeHeader.test(name);

/** Returns the last value of a header that is not empty. */
export function lastValue(headers: MessageHeaders | null | undefined, name: string): HeaderValue {
  return headerValues(headers, name).findLast(Boolean);
}

/**
 * Returns what the usual headers say about an event's type, or `undefined` if it has none of them. All count, since any of them may be the
 * one that differs, but their names and their order do not.
 */
export function usualTypeIn(headers: MessageHeaders | null | undefined): string | undefined {
  const names = headerNames(headers, isTypeHeader);
  if (names.length === 0) return undefined;
  const types = names.map((name) => lastValue(headers, name)).filter(isBytes);
  return [...new Set(types.map((type) => Buffer.from(type).toString()))].sort().join('\n') || undefined;
}

export function isBytes(value: unknown): value is string | Uint8Array {
  return typeof value === 'string' || value instanceof Uint8Array;
}
