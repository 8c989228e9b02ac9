import type { TextMapGetter } from '@opentelemetry/api';
import { headerValues, type MessageHeaders } from '@sendonce/consumer-dedup';

export interface HeaderGetter extends TextMapGetter<MessageHeaders> {
  get(headers: MessageHeaders, field: string): string | undefined;
}

/** W3C lets these fields repeat: their values are one list. Any other makes sense only once. */
const mayRepeat: ReadonlySet<string> = new Set(['tracestate', 'baggage']);

/** Returns a getter that matches header names exactly. */
export function exactGetter(onConflict: () => void): HeaderGetter {
  return { keys: headerNames, get: (headers, field) => textOf(field, headerValues(headers, field), onConflict) };
}

/**
 * Returns a getter that falls back to names in any case. Other languages write names such as `X-B3-TraceId`, while JavaScript's
 * propagators ask for lower case. It runs after the exact getter, so it does not report that getter's conflicts again.
 */
export function anyCaseGetter(onConflict: () => void): HeaderGetter {
  return {
    keys: headerNames,
    get: (headers, field) => {
      const names = new Set(headerNames(headers).filter((name) => name.toLowerCase() === field.toLowerCase()));
      if (names.has(field)) return textOf(field, headerValues(headers, field), () => {});
      const values = [...names].flatMap((name) => headerValues(headers, name));
      return textOf(field, values, onConflict);
    },
  };
}

export function hasNameWithCapitals(headers: MessageHeaders): boolean {
  return headerNames(headers).some((name) => /[A-Z]/.test(name));
}

/** Returns nothing for a field that has contradictory values, since the true one is unknown. */
function textOf(field: string, given: ReturnType<typeof headerValues>, onConflict: () => void): string | undefined {
  const values = given
    .filter((value) => value !== null && value !== undefined)
    .map((value) => (typeof value === 'string' ? value : Buffer.from(value).toString('utf8')));
  if (values.length < 2) return values[0];
  if (mayRepeat.has(field)) return values.join(',');
  if (new Set(values).size === 1) return values[0];
  onConflict();
  return undefined;
}

function headerNames(headers: MessageHeaders): string[] {
  const nameOf = (name: unknown): string =>
    typeof name === 'string' ? name : Buffer.from(name as Uint8Array).toString('utf8');
  if (headers instanceof Map) return [...headers.keys()].map(nameOf);
  if (Array.isArray(headers)) {
    return headers.flatMap((header: unknown) =>
      Array.isArray(header) ? [nameOf(header[0])] : Object.keys(header as object),
    );
  }
  return Object.keys(headers);
}
