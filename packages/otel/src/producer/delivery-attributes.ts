// A batch's spans are in the trace of its first traced record, and Zipkin drops the links from the other records. So when a
// delivery was eventful, every record's span repeats the facts as attributes. An uneventful delivery gets none of those.

import type { Attributes } from '@opentelemetry/api';
import type { BatchInfo, RecordMetadata } from '@sendonce/producer-core';
import { offsetShown } from '../attributes.ts';
import { errorTypeOf } from '../error-type.ts';
import { conventional, own } from '../semconv.ts';
import type { BatchFacts } from './batch-facts.ts';

/** The attributes of a batch's delivery, for its own span and those of its records. */
export function factAttributes(facts: BatchFacts | null): Attributes {
  if (facts === null) return {};
  const attributes: Attributes = {
    [own.attempts]: facts.attemptsStarted,
    [own.retried]: facts.attemptsStarted > 1,
    [own.duplicate]: facts.duplicate,
    ...facts.server,
  };
  if (facts.retryClasses.length > 0) attributes[own.retryClasses] = [...facts.retryClasses];
  if (facts.evidence !== null) attributes[own.duplicateEvidence] = facts.evidence;
  if (facts.queueMs !== null) attributes[own.queueMs] = facts.queueMs;
  if (facts.epochBumps > 0) attributes[own.epochBumps] = facts.epochBumps;
  if (facts.errorTypes !== null) attributes[own.retryErrors] = [...facts.errorTypes];
  if (facts.epochBumpReason !== null) attributes[own.epochBumpReason] = facts.epochBumpReason;
  const isEventful = facts.errorTypes !== null || facts.epochBumpReason !== null || facts.attemptsOut > 0;
  if (!isEventful) return attributes;
  if (facts.span !== null) attributes[own.batchTraceId] = facts.span.spanContext().traceId;
  return Object.assign(attributes, sequenceAttributes(facts));
}

/** How a record or a batch ended: the same error on both. */
export function outcomeAttributes(
  error: Error | null,
  metadata: Pick<RecordMetadata, 'partition' | 'offset'> | null,
  facts: BatchFacts | null,
): Attributes {
  if (error !== null) {
    const { deliveryStatus, partition, cause } = error as {
      deliveryStatus?: unknown;
      partition?: unknown;
      cause?: unknown;
    };
    // A record without an attempt has only the cause to say what it waited for.
    const lastErrorType = facts?.lastErrorType ?? (cause === undefined ? null : errorTypeOf(cause));
    return {
      ...(lastErrorType === null ? {} : { [own.lastErrorType]: lastErrorType }),
      ...(typeof deliveryStatus === 'string' ? { [own.fate]: deliveryStatus } : {}),
      ...(typeof partition === 'number' && partition >= 0 ? { [conventional.partitionId]: String(partition) } : {}),
    };
  }
  const offset = metadata === null ? undefined : offsetShown(metadata.offset);
  return {
    ...(metadata === null ? {} : { [conventional.partitionId]: String(metadata.partition) }),
    ...(offset === undefined ? {} : { [conventional.offset]: offset }),
  };
}

/** The producer ID is text, since it has 64 bits. */
export function sequenceAttributes({
  producerId,
  epoch,
  baseSequence,
}: Pick<BatchInfo, 'producerId' | 'epoch' | 'baseSequence'>): Attributes {
  if (baseSequence < 0) return {};
  return { [own.producerId]: String(producerId), [own.producerEpoch]: epoch, [own.baseSequence]: baseSequence };
}
