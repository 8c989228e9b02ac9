import {
  type Attributes,
  type Context,
  type HrTime,
  type Link,
  type Span,
  SpanKind,
  type SpanOptions,
  trace,
} from '@opentelemetry/api';
import type { AttemptInfo, AttemptOutcome, BatchInfo, BatchOutcome } from '@sendonce/producer-core';
import { serverAttributes } from '../attributes.ts';
import { errorTypeOf, otherError } from '../error-type.ts';
import { markFailed } from '../failed-span.ts';
import { conventional, kafka, own } from '../semconv.ts';
import type { SpanPorts } from '../span-ports.ts';
import type { BatchFacts, BatchMember } from './batch-facts.ts';
import { factAttributes, outcomeAttributes, sequenceAttributes } from './delivery-attributes.ts';
import { retryClassOf } from './retry-class.ts';

/** Backends show few links, and the SDK keeps the last 128 it is given. */
const linksMax = 64;

interface OpenAttempt {
  readonly number: number;
  readonly startedAt: HrTime;
  readonly backoffMs: number | null;
  readonly server: Attributes;
  span: Span | null;
}

/**
 * The spans of one batch: `produce`, the child of its first record that is traced, with links to the others, and one `attempt` each below it.
 * Links alone would not do: Zipkin drops them, and a root span would be sampled on its own.
 */
export class BatchTrace {
  readonly span: Span;
  readonly #context: Context;
  readonly #ports: SpanPorts;
  readonly #facts: BatchFacts;
  readonly #open = new Map<AttemptInfo, OpenAttempt>();
  #hasEnded = false;

