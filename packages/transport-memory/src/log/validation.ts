import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { sequenceAfter } from '@sendonce/kafka-protocol/record-batch';
import type { ProfileRules } from '../config/profile.ts';
import type { ProducerBatchMetadata, ProducerEntry } from './producer-state.ts';

/** The producer ID, epoch and sequence range that identify a batch. */
export interface BatchNumbers {
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly isTransactional?: boolean;
}

/** What the leader does with a batch of an idempotent producer. */
export type ValidationResult =
  | { readonly kind: 'accept' }
  /** A duplicate, acknowledged with its original offsets. */
  | { readonly kind: 'duplicate'; readonly batch: ProducerBatchMetadata }
  | {
      readonly kind: 'refuse';
      readonly errorCode: number;
      readonly reason: string;
      /** The sequence number that would have been accepted, where there is one. */
      readonly expectedSequence: number | null;
    };

const accept: ValidationResult = { kind: 'accept' };

/** An entry without an epoch cannot be validated against. */
const noEpoch = -1;

// See rule M2.
/**
 * Checks a batch's epoch and sequence numbers, as one decision. `entry` is the partition's state for the producer ID, if any.
 *
 * | producer state | the batch has | result |
 * | --- | --- | --- |
 * | nothing | sequence 0 | accept |
 * | nothing | another sequence | `tutorial`: UNKNOWN_PRODUCER_ID (59), `kafka-4`: accept |
 * | a higher epoch | anything | INVALID_PRODUCER_EPOCH (47) |
 * | no open transaction | a transaction | `redpanda`: accept |
 * | a lower epoch | sequence 0 | accept, and forget the lower epoch |
 * | a lower epoch | another sequence | OUT_OF_ORDER_SEQUENCE_NUMBER (45) |
 * | the same epoch | the range of one of the last five batches | duplicate |
 * | the same epoch | the sequence after the last one | accept |
 * | the same epoch | anything else | OUT_OF_ORDER_SEQUENCE_NUMBER (45) |
 *
 * 59 means that the producer is unknown, 45 that a known producer sent an unexpected sequence number.
 */
export function validateBatch(
  entry: ProducerEntry | undefined,
  { producerEpoch, baseSequence, lastSequence, isTransactional }: BatchNumbers,
  rules: ProfileRules,
): ValidationResult {
  if (entry === undefined) {
    if (baseSequence === 0 || rules.unknownProducer === 'accept') return accept;
    return refuse(
      protocolErrorCodes.UNKNOWN_PRODUCER_ID,
      `the partition has no record of this producer id, and the batch starts at sequence ${baseSequence} instead of 0`,
      0,
    );
  }
  if (producerEpoch < entry.epoch) {
    return refuse(
      protocolErrorCodes.INVALID_PRODUCER_EPOCH,
      `epoch ${producerEpoch} is older than epoch ${entry.epoch}`,
      null,
    );
  }
  if (isTransactional && entry.transactionOffset === null && !rules.checksFirstOfTransaction) return accept;
  if (producerEpoch > entry.epoch) {
    if (baseSequence === 0 || entry.epoch === noEpoch) return accept;
    return refuse(
      protocolErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER,
      `epoch ${producerEpoch} is new and must start at sequence 0, not ${baseSequence}`,
      0,
    );
  }
  const known = entry.find(baseSequence, lastSequence);
  if (known !== undefined) return { kind: 'duplicate', batch: known };
  const expectedSequence = sequenceAfter(entry.lastSequence, 1);
  if (baseSequence === expectedSequence || entry.epoch === noEpoch) return accept;
  return refuse(
    protocolErrorCodes.OUT_OF_ORDER_SEQUENCE_NUMBER,
    `expected sequence ${expectedSequence}, the batch starts at ${baseSequence}`,
    expectedSequence,
  );
}

function refuse(errorCode: number, reason: string, expectedSequence: number | null): ValidationResult {
  return { kind: 'refuse', errorCode, reason, expectedSequence };
}
