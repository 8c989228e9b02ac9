import type { OutgoingEvent, OutgoingEvents } from './event.ts';
import { wireFormatOf } from './wire-format.ts';

/** From the global registry, since the module that defines a topic may have its own copy of this package. */
const mark = Symbol.for('sendonce.validating');

/** Stands for the key and value of an event whose schema is asynchronous. Being a promise, it cannot be published by mistake. */
export function validating(content: Promise<object>): object {
  // The event may never be published.
  content.catch(() => {});
  return Object.assign(content, { [mark]: true });
}

function isPending(event: OutgoingEvent | undefined): boolean {
  return mark in Object(event?.value);
}

/** Whether there is a schema or a codec to wait for. */
export function isValidating(events: OutgoingEvents): boolean {
  const waits = (event: OutgoingEvent): boolean => isPending(event) || wireFormatOf(event)?.encode !== undefined;
  return Array.isArray(events) ? events.some(waits) : waits(events as OutgoingEvent);
}

/** @throws {ConfigError} for an invalid event. */
export function validated(events: OutgoingEvents): Promise<OutgoingEvent[]> {
  const withContent = async (event: OutgoingEvent): Promise<OutgoingEvent> => {
    const { key, value } = await (event.value as Promise<OutgoingEvent>);
    return { ...event, key: event.key === undefined ? key : event.key, value };
  };
  return Promise.all([events].flat().map((event) => (isPending(event) ? withContent(event) : event)));
}
