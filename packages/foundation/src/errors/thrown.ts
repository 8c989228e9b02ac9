/**
 * Reads what application code has thrown. That can be anything: a symbol, an object without a prototype, a proxy whose getters throw. No
 * function here throws. Their results are raw text: pass it through `reasonOf` before it is logged.
 */

import type { ThrownCode } from '../codes/codes.ts';
import { inspected } from '../runtime/platform-calls.ts';

export function fieldOf(thrown: unknown, field: 'code'): ThrownCode;
export function fieldOf(thrown: unknown, field: PropertyKey): unknown;
export function fieldOf(thrown: unknown, field: PropertyKey): unknown {
  try {
    return (thrown as Record<PropertyKey, unknown> | null | undefined)?.[field];
  } catch {
    return undefined;
  }
}

/** The most causes that are read. The limit also ends a chain that getters make endless. */
const causesMax = 16;

/** Returns an error's causes, depth first and each once. It follows `cause`, an AggregateError's `errors` and a SuppressedError's two errors. */
export function causesOf(thrown: unknown): unknown[] {
  const seen = new Set([thrown]);
  const visit = (error: unknown): void => {
    const errors = fieldOf(error, 'errors');
    const count = Math.min(isArray(errors) ? Number(fieldOf(errors, 'length')) : 0, causesMax);
    const members = Array.from({ length: count }, (_, index) => fieldOf(errors, index));
    for (const cause of [...['cause', 'error', 'suppressed'].map((field) => fieldOf(error, field)), ...members]) {
      if (!cause || cause === true || seen.has(cause) || seen.size > causesMax) continue;
      seen.add(cause);
      visit(cause);
    }
  };
  visit(thrown);
  return [...seen].slice(1);
}

function isArray(value: unknown): boolean {
  try {
    return Array.isArray(value);
  } catch {
    return false;
  }
}

/** A replacer that lets `JSON.stringify` print a bigint. */
export function bigintAsString(_: string, field: unknown): unknown {
  return typeof field === 'bigint' ? String(field) : field;
}

/** Returns any value as text. An object becomes JSON, if that shows its content. */
export function printed(value: unknown): string {
  try {
    if (typeof value !== 'object' || value === null) return String(value);
    return jsonOf(value) ?? inspected(value);
  } catch {
    return 'an object that cannot be printed';
  }
}

function jsonOf(value: object): string | undefined {
  try {
    const json: string | undefined = JSON.stringify(value, (name, field: unknown) => {
      if (field instanceof Map || field instanceof Set) return [...field];
      return field instanceof Error ? String(field) : bigintAsString(name, field);
    });
    if (json !== '{}') return json;
    // An object with private fields may describe itself.
    const text = String(value);
    return text.startsWith('[object ') ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Returns an error's message. A thrown value without a message is printed itself. */
export function messageOf(thrown: unknown): string {
  // `[object Object]` is all that is left of an object that was passed to `new Error` or put into a template, so the text says what happened.
  return printed(fieldOf(thrown, 'message') ?? thrown).replaceAll(
    '[object Object]',
    '(an object that was converted to a string)',
  );
}
