import { type Context, context, type Link, type Span, SpanKind, trace } from '@opentelemetry/api';
import type { ProducerInfo, TransactionEnd, TransactionInfo } from '@sendonce/producer-core';
import { transactionErrorTypeOf } from '../error-type.ts';
import { markFailed } from '../failed-span.ts';
import { Pacer } from '../pacer.ts';
import { conventional, kafka, own } from '../semconv.ts';
import type { SpanPorts } from '../span-ports.ts';
import { isTracingSuppressed } from '../suppression.ts';
import { isTraceKept } from '../trace-kept.ts';

interface OpenTransaction {
  readonly span: Span;
  /** The span that was active when it began. */
  readonly around: Span | undefined;
}

/** Where the span of a send belongs. */
export interface SendParent {
  readonly parent: Context;
  readonly links: readonly Link[];
}

/** A span for each transaction, from its begin to its end. A producer has one at a time, and what it sends meanwhile belongs to it. */
export class TransactionSpans {
  readonly #ports: SpanPorts;
  readonly #roots: Pacer;
  readonly #open = new Map<ProducerInfo, OpenTransaction>();

  constructor(ports: SpanPorts) {
    this.#ports = ports;
    this.#roots = new Pacer(ports.options.rootSpansPerSecond, performance.now());
  }

  get open(): number {
    return this.#open.size;
  }

  /** In the context of whoever began it. */
  started({ producer, transactionalId }: TransactionInfo): void {
    const active = context.active();
    if (isTracingSuppressed(active) || !(isTraceKept(active) ?? this.#roots.pickAt(performance.now()))) return;
    const span = this.#ports.providers.tracer.startSpan(
      'transaction',
      {
        kind: SpanKind.INTERNAL,
        startTime: this.#ports.clock.now(),
        attributes: this.#ports.named({
          [conventional.systemName]: kafka,
          [conventional.operationName]: 'transaction',
          [conventional.clientId]: producer.clientId,
          [own.transactionalId]: transactionalId,
        }),
      },
      active,
    );
    this.#open.set(producer, { span, around: trace.getSpan(active) });
  }

  /**
   * A send is the child of its transaction, unless the caller has opened a span for it since: then it is that one's, with a link to the
   * transaction.
   */
  parentOf(producer: ProducerInfo, active: Context): SendParent {
    const transaction = this.#open.get(producer);
    if (transaction === undefined) return { parent: active, links: [] };
    const { span, around } = transaction;
    const callers = trace.getSpan(active);
    if (callers === undefined || callers === around) return { parent: trace.setSpan(active, span), links: [] };
    const links = span.isRecording()
      ? [{ context: span.spanContext(), attributes: { [own.link]: 'transaction' } }]
      : [];
    return { parent: active, links };
  }

  ended({ producer }: TransactionInfo, { outcome, error }: TransactionEnd): void {
    const transaction = this.#open.get(producer);
    if (transaction === undefined) return;
    this.#open.delete(producer);
    const { span } = transaction;
    span.setAttribute(own.transactionOutcome, outcome);
    if (error !== null) markFailed(span, transactionErrorTypeOf(error));
    span.end(this.#ports.clock.now());
  }

  /** Ends what is still open, of one producer or of all. */
  abandon(producer: ProducerInfo | null): void {
    for (const [owner, { span }] of this.#open) {
      if (producer !== null && owner !== producer) continue;
      span.end(this.#ports.clock.now());
      this.#open.delete(owner);
    }
  }
}
