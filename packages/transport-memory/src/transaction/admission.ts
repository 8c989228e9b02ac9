import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProducerIdentity, ProduceTransaction } from '@sendonce/kafka-protocol/transport';
import type { PartitionName } from '../config/partition-name.ts';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import type { Partition, ProduceDone, ProduceTerms } from '../replication/partition.ts';
import type { CoordinatorProcess } from './coordinator.ts';
import type { TransactionCoordinators } from './coordinators.ts';

const {
  CONCURRENT_TRANSACTIONS,
  COORDINATOR_LOAD_IN_PROGRESS,
  COORDINATOR_NOT_AVAILABLE,
  INVALID_PRODUCER_EPOCH,
  NONE,
  NOT_COORDINATOR,
  NOT_ENOUGH_REPLICAS,
  PRODUCER_FENCED,
} = protocolErrorCodes;

/** While the previous transaction is completing, the leader retries internally before failing the client's request. */
const retryMs = 20;
const retryForMs = 100;

/**
 * Before appending a transaction's first batch or offset to a partition, the leader verifies or adds the partition with
 * the transaction coordinator (KIP-890). This prevents hanging transactions caused by late writes.
 */
export class TransactionAdmission {
  readonly #process: CoordinatorProcess;
  readonly #coordinators: TransactionCoordinators;
  readonly #runtime: Runtime;

  constructor(process: CoordinatorProcess, coordinators: TransactionCoordinators, runtime: Runtime) {
    this.#process = process;
    this.#coordinators = coordinators;
    this.#runtime = runtime;
  }

  /** Stores a batch, of a transaction or not. */
  append(partition: Partition, batch: Uint8Array, request: ProduceTerms, done: ProduceDone): void {
    const { transaction } = request;
    if (transaction === undefined) partition.produce(this.#process.brokerId, batch, request, done);
    else this.#appendTransactional(partition, batch, { ...request, transaction }, this.#runtime.monotonicMs(), done);
  }

  #appendTransactional(
    partition: Partition,
    batch: Uint8Array,
    request: ProduceTerms & { readonly transaction: ProduceTransaction },
    sinceMs: number,
    done: ProduceDone,
  ): void {
    const { brokerId } = this.#process;
    const { transaction } = request;
    const identity = partition.beginVerification(brokerId, batch, transaction.version);
    if (identity === null) {
      partition.produce(brokerId, batch, request, done);
      return;
    }
    const name = { topic: partition.topic, partition: partition.index };
    this.verify(transaction, identity, name, (errorCode) => {
      const isInTime = this.#runtime.monotonicMs() + retryMs <= sinceMs + retryForMs;
      if (errorCode === NONE) partition.produce(brokerId, batch, request, done);
      else if (errorCode === CONCURRENT_TRANSACTIONS && isInTime)
        this.#later(() => this.#appendTransactional(partition, batch, request, sinceMs, done));
      else done({ ...name, errorCode, baseOffset: -1n, logAppendTimeMs: -1, logStartOffset: -1n });
    });
  }

  /** Calls back with the error code for the client, unless this broker dies first. */
  verify(
    transaction: ProduceTransaction,
    identity: ProducerIdentity,
    partition: PartitionName,
    done: (errorCode: number) => void,
  ): void {
    const { incarnation } = this.#process;
    this.#coordinators.verifyOrAdd(transaction, identity, partition, (errorCode) => {
      if (incarnation === this.#process.incarnation)
        this.#process.whenRunning(() => done(translated(errorCode, transaction.version)));
    });
  }

  #later(work: () => void): void {
    const { incarnation } = this.#process;
    scheduleQuietly(this.#runtime, retryMs, () => {
      if (incarnation === this.#process.incarnation) this.#process.whenRunning(work);
    });
  }
}

function translated(errorCode: number, version: 1 | 2): number {
  if (errorCode === PRODUCER_FENCED) return INVALID_PRODUCER_EPOCH;
  // Old clients do not retry these errors, or only after a metadata refresh, so they are mapped to one that they do
  // retry.
  const isUnavailable = [COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR].some(
    (code) => code === errorCode,
  );
  return isUnavailable || (errorCode === CONCURRENT_TRANSACTIONS && version === 1) ? NOT_ENOUGH_REPLICAS : errorCode;
}
