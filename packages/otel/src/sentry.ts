// Sentry's propagator differs from OpenTelemetry's own in two ways:
//
// - From version 11, it writes headers only for the active context. For any other it prints a warning.
// - It writes `baggage` and `traceparent`, but reads neither a record's own `traceparent` nor other vendors' baggage. So what it writes
//   does not contain them, and must not replace them.

import { type Context, context, ROOT_CONTEXT } from '@opentelemetry/api';

const validTraceparent = /^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-|$)/;

/** Whether a propagator with these fields is Sentry's, or contains it. */
export function isSentry(fields: readonly string[]): boolean {
  return fields.includes('sentry-trace');
}

/** Activates `wanted`, and passes the active context to `inject`. That is a copy with Sentry's context manager, and the root without any. */
export function whileActive(wanted: Context, inject: (active: Context) => void): void {
  context.with(wanted, () => {
    const active = context.active();
    inject(active === ROOT_CONTEXT ? wanted : active);
  });
}

/** Returns the headers that the propagator has `written`, with what they lack of the record's own. `ownOf` reads one of those. */
export function keepingOwn(
  written: readonly (readonly [name: string, value: unknown])[],
  ownOf: (name: string) => string | undefined,
): [name: string, value: string][] {
  const headers = new Map<string, string>();
  for (const [name, value] of written) {
    // In a composite propagator, another one may have written the same header.
    const earlier = headers.get(name) ?? ownOf(name);
    headers.set(name, earlier === undefined ? String(value) : merged(name, String(value), earlier));
  }
  return [...headers];
}

function merged(name: string, written: string, earlier: string): string {
  if (name === 'traceparent') return validTraceparent.test(earlier.trim()) ? earlier : written;
  if (name !== 'baggage') return written;
  const entries = entriesOf(written);
  const keys = new Set(entries.map(keyOf));
  // Sentry's entries describe the trace in `sentry-trace`, so those of an earlier trace are dropped.
  const hasSentrys = entries.some(isSentrys);
  const kept = entriesOf(earlier).filter((entry) => !keys.has(keyOf(entry)) && !(hasSentrys && isSentrys(entry)));
  return [...kept, ...entries].join(',');
}

function isSentrys(entry: string): boolean {
  return entry.startsWith('sentry-');
}

function entriesOf(baggage: string): string[] {
  return baggage.split(',').flatMap((entry) => entry.trim() || []);
}

function keyOf(entry: string): string {
  return entry.split('=', 1)[0]!.trim();
}
