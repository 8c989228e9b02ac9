// A record's headers may have a trace context already. One that the caller has written is kept, as is that of a relayed row or a dead
// letter. But a handler that passes on its event's headers copies the previous service's context too. If that were kept, the next service's
// spans would descend from the previous service's, and the trace would skip this one.

import { type Context, propagation, ROOT_CONTEXT, type SpanContext, trace } from '@opentelemetry/api';
import type { ProducerRecord, RecordHeaders } from '@sendonce/producer-core';
import { isForwarded } from '@sendonce/producer-core/transport';
import type { ProcessSpans } from './consumer/process-spans.ts';
import type { HeaderPropagation } from './propagation.ts';

/** Where in a trace a new record belongs. */
export interface RecordOrigin {
  /** The context to send the record in. */
  readonly context: Context;
  /** The context in the record's headers, if they keep it. */
  readonly kept: SpanContext | null;
  /** Whether the headers have a context that must be replaced. */
  readonly isPassedOn: boolean;
}

/** Tells a trace context that was copied from a consumed record from one that the record should keep. */
export class RecordOrigins {
  readonly #propagation: HeaderPropagation;
  readonly #spans: ProcessSpans;
  readonly #writesHeaders: boolean;

  constructor(headerPropagation: HeaderPropagation, spans: ProcessSpans, writesHeaders: boolean) {
    this.#propagation = headerPropagation;
    this.#spans = spans;
    this.#writesHeaders = writesHeaders;
  }

  /** Whether a handler may be running even though no context is active, as for a batch of a deduplicator alone. */
  get mayLackContext(): boolean {
    return this.#spans.isHandlingAlone;
  }

  of(record: ProducerRecord, active: Context): RecordOrigin {
    const { headers } = record;
    const supplied = this.#propagation.isPresent(headers) ? this.#propagation.extract(headers) : null;
    const handler = supplied === null ? null : this.#handlerThatCopied(record, supplied, active);
    if (handler === null) return { context: active, kept: supplied, isPassedOn: false };
    return { context: this.#withBaggageOf(headers, handler), kept: null, isPassedOn: true };
  }

  #handlerThatCopied(record: ProducerRecord, supplied: SpanContext, active: Context): Context | null {
    const caller = trace.getSpanContext(active);
    if (!this.#writesHeaders || caller?.spanId === supplied.spanId || isForwarded(record)) return null;
    const handling = this.#spans.contextOfMessageFrom(supplied);
    // A batch's handler runs in a trace of its own, so the record continues that of the message whose headers it has.
    if (handling !== null) return trace.getSpanContext(handling)?.traceId === caller?.traceId ? active : handling;
    // Under another library's consumer, only the type tells: a propagator writes text, and a consumer delivers bytes.
    return caller?.traceId === supplied.traceId && this.#propagation.isInBytes(record.headers!) ? active : null;
  }

  /** The header `baggage` is written anew, and must not lose entries that the handler's context lacks. */
  #withBaggageOf(headers: RecordHeaders | undefined, handler: Context): Context {
    const copied = propagation.getBaggage(this.#propagation.extractInto(ROOT_CONTEXT, headers));
    if (copied === undefined) return handler;
    const entries = [...copied.getAllEntries(), ...(propagation.getBaggage(handler)?.getAllEntries() ?? [])];
    return propagation.setBaggage(handler, propagation.createBaggage(Object.fromEntries(entries)));
  }
}
