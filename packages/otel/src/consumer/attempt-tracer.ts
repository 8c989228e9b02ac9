import {
  type Attributes,
  type Context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  trace,
} from '@opentelemetry/api';
import { serverAttributes } from '../attributes.ts';
import type { Described } from '../exception-recorder.ts';
import type { HeaderPropagation } from '../propagation.ts';
import { conventional, own } from '../semconv.ts';
import type { ObservedAttempt, ObservedConsumer, ObservedMessage } from './consumer-contract.ts';
import { failureInHeaders, type PreviousFailure } from './previous-failure.ts';
import { type ProcessSpans, validSpanContext } from './process-spans.ts';
import type { Delivery } from './running-attempt.ts';

/** The consumer marks `UnprocessableError` with this, so that it can be recognised without importing the class. */
const unprocessable = Symbol.for('@sendonce/consumer/UnprocessableError');

export interface AttemptTrace {
  /** What the spans of all its messages have in common. */
  readonly attributes: Attributes;
  readonly deliveries: readonly Delivery[];
  /** The handler runs in it. */
  readonly context: Context;
  /** `null` for a single message, whose handler runs in the message's own span. */
  readonly batchSpan: Span | null;
}

/** What a message's retry needs from its failed attempts. */
interface FailedAttempts {
  /** The trace that the first traced attempt started. Without trace headers, the retries continue it. */
  readonly started: Context | null;
  readonly latest: PreviousFailure | null;
}

/**
 * Starts the spans of a consumer's attempts. Their parents come from the messages alone, never from the active context.
 *
 * After a failed batch or shared transaction, every event that runs again by itself has `sendonce.retried`, even a healthy one. To find the
 * event that caused the failure, look for a span with `error.type` among those retries.
 */
export class AttemptTracer {
  readonly #spans: ProcessSpans;
  readonly #propagation: HeaderPropagation;
  /** False also if `recordExceptions` is a function, since that has not redacted the text in a retry topic's headers. */
  readonly #showsHeaderText: boolean;
  /** A message is the same object in its in-place retries, and its entry lasts no longer than it does. */
  readonly #failed = new WeakMap<ObservedMessage, FailedAttempts>();

  constructor(spans: ProcessSpans, headerPropagation: HeaderPropagation, showsHeaderText: boolean) {
    this.#spans = spans;
    this.#propagation = headerPropagation;
    this.#showsHeaderText = showsHeaderText;
  }

  start({ messages, isBatch, attempt, isGiveUp }: ObservedAttempt, consumer: ObservedConsumer): AttemptTrace {
    const isSingle = messages.length === 1;
    const shared = {
      [conventional.groupName]: consumer.groupId,
      [own.attempt]: attempt,
      ...(isGiveUp && { [own.givingUp]: true }),
    };
    const ofBatch = { ...shared, [conventional.batchMessageCount]: messages.length };
    const attributes = isBatch && isSingle ? ofBatch : shared;
    const deliveries = messages.map((message) => this.#deliver(message, consumer, attributes, attempt, isSingle));
    if (isSingle) return { attributes, deliveries, context: deliveries[0]!.context, batchSpan: null };
    const parent = commonContextOf(deliveries);
    const members = deliveries.flatMap(({ span }) => (span?.isRecording() ? [span] : []));
    const batchSpan = this.#spans.startBatch(messages[0]!, parent, members, ofBatch);
    this.#locate(batchSpan, consumer, messages[0]!);
    const context = batchSpan === null ? parent : trace.setSpan(parent, batchSpan);
    return { attributes, deliveries, context, batchSpan };
  }

  /**
   * Gives a failed message without a span one, if it is unprocessable. Its dead letter then continues that trace. Another failure is
   * shown by its retry's span, and a span for each would multiply those of an outage.
   */
  traceIfUnprocessable(
    delivery: Delivery,
    error: unknown,
    { attributes }: AttemptTrace,
    consumer: ObservedConsumer,
    durationMs: number,
  ): void {
    const { message, context } = delivery;
    try {
      if (delivery.span !== null || !(unprocessable in Object(error))) return;
      delivery.span = this.#spans.startAfterwards(message, context, attributes, durationMs);
      if (delivery.span !== null) delivery.context = trace.setSpan(context, delivery.span);
      this.#locate(delivery.span, consumer, message);
    } catch {
      // A failing tracer or keyAttribute costs only this span.
    }
  }

  /** Notes that a message's attempt has failed, traced or not. `errorType` is `undefined` if it waits, or only others in its batch are to blame. */
  failed({ message, context, span }: Delivery, errorType: string | undefined, exception: Described): void {
    const started = this.#failed.get(message)?.started ?? (span === null ? null : context);
    const latest: PreviousFailure | null = errorType === undefined ? null : { type: errorType, message: undefined };
    this.#failed.set(message, { started, latest });
    if (latest === null || exception === null) return;
    void Promise.resolve(exception).then((redacted) => {
      latest.message = redacted.message;
    });
  }

  #describeRetry(span: Span, previous: PreviousFailure | null): void {
    span.setAttribute(own.retried, true);
    if (previous === null) return;
    span.setAttribute(own.previousErrorType, previous.type);
    if (previous.message) span.setAttribute(own.previousErrorMessage, previous.message);
  }

  #locate(span: Span | null, consumer: ObservedConsumer, message: ObservedMessage): void {
    if (!span?.isRecording()) return;
    this.#spans.describe(span, {
      [conventional.clientId]: consumer.clientId ?? undefined,
      [conventional.clusterId]: consumer.clusterId?.() ?? undefined,
      ...serverAttributes(consumer.leader?.(message)),
    });
  }

  #deliver(
    message: ObservedMessage,
    consumer: ObservedConsumer,
    attributes: Attributes,
    attempt: number,
    isSingle: boolean,
  ): Delivery {
    let context = ROOT_CONTEXT;
    let creation: SpanContext | null = null;
    let span: Span | null = null;
    try {
      context = this.#propagation.extractInto(ROOT_CONTEXT, message.headers);
      creation = validSpanContext(context) ?? null;
      const failed = this.#failed.get(message);
      if (creation === null) context = failed?.started ?? context;
      const previous = failed?.latest ?? null;
      // A retry during an outage keeps its attempt's number. The halves of a failed batch are no retries: most of their messages are healthy.
      const isRetry = attempt > 1 || (isSingle && previous !== null);
      span = this.#spans.start(message, message, context, creation, attributes, isRetry);
      if (isRetry && span?.isRecording())
        this.#describeRetry(span, previous ?? failureInHeaders(message, this.#showsHeaderText));
      this.#locate(span, consumer, message);
    } catch {
      // A failing propagator, tracer or keyAttribute costs this span, and neither the metrics nor the rest of the batch.
    }
    return { message, creation, context: span === null ? context : trace.setSpan(context, span), span, outcome: null };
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
