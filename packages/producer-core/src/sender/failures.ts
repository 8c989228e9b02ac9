import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import {
  AuthorizationError,
  DeliveryError,
  type DeliveryErrorOptions,
  DeliveryTimeoutError,
  ProducerFencedError,
  ProtocolError,
  RecordTooLargeError,
  SendonceError,
  type TransportError,
} from '../errors.ts';
import type { ProducerBatch } from '../partition/batch.ts';
import type { Partition } from '../partition/partition.ts';
import type { ResolutionTrigger } from '../partition/resolution.ts';
import { describeAnswer, replyRow } from '../protocol/reply-table.ts';
import type { PartitionResult } from '../transport/transport.ts';

/** The errors a batch fails with: what happened, what is known of its fate, what to do. */

function placeOf({ partition }: ProducerBatch): string {
  return `${partition.topic.name}-${partition.index}`;
}

/** What every error of a batch says of it. An attempt that is under way counts. */
export function detailsOf(batch: ProducerBatch, cause: Error | null = batch.lastError): DeliveryErrorOptions {
  const { fate } = batch;
  return {
    fate: fate === 'not-stored' ? 'not-stored' : 'unknown',
    attempts: batch.attempts + (batch.attempt === null ? 0 : 1),
    topic: batch.partition.topic.name,
    partition: batch.partition.index,
    ...(cause === null ? {} : { cause }),
  };
}

function fateInWords({ fate }: DeliveryErrorOptions): string {
  return fate === 'not-stored'
    ? 'It is certainly not stored; sending it again is safe.'
    : 'It may be stored or not; before sending it again, look, or let the consumer deduplicate by a business key.';
}

export function deliveryTimeoutError(batch: ProducerBatch, deliveryTimeoutMs: number): DeliveryTimeoutError {
  const details = detailsOf(batch);
  const last = batch.lastError === null ? '' : ` Last problem: ${batch.lastError.message}`;
  return new DeliveryTimeoutError(
    `Not acknowledged by ${placeOf(batch)} within deliveryTimeoutMs (${deliveryTimeoutMs} ms), after ${details.attempts} attempts. ${fateInWords(details)}${last}`,
    details,
  );
}

/**
 * What was answered to one attempt. It says nothing of the record's fate, unlike the errors that callers get: another attempt may follow, and
 * who reads “sending it again is safe” meanwhile would store it twice.
 */
export function answerError(batch: ProducerBatch, { errorCode, errorMessage }: PartitionResult): ProtocolError {
  return new ProtocolError(
    `The broker answered ${describeAnswer(errorCode, errorMessage)} for ${placeOf(batch)}.`,
    errorCode,
  );
}

export function refusedError(batch: ProducerBatch, result: PartitionResult): DeliveryError {
  const details = detailsOf(batch, answerError(batch, result));
  const { action } = replyRow(result.errorCode);
  const advice = action === 'unknown-topic' ? ' Create the topic, or correct its name.' : '';
  return new DeliveryError(
    `The broker answered ${describeAnswer(result.errorCode, result.errorMessage)} for ${placeOf(batch)}. ${fateInWords(details)}${advice}`,
    { ...details, code: action === 'unknown-topic' ? 'UNKNOWN_TOPIC' : 'REFUSED' },
  );
}

export function tooLargeError(batch: ProducerBatch, result: PartitionResult): RecordTooLargeError {
  const details = detailsOf(batch, null);
  return new RecordTooLargeError(
    `The broker refused ${batch.recordCount === 1 ? 'a record' : 'a batch'} of ${batch.bytes.length} bytes for ${placeOf(batch)}: ` +
      `${describeAnswer(result.errorCode, result.errorMessage)}. ${fateInWords(details)} Send less, or raise the topic's max.message.bytes.`,
    details,
  );
}

const missingRights = new Map<number, string>([
  [protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, 'WRITE on the topic'],
  [protocolErrorCodes.CLUSTER_AUTHORIZATION_FAILED, 'IDEMPOTENT_WRITE on the cluster'],
  [protocolErrorCodes.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'WRITE and DESCRIBE on the transactional id'],
]);

