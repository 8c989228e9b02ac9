import type { TextMapGetter } from '@opentelemetry/api';
import { headerNames, headerValues, type MessageHeaders } from '@sendonce/consumer-dedup';

export interface HeaderGetter extends TextMapGetter<MessageHeaders> {
  get(headers: MessageHeaders, field: string): string | undefined;
}

/** W3C lets these fields repeat: their values are one list. Any other makes sense only once. */
const mayRepeat: ReadonlySet<string> = new Set(['tracestate', 'baggage']);
const keys = (headers: MessageHeaders): string[] => [...headerNames(headers)];

/** Returns a getter that matches header names exactly. */
export function exactGetter(onConflict: () => void): HeaderGetter {
  return { keys, get: (headers, field) => textOf(field, headerValues(headers, field), onConflict) };
}

/**
 * Returns a getter that falls back to names in any case. Other languages write names such as `X-B3-TraceId`, while JavaScript's
 * propagators ask for lower case. It runs after the exact getter, so it does not report that getter's conflicts again.
 */
export function anyCaseGetter(onConflict: () => void): HeaderGetter {
  return {
    keys,
    get: (headers, field) => {
      const names = new Set(headerNames(headers, (name) => name.toLowerCase() === field.toLowerCase()));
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
