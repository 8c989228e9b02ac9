import { type Attributes, type Context, propagation, ROOT_CONTEXT, type Span, trace } from '@opentelemetry/api';
import { serverAttributes } from '../attributes.ts';
import type { HeaderPropagation } from '../propagation.ts';
import { conventional, own } from '../semconv.ts';
import type { ObservedAttempt, ObservedConsumer, ObservedMessage } from './consumer-contract.ts';
import { type ProcessSpans, validSpanContext } from './process-spans.ts';
import type { Delivery } from './running-attempt.ts';

export interface AttemptTrace {
  readonly deliveries: readonly Delivery[];
  /** The handler runs in it. */
  readonly context: Context;
  /** `null` for a single message, whose handler runs in the message's own span. */
  readonly batchSpan: Span | null;
}

/** Starts the spans of a consumer's attempts. Their parents come from the messages alone, never from the active context. */
export class AttemptTracer {
  readonly #spans: ProcessSpans;
  readonly #propagation: HeaderPropagation;
  /** For a failed message without trace headers: the trace that its first attempt started, which its retries continue. */
  readonly #started = new WeakMap<ObservedMessage, Context>();

  constructor(spans: ProcessSpans, headerPropagation: HeaderPropagation) {
    this.#spans = spans;
    this.#propagation = headerPropagation;
  }

  start({ messages, isBatch, attempt }: ObservedAttempt, consumer: ObservedConsumer): AttemptTrace {
    const isSingle = messages.length === 1;
    const shared = { [conventional.groupName]: consumer.groupId, [own.attempt]: attempt };
    const ofBatch = { ...shared, [conventional.batchMessageCount]: messages.length };
    const deliveries = messages.map((message) =>
      this.#deliver(message, consumer, isBatch && isSingle ? ofBatch : shared),
    );
    if (isSingle) return { deliveries, context: deliveries[0]!.context, batchSpan: null };
    const parent = commonContextOf(deliveries);
    const members = deliveries.flatMap(({ span }) => (span?.isRecording() ? [span] : []));
    const batchSpan = this.#spans.startBatch(messages[0]!, parent, members, ofBatch);
    this.#locate(batchSpan, consumer, messages[0]!);
    return { deliveries, context: batchSpan === null ? parent : trace.setSpan(parent, batchSpan), batchSpan };
  }

  failed({ message, context, span }: Delivery): void {
    if (span !== null && !this.#started.has(message)) this.#started.set(message, context);
  }

  #locate(span: Span | null, consumer: ObservedConsumer, message: ObservedMessage): void {
    if (!span?.isRecording()) return;
    this.#spans.describe(span, {
      [conventional.clientId]: consumer.clientId ?? undefined,
      [conventional.clusterId]: consumer.clusterId?.() ?? undefined,
      ...serverAttributes(consumer.leader?.(message)),
    });
  }

  #deliver(message: ObservedMessage, consumer: ObservedConsumer, attributes: Attributes): Delivery {
    let context = ROOT_CONTEXT;
    let span: Span | null = null;
    try {
      context = this.#propagation.extractInto(ROOT_CONTEXT, message.headers);
      const creation = validSpanContext(context) ?? null;
      if (creation === null) context = this.#started.get(message) ?? context;
      span = this.#spans.start(message, message, context, creation, attributes);
      this.#locate(span, consumer, message);
    } catch {
      // A failing propagator, tracer or keyAttribute costs this span, and neither the metrics nor the rest of the batch.
    }
    return { message, context: span === null ? context : trace.setSpan(context, span), span, outcome: null };
  }
}

/** A batch continues a trace, or has a baggage entry, only if all its messages do: one request's data must not pass for another's. */
function commonContextOf(deliveries: readonly Delivery[]): Context {
  const contexts = deliveries.map(({ context }) => context);
  const first = contexts[0]!;
  const traceId = validSpanContext(first)?.traceId;
  const isOneTrace = contexts.every((each) => validSpanContext(each)?.traceId === traceId);
  const parent = isOneTrace ? propagation.deleteBaggage(first) : ROOT_CONTEXT;
  const entries = (propagation.getBaggage(first)?.getAllEntries() ?? []).filter(([name, { value }]) =>
    contexts.every((each) => propagation.getBaggage(each)?.getEntry(name)?.value === value),
  );
  if (entries.length === 0) return parent;
  return propagation.setBaggage(parent, propagation.createBaggage(Object.fromEntries(entries)));
}