export function authorizationError(batch: ProducerBatch, result: PartitionResult): AuthorizationError {
  const details = detailsOf(batch, null);
  return new AuthorizationError(
    `This client may not write to ${placeOf(batch)}: ${describeAnswer(result.errorCode, result.errorMessage)}. ` +
      `${fateInWords(details)} Grant it ${missingRights.get(result.errorCode)}.`,
    details,
  );
}

export function fencedError(batch: ProducerBatch, result: PartitionResult): ProducerFencedError {
  return new ProducerFencedError(
    `Another producer has taken over producer id ${batch.producerId}: the broker no longer takes epoch ${batch.epoch}. This producer has stopped.`,
    detailsOf(batch, answerError(batch, result)),
  );
}

export function lostError(batch: ProducerBatch, error: TransportError): DeliveryError {
  const details = detailsOf(batch, error);
  return new DeliveryError(`${placeOf(batch)} can't be written to: ${error.message} ${fateInWords(details)}`, {
    ...details,
    code: error.code,
  });
}

export function uncertainError(batch: ProducerBatch): DeliveryError {
  const details = detailsOf(batch);
  return new DeliveryError(
    `${placeOf(batch)} had to go on with new numbers, and this batch may be stored under its old ones, or still be on its way there. ${fateInWords(details)}`,
    { ...details, code: 'UNCERTAIN' },
  );
}

/** Why a transaction can't be committed although no caller was told of a failure yet. */
export function missingBatchError({ name }: Partition, trigger: ResolutionTrigger, cause: Error | null): SendonceError {
  return new SendonceError(
    `A batch for ${name} may be missing (${trigger}).${cause === null ? '' : ` ${cause.message}`}`,
    {
      code: 'BATCH_MISSING',
      retriable: true,
      cause,
    },
  );
}

export function overtakenError(batch: ProducerBatch): DeliveryError {
  const details = detailsOf(batch);
  return new DeliveryError(
    `${placeOf(batch)} stored a later batch without this one, because it had lost what it knew of the producer: look for an unclean election. ` +
      `${fateInWords(details)} Sent again, it comes after the later one.`,
    { ...details, code: 'OVERTAKEN' },
  );
}

export function compressionError(batch: ProducerBatch, codec: string, cause: unknown): DeliveryError {
  return new DeliveryError(`Codec ${codec} failed to compress a batch. Nothing of it was sent.`, {
    code: 'COMPRESSION_FAILED',
    fate: 'not-stored',
    attempts: batch.attempts,
    topic: batch.partition.topic.name,
    partition: batch.partition.index,
    cause,
  });
}

/** A batch of a transaction that can't be committed. It may be stored; nobody who reads committed records will see it. */
export function droppedBatchError(batch: ProducerBatch, cause: Error): DeliveryError {
  return abortedError(detailsOf(batch, cause), cause);
}

/** A record of such a transaction that got into no batch. */
export function droppedError(
  place: { readonly topic: string; readonly partition: number },
  cause: Error,
): DeliveryError {
  return abortedError({ ...place, fate: 'not-stored', attempts: 0, cause }, cause);
}

function abortedError(details: DeliveryErrorOptions, cause: Error): DeliveryError {
  const message = `The record’s transaction is aborted, and nobody who reads committed records will see it: ${cause.message}`;
  return new DeliveryError(message, { ...details, code: 'TRANSACTION_ABORTED' });
}

export function closedError(batch: ProducerBatch): DeliveryError {
  const details = detailsOf(batch);
  return new DeliveryError(`The producer was closed before ${placeOf(batch)} acknowledged. ${fateInWords(details)}`, {
    ...details,
    code: 'PRODUCER_CLOSED',
  });
}

export function internalError(cause: unknown): SendonceError {
  return new SendonceError(
    'The producer found a state that should be impossible, and stopped. Please report it with the cause below.',
    { code: 'INTERNAL', cause },
  );
}
