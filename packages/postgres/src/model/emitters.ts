import { EventEmitter } from 'node:events';

/**
 * Whether a value is one of Node's event emitters, or of a bundled copy of that class, as the pools and connections of Neon's driver are.
 * An application's wrapper that only forwards an emitter's methods does not count, since it may add behaviour that we would bypass.
 */
export function isEmitter(value: unknown): value is EventEmitter {
  if (value instanceof EventEmitter) return true;
  const given: Partial<EventEmitter> = Object(value);
  return Object.hasOwn(given, '_eventsCount') && typeof given.rawListeners === 'function';
}
