import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import type { PartitionName } from '../config/partition-name.ts';
import type { TransactionMarker } from '../log/marker.ts';
import type { Transaction, TransactionVersion } from './transaction.ts';

/** Partitions to add to or verify in a transaction, from a client or a broker acting for one. */
export interface Addition {
  readonly transactionalId: string;
  readonly identity: ProducerIdentity;
  readonly partitions: readonly PartitionName[];
  readonly isVerifyOnly: boolean;
}

/** A request to the coordinator of a transactional id. */
export type TransactionRequest =
  | { readonly kind: 'add'; readonly additions: readonly Addition[]; readonly version: TransactionVersion }
  | {
      readonly kind: 'add-offsets';
      readonly transactionalId: string;
      readonly identity: ProducerIdentity;
      readonly groupId: string;
    }
  | {
      readonly kind: 'end';
      readonly transactionalId: string;
      readonly identity: ProducerIdentity;
      readonly isCommit: boolean;
      readonly version: TransactionVersion;
    }
  | { readonly kind: 'describe'; readonly transactionalIds: readonly string[] }
  | { readonly kind: 'list' };

export interface DescribedTransaction {
  readonly transactionalId: string;
  readonly errorCode: number;
  /** Null with an error. */
  readonly transaction: Transaction | null;
}

export type TransactionReply =
  /** For each addition, for each of its partitions. */
  | { readonly kind: 'add'; readonly errorCodes: readonly (readonly number[])[] }
  | { readonly kind: 'add-offsets'; readonly errorCode: number }
  | { readonly kind: 'end'; readonly errorCode: number; readonly next: ProducerIdentity | null }
  | { readonly kind: 'describe' | 'list'; readonly transactions: readonly DescribedTransaction[] };

/** A leader's state for one producer. */
export interface ActiveProducer {
  readonly producerId: bigint;
  readonly epoch: number;
  /** -1 without a batch. */
  readonly lastSequence: number;
  readonly lastTimestampMs: number;
  readonly coordinatorEpoch: number;
  /** Null without an open transaction. */
  readonly transactionOffset: number | null;
}

export interface DescribedPartition extends PartitionName {
  readonly errorCode: number;
  readonly producers: readonly ActiveProducer[];
}

/** A marker written by an administrator to end a hanging transaction. */
export interface MarkerRequest {
  readonly marker: TransactionMarker;
  readonly partitions: readonly PartitionName[];
}
