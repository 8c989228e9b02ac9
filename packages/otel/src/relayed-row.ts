import { type Attributes, type Context, createContextKey } from '@opentelemetry/api';
import type { Clock } from './clock.ts';
import { own } from './semconv.ts';

// During an outage, the relay sends one event of each record key, and the others wait behind it in the outbox. They are then sent at the
// first attempt, so the producer alone would show them as healthy. The relay's hook passes what it knows to the `send` span in the context.

/** What a relay of `@sendonce/outbox` knows about the row that it sends. */
export interface RelayedRow {
  readonly ageMs: number;
  readonly isResent: boolean;
}

interface RelayedSend {
  readonly isResent: boolean;
  readonly committedAtMs: number;
  /** The clock of `committedAtMs`. The producer may have another telemetry, with another clock. */
  readonly clock: Clock;
}

const key = createContextKey('sendonce relayed row');
/** The manual's sampler keeps the traces that take this long. */
const lateAfterMs = 5_000;

export function withRelayedRow(context: Context, { ageMs, isResent }: RelayedRow, clock: Clock): Context {
  return context.setValue(key, { isResent, committedAtMs: clock.elapsedMs() - ageMs, clock } satisfies RelayedSend);
}

/** Returns the attributes that its row adds to a `send` span that ends now, or `null` if there are none. */
export function rowAttributes(ofSend: Context): Attributes | null {
  const send = ofSend.getValue(key) as RelayedSend | undefined;
  if (send === undefined) return null;
  const isLate = send.clock.elapsedMs() - send.committedAtMs > lateAfterMs;
  if (!isLate && !send.isResent) return null;
  return { ...(send.isResent && { [own.retried]: true }), ...(isLate && { [own.outboxLate]: true }) };
}
