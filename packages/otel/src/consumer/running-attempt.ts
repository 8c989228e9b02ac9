import { AsyncLocalStorage } from 'node:async_hooks';
import type { Context, Span } from '@opentelemetry/api';
import type { MessageSource, OutcomeEvent } from '@sendonce/consumer-dedup';
import type { ObservedMessage } from './consumer-contract.ts';

/** One message within one attempt. */
export interface Delivery {
  readonly message: ObservedMessage;
  /** The message's trace and baggage, and its span if it has one. */
  readonly context: Context;
  readonly span: Span | null;
  /** What a deduplicator made of it. */
  outcome: OutcomeEvent | null;
}

/**
 * Not OpenTelemetry's context, which does not propagate in a process that only exports metrics. Shared by all `Telemetry` instances, since the
 * consumer and its deduplicator may have different ones.
 */
const running = new AsyncLocalStorage<RunningAttempt>();

/** Lets the deduplicator's hooks add to the consumer's attempt, instead of tracing and counting its messages a second time. */
export class RunningAttempt {
  readonly deliveries: readonly Delivery[];
  #byOffset: ReadonlyMap<bigint | null, Delivery> | undefined;
  #isEnded = false;

  constructor(deliveries: readonly Delivery[]) {
    this.deliveries = deliveries;
  }

  /** The delivery of that message in the attempt that the caller is part of, if any. */
  static deliveryOf({ topic, partition, offset }: MessageSource): Delivery | undefined {
    const attempt = running.getStore();
    if (attempt === undefined || attempt.#isEnded) return undefined;
    attempt.#byOffset ??= new Map(attempt.deliveries.map((each) => [each.message.offset, each]));
    const delivery = attempt.#byOffset.get(offset);
    return delivery?.message.topic === topic && delivery.message.partition === partition ? delivery : undefined;
  }

  run(work: () => void): void {
    running.run(this, work);
  }

  end(): void {
    this.#isEnded = true;
  }
}
