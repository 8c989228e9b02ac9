// Which sends an epoch bump affected, and how their traces show it.
//
// A send that fails with sequence numbers is usually the cause, but the bump comes later, when the partition knows that the broker
// lacks the batch. The send's span has ended by then, so the bump becomes a span below it. Batches that go on after the bump are
// still open, so they get its reason as an attribute.

import { type HrTime, ROOT_CONTEXT, type SpanContext, SpanKind, trace } from '@opentelemetry/api';
import type { AttemptInfo, BatchInfo, ProducerEvent, ProducerInfo } from '@sendonce/producer-core';
import { conventional, kafka, own } from '../semconv.ts';
import type { SpanPorts } from '../span-ports.ts';
import type { BatchFacts } from './batch-facts.ts';

export type EpochBumped = Extract<ProducerEvent, { readonly type: 'epoch-bumped' }>;
type TopicPartition = Pick<BatchInfo, 'topic' | 'partition'>;

interface FailedSend {
  readonly span: SpanContext;
  readonly failedAt: HrTime;
}

interface PartitionHistory {
  /** The sends that have failed since the partition last assigned sequence numbers, one for each trace ID. */
  readonly failed: Map<string, FailedSend>;
  /** The last bump's reason, and when the first batch after it left. */
  bump: { readonly reason: string; resumedAtMs: number | null } | null;
}

/** Keeps a history only for partitions between a failure or a bump and their return to normal. */
export class EpochBumps {
  readonly #ports: SpanPorts;
  readonly #histories = new Map<ProducerInfo, Map<string, PartitionHistory>>();

  constructor(ports: SpanPorts) {
    this.#ports = ports;
  }

  /** Must be called before the send's span ends. */
  sendFailed(facts: BatchFacts, span: SpanContext): void {
    if (facts.baseSequence < 0) return;
    const { failed, bump } = this.#open(facts.batch.producer, facts.batch);
    // No batch has left since the bump, so this one was waiting for its new sequence numbers.
    if (bump?.resumedAtMs === null) facts.epochBumpReason = bump.reason;
    else if (!failed.has(span.traceId)) failed.set(span.traceId, { span, failedAt: this.#ports.clock.now() });
  }

  bumped(event: EpochBumped, producer: ProducerInfo): void {
    const history = this.#open(producer, event);
    history.bump = { reason: event.trigger, resumedAtMs: null };
    for (const send of history.failed.values()) this.#traceBelow(send, event, producer);
    history.failed.clear();
  }

  batchDrained(facts: BatchFacts): void {
    const { batch } = facts;
    const history = this.#find(batch);
    if (history === undefined) return;
    // The partition assigns sequence numbers again, so the sends that have failed needed no bump.
    history.failed.clear();
    const { bump } = history;
    if (bump !== null && (bump.resumedAtMs === null || batch.createdAtMs <= bump.resumedAtMs)) {
      facts.epochBumpReason = bump.reason;
      return;
    }
    const histories = this.#histories.get(batch.producer)!;
    histories.delete(keyOf(batch));
    if (histories.size === 0) this.#histories.delete(batch.producer);
  }

  attemptStarted({ batch, startedAtMs }: AttemptInfo): void {
    const bump = this.#find(batch)?.bump;
    if (bump) bump.resumedAtMs ??= startedAtMs;
  }

  /** Forgets one producer, or all. */
  forget(producer: ProducerInfo | null): void {
    if (producer === null) this.#histories.clear();
    else this.#histories.delete(producer);
  }

  #find(batch: BatchInfo): PartitionHistory | undefined {
    return this.#histories.get(batch.producer)?.get(keyOf(batch));
  }

  #open(producer: ProducerInfo, partition: TopicPartition): PartitionHistory {
    const histories = this.#histories.get(producer) ?? new Map<string, PartitionHistory>();
    this.#histories.set(producer, histories);
    const history = histories.get(keyOf(partition)) ?? { failed: new Map(), bump: null };
    histories.set(keyOf(partition), history);
    return history;
  }

  #traceBelow({ span, failedAt }: FailedSend, event: EpochBumped, { clientId }: ProducerInfo): void {
    const { providers, named, clock } = this.#ports;
    const attributes = named({
      [conventional.systemName]: kafka,
      [conventional.operationName]: 'epoch_bump',
      [conventional.destinationName]: event.topic,
      [conventional.partitionId]: String(event.partition),
      [conventional.clientId]: clientId,
      [own.epochBumpReason]: event.trigger,
      [own.producerId]: String(event.producerId),
      [own.producerEpoch]: event.epoch,
    });
    const options = { kind: SpanKind.INTERNAL, startTime: failedAt, attributes };
    const parent = trace.setSpanContext(ROOT_CONTEXT, span);
    providers.tracer.startSpan(`epoch_bump ${event.topic}`, options, parent).end(clock.now());
  }
}

const keyOf = ({ topic, partition }: TopicPartition): string => `${partition} ${topic}`;
