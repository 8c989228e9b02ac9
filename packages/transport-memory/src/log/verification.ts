import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { RecordBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerEntry } from './producer-state.ts';

/** A leader's state for a transaction from its verification request until the first batch is appended. */
interface Verification {
  readonly epoch: number;
  /** The lowest sequence number awaiting verification; a later batch must not be appended before it. */
  lowestSequence: number;
  /** With transaction version 2 each transaction has an epoch of its own, whose sequences begin at 0. */
  readonly startsAtZero: boolean;
}

/** Why a leader does not store a batch. */
export interface TransactionFault {
  readonly errorCode: number;
  readonly reason: string;
}

const { INVALID_TXN_STATE, OUT_OF_ORDER_SEQUENCE_NUMBER } = protocolErrorCodes;

/** Whether a batch belongs to a transaction that has records in the partition. */
export function isInOpenTransaction(
  entry: ProducerEntry | undefined,
  { producerEpoch }: Pick<RecordBatchHeader, 'producerEpoch'>,
): boolean {
  return entry !== undefined && entry.transactionOffset !== null && entry.epoch === producerEpoch;
}

/**
 * A leader's transaction verification guards by producer ID (KIP-890). A marker clears the guard, so that a batch still
 * awaiting verification is rejected instead of starting a hanging transaction.
 */
export class Verifications {
  readonly #byProducer = new Map<bigint, Verification>();

  begin({ producerId, producerEpoch, baseSequence }: RecordBatchHeader, startsAtZero: boolean): void {
    const known = this.#byProducer.get(producerId);
    if (known?.epoch === producerEpoch) known.lowestSequence = Math.min(known.lowestSequence, baseSequence);
    else this.#byProducer.set(producerId, { epoch: producerEpoch, lowestSequence: baseSequence, startsAtZero });
  }

  forget(producerId: bigint): void {
    this.#byProducer.delete(producerId);
  }

  clear(): void {
    this.#byProducer.clear();
  }

  /** Checks a non-duplicate batch against its producer's transaction state. */
  findFault(entry: ProducerEntry | undefined, header: RecordBatchHeader): TransactionFault | null {
    const { producerId, producerEpoch, baseSequence } = header;
    if (!header.isTransactional) {
      return entry === undefined || entry.transactionOffset === null
        ? null
        : {
            errorCode: INVALID_TXN_STATE,
            reason: 'the producer has an open transaction, but the batch is not transactional',
          };
    }
    if (isInOpenTransaction(entry, header)) return null;
    const verified = this.#byProducer.get(producerId);
    if (verified === undefined || verified.epoch !== producerEpoch)
      return { errorCode: INVALID_TXN_STATE, reason: 'the transaction ended before its first batch was stored' };
    const isNew = entry === undefined || entry.batches.length === 0;
    if ((verified.startsAtZero && isNew && baseSequence !== 0) || baseSequence > verified.lowestSequence) {
      const reason = `the first batch of a transaction can't start at sequence ${baseSequence}: an earlier one is missing`;
      return { errorCode: OUT_OF_ORDER_SEQUENCE_NUMBER, reason };
    }
    return null;
  }
}
