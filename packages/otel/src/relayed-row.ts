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

const key = createContextKey('sendonce relayed row');
/** The manual's sampler keeps the traces that take this long. */
const lateAfterMs = 5_000;

/** A context with a row's facts. One exists for each row in flight, so it refers to its parent, where `setValue` would copy a map. */
export class RelayedRowContext implements Context {
  readonly #parent: Context;
  readonly #clock: Clock;
  readonly #committedAtMs: number;
  readonly #isResent: boolean;

  constructor(parent: Context, { ageMs, isResent }: RelayedRow, clock: Clock) {
    this.#parent = parent;
    this.#clock = clock;
    this.#committedAtMs = clock.elapsedMs() - ageMs;
    this.#isResent = isResent;
  }

  getValue(wanted: symbol): unknown {
    return wanted === key ? this : this.#parent.getValue(wanted);
  }

  setValue(name: symbol, value: unknown): Context {
    return this.#parent.setValue(key, this).setValue(name, value);
  }

  deleteValue(name: symbol): Context {
    return this.#parent.setValue(key, this).deleteValue(name);
  }

  /** Returns the attributes for a `send` span that ends now. */
  attributes(): Attributes {
    const isLate = this.#clock.elapsedMs() - this.#committedAtMs > lateAfterMs;
    return { ...(this.#isResent && { [own.retried]: true }), ...(isLate && { [own.outboxLate]: true }) };
  }
}

/** Returns what its row adds to a `send` span, if a relay has made the send. */
export function rowAttributes(ofSend: Context): Attributes | undefined {
  return (ofSend.getValue(key) as RelayedRowContext | undefined)?.attributes();
}