  constructor(ports: SpanPorts, facts: BatchFacts, members: readonly BatchMember[]) {
    this.#ports = ports;
    this.#facts = facts;
    const [first, ...others] = members;
    const links: Link[] = others
      .slice(0, linksMax)
      .flatMap(({ span }) => (span === null ? [] : [{ context: span.spanContext() }]));
    const { batch, whole } = facts;
    if (whole !== null && whole.span !== null) {
      links.push({ context: whole.span.spanContext(), attributes: { [own.link]: 'split-from' } });
    }
    this.span = this.#start(
      'produce',
      first!.context,
      {
        [conventional.batchMessageCount]: batch.recordCount,
        [own.batchSizeBytes]: batch.sizeBytes,
      },
      { links },
    );
    facts.span = this.span;
    this.#context = trace.setSpan(first!.context, this.span);
    // The other way round too: a backend shows a link where it starts only.
    for (const { span } of others)
      span?.addLink({ context: this.span.spanContext(), attributes: { [own.link]: 'batch' } });
  }

  get isOver(): boolean {
    return this.#hasEnded && this.#open.size === 0;
  }

  /** The batch was resequenced after an epoch bump. */
  renumbered(): void {
    this.event('sendonce.renumbered', sequenceAttributes(this.#facts.batch));
  }

  event(name: string, attributes: Attributes): void {
    if (!this.#hasEnded) this.span.addEvent(name, attributes, this.#ports.clock.now());
  }

  /** Before the attempt's facts are known. */
  attemptStarted(attempt: AttemptInfo): void {
    const { attempts, lastEndedAtMs, lastErrorType, lastClass } = this.#facts;
    const isRepeat = attempts > 0;
    const backoffMs = isRepeat && lastEndedAtMs !== null ? Math.max(0, attempt.startedAtMs - lastEndedAtMs) : null;
    const server = serverAttributes(attempt.batch.producer.broker?.(attempt.brokerId));
    this.#facts.server = server;
    const startedAt = this.#ports.clock.now();
    const open: OpenAttempt = { number: attempts + 1, startedAt, backoffMs, server, span: null };
    this.#open.set(attempt, open);
    if (isRepeat) {
      this.event('sendonce.retry', {
        [own.attempt]: attempts,
        ...(lastErrorType === null ? {} : { [conventional.errorType]: lastErrorType }),
        ...(lastClass === null ? {} : { [own.retryClass]: lastClass }),
        ...(backoffMs === null ? {} : { [own.backoffMs]: backoffMs }),
      });
    }
    const { attemptSpans } = this.#ports.options;
    if (attemptSpans === 'always' || (attemptSpans === 'on-retry' && isRepeat))
      open.span = this.#startAttempt(attempt, open);
  }

  attemptEnded(attempt: AttemptInfo, outcome: AttemptOutcome): void {
    const open = this.#open.get(attempt);
    if (open === undefined) return;
    this.#open.delete(attempt);
    const failed = outcome.effect !== 'stored';
    // With `on-retry` a first attempt gets its span once it is known to have failed: its start is in the past then.
    if (failed && this.#ports.options.attemptSpans === 'on-retry') open.span ??= this.#startAttempt(attempt, open);
    const { span } = open;
    if (outcome.action === 'duplicate') {
      this.event('sendonce.duplicate_acknowledged', {
        [own.duplicate]: 'confirmed',
        [own.duplicateEvidence]: 'duplicate-answer',
      });
    }
    if (span === null) return;
    if (failed) {
      span.setAttribute(own.retryClass, retryClassOf(outcome));
      markFailed(span, outcome.errorName ?? otherError);
    } else span.setAttribute(own.duplicate, outcome.action === 'duplicate' ? 'confirmed' : this.#facts.duplicate);
    span.end(this.#ports.clock.now());
  }

  /** Its records continue in parts, which link here. */
  split(parts: readonly BatchInfo[]): void {
    this.event('sendonce.batch_split', {
      [conventional.batchMessageCount]: parts.map(({ recordCount }) => recordCount),
    });
    this.#end();
  }

  settled({ error, baseOffset }: BatchOutcome): void {
    const { partition } = this.#facts.batch;
    this.span.setAttributes(
      this.#ports.named(outcomeAttributes(error, { partition, offset: baseOffset }, this.#facts)),
    );
    if (error !== null) markFailed(this.span, errorTypeOf(error, this.#facts.lastErrorType));
    this.#end();
  }

  /** Ends whatever is open: the producer is closed, or telemetry is switched off. */
  abandon(): void {
    for (const { span } of this.#open.values()) span?.end(this.#ports.clock.now());
    this.#open.clear();
    if (!this.#hasEnded) this.#end();
  }

  #end(): void {
    this.#hasEnded = true;
    this.span.setAttributes(factAttributes(this.#facts));
    this.span.end(this.#ports.clock.now());
  }

  #startAttempt({ brokerId }: AttemptInfo, { number, startedAt, backoffMs, server }: OpenAttempt): Span {
    return this.#start(
      'attempt',
      this.#context,
      {
        [own.attempt]: number,
        [own.brokerId]: brokerId,
        ...server,
        ...(number > 1 ? { [own.resendCount]: number - 1 } : {}),
        ...(backoffMs === null ? {} : { [own.backoffMs]: backoffMs }),
      },
      { startTime: startedAt },
    );
  }

  #start(operation: string, parent: Context, attributes: Attributes, options: SpanOptions): Span {
    const { batch } = this.#facts;
    return this.#ports.providers.tracer.startSpan(
      `${operation} ${batch.topic}`,
      {
        startTime: this.#ports.clock.now(),
        ...options,
        kind: SpanKind.CLIENT,
        attributes: this.#ports.named({
          [conventional.systemName]: kafka,
          [conventional.operationName]: operation,
          [conventional.destinationName]: batch.topic,
          [conventional.partitionId]: String(batch.partition),
          [conventional.clientId]: batch.producer.clientId,
          [conventional.clusterId]: batch.producer.clusterId?.() ?? undefined,
          ...sequenceAttributes(batch),
          ...attributes,
        }),
      },
      parent,
    );
  }
}
