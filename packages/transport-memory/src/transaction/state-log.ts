import { transactionLogKey, transactionLogValue } from '@sendonce/kafka-protocol';
import { decodeRecords } from '@sendonce/kafka-protocol/record-batch';
import { encodeCoordinatorBatch } from '../log/coordinator-batch.ts';
import type { PartitionLog } from '../log/partition-log.ts';
import type { Transaction, TransactionState } from './transaction.ts';

/** In Kafka's order: the index is the persisted value. */
export const stateNames: readonly TransactionState[] = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
];
const keyVersion = 0;
const valueVersion = 1;

/** Records as one batch, as Kafka's coordinators write them. */
export function encodeStates(
  states: Iterable<readonly [transactionalId: string, transaction: Transaction]>,
  nowMs: number,
): Buffer {
  const encoded = Array.from(states, ([transactionalId, transaction]) => ({
    key: transactionLogKey.encode(keyVersion, { transactionalId }),
    value: encodeState(transaction),
  }));
  return encodeCoordinatorBatch(encoded, nowMs);
}

/** Loads each transactional ID's latest record. */
export function readStates(log: PartitionLog): Map<string, Transaction> {
  const found = new Map<string, Transaction>();
  for (const { bytes, header } of log.batches()) {
    if (header.isControl) continue;
    for (const { key, value } of decodeRecords(bytes, header)) {
      found.set(transactionLogKey.decode(key!).transactionalId, decodeState(value!));
    }
  }
  return found;
}

function encodeState(transaction: Transaction): Buffer {
  const byTopic = Map.groupBy(transaction.partitions, ({ topic }) => topic);
  return transactionLogValue.encode(valueVersion, {
    producerId: transaction.producerId,
    previousProducerId: transaction.previousProducerId,
    nextProducerId: transaction.nextProducerId,
    producerEpoch: transaction.epoch,
    transactionTimeoutMs: transaction.timeoutMs,
    transactionStatus: stateNames.indexOf(transaction.state),
    transactionPartitions:
      byTopic.size === 0
        ? null
        : [...byTopic].map(([topic, all]) => ({ topic, partitionIds: all.map(({ partition }) => partition) })),
    transactionLastUpdateTimestampMs: BigInt(transaction.updatedMs),
    transactionStartTimestampMs: BigInt(transaction.startedMs),
    clientTransactionVersion: transaction.version,
  });
}

function decodeState(value: Buffer): Transaction {
  const stored = transactionLogValue.decode(value);
  return {
    state: stateNames[stored.transactionStatus]!,
    producerId: stored.producerId,
    epoch: stored.producerEpoch,
    // Kafka does not persist this, so a retry after a coordinator failover is rejected.
    lastEpoch: -1,
    previousProducerId: stored.previousProducerId,
    nextProducerId: stored.nextProducerId,
    timeoutMs: stored.transactionTimeoutMs,
    partitions: (stored.transactionPartitions ?? []).flatMap(({ topic, partitionIds }) =>
      partitionIds.map((partition) => ({ topic, partition })),
    ),
    startedMs: Number(stored.transactionStartTimestampMs),
    updatedMs: Number(stored.transactionLastUpdateTimestampMs),
    version: stored.clientTransactionVersion === 2 ? 2 : 1,
  };
}
