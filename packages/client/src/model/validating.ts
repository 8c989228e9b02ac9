import type { OutgoingEvent, OutgoingEvents } from './event.ts';
import { wireFormatOf } from './wire-format.ts';

/** Marks a value that is still being validated. The symbol is global, since a topic's module may have its own copy of this package. */
const mark = Symbol.for('sendonce.validating');

/**
 * Returns the placeholder value of an event whose schema is asynchronous: a promise of its key and value. JSON encoding refuses a promise,
 * so the placeholder cannot be published by mistake.
 */
export function validating(content: Promise<object>): object {
  // If the event is never published, nothing awaits this promise, and its rejection would be unhandled.
  content.catch(() => {});
  return Object.assign(content, { [mark]: true });
}

function isPending(event: OutgoingEvent | undefined): boolean {
  return mark in Object(event?.value);
}

/** Whether `publish` has to wait for an asynchronous schema or for a codec before it can write these events. */
export function isValidating(events: OutgoingEvents): boolean {
  const waits = (event: OutgoingEvent): boolean => isPending(event) || wireFormatOf(event)?.encode !== undefined;
  return Array.isArray(events) ? events.some(waits) : waits(events as OutgoingEvent);
}

/**
 * Waits for the events' asynchronous schemas, and replaces each placeholder with the event's key and value.
 * @throws {ConfigError} for an invalid event.
 */
export function validated(events: OutgoingEvents): Promise<OutgoingEvent[]> {
  const withContent = async (event: OutgoingEvent): Promise<OutgoingEvent> => {
    const { key, value } = await (event.value as Promise<OutgoingEvent>);
    return { ...event, key: event.key === undefined ? key : event.key, value };
  };
  return Promise.all([events].flat().map((event) => (isPending(event) ? withContent(event) : event)));
}
