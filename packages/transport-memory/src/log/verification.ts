import type { RecordBatchHeader } from '@sendonce/producer-core/record-batch';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import type { ProducerEntry } from './producer-state.ts';

/** What a leader remembers of a transaction from the question to its coordinator until the first batch is stored. */
interface Verification {
  readonly epoch: number;
  /** The first of the batches that asked: a later one may not get into the log before it. */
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
 * Transactions that the leader of a partition has asked about, by producer id (KIP-890). A marker forgets the question: a batch that was
 * waiting for its answer comes too late then, and would open a transaction that nobody ends.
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

  /** Whether the transaction of a batch that is no repeat lets it into the log. */
  findFault(entry: ProducerEntry | undefined, header: RecordBatchHeader): TransactionFault | null {
    const { producerId, producerEpoch, baseSequence } = header;
    if (!header.isTransactional) {
      return entry === undefined || entry.transactionOffset === null
        ? null
        : { errorCode: INVALID_TXN_STATE, reason: 'the producer has a transaction open, and the batch is not in it' };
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
