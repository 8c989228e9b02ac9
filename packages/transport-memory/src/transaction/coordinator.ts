import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import type { RecordEvent } from '../config/events.ts';
import type { PartitionName } from '../config/partition-name.ts';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import type { TransactionMarker } from '../log/marker.ts';
import type { Partition } from '../replication/partition.ts';
import { encodeStates, readStates } from './state-log.ts';
import {
  addPartitions,
  complete,
  type Decision,
  end,
  endAndRaiseEpoch,
  fence,
  identityOf,
  initialise,
  isEnding,
  type NextProducerId,
  type Transaction,
  type TransactionVersion,
  verifyPartition,
} from './transaction.ts';

// Coordinator decisions are pure functions from state and request to new state. While markers are being written, every
// request for that transactional ID gets CONCURRENT_TRANSACTIONS before its epoch is checked, since the client may
// already have the next one.

/** The broker that hosts a coordinator. */
export interface CoordinatorProcess {
  readonly brokerId: number;
  readonly isRunning: boolean;
  /** The broker's incarnation, incremented on each restart. */
  readonly incarnation: number;
  readonly nextProducerId: NextProducerId;
  /** Runs `work` now or on resume; never if the broker dies first. */
  whenRunning(work: () => void): void;
}

/** Dependencies shared by all coordinators. */
export interface CoordinatorContext {
  readonly runtime: Runtime;
  readonly record: RecordEvent;
  /** The partition of `__transaction_state` that an id belongs to. */
  readonly partitionOf: (transactionalId: string) => Partition;
  /** Time until markers are written. */
  readonly markerDelayMs: () => number;
  readonly writeMarker: (partition: PartitionName, marker: TransactionMarker, done: () => void) => void;
  readonly timeoutMaxMs: number;
  readonly timeoutCheckMs: number;
  readonly expirationMs: number;
  readonly firstEpoch: number;
}

/** `transaction` is the ID's current state; null on error. */
type Decided = (errorCode: number, transaction: Transaction | null) => void;

/** A coordinator's state for one partition of `__transaction_state` that it leads. */
interface Shard {
  readonly partition: Partition;
  readonly leaderEpoch: number;
  readonly transactions: Map<string, Transaction>;
  /** Ids whose next state is being written. */
  readonly writing: Set<string>;
  /** The log is compacted to one record per ID above this size. */
  compactAtBytes: number;
}

const {
  CONCURRENT_TRANSACTIONS,
  COORDINATOR_NOT_AVAILABLE,
  INVALID_REQUEST,
  INVALID_TRANSACTION_TIMEOUT,
  NONE,
  NOT_COORDINATOR,
} = protocolErrorCodes;

const writeTimeoutMs = 5_000;
const writeAgainMs = 100;
const compactAtBytesMin = 1024 * 1024;

/**
 * Coordinates the transactional IDs whose `__transaction_state` partition this broker leads. State changes are
 * persisted before the response is sent, so that another broker can take over.
 */
export class TransactionCoordinator {
  readonly #process: CoordinatorProcess;
  readonly #context: CoordinatorContext;
  readonly #shards = new Map<number, Shard>();
  #checksTimeouts = false;

  constructor(process: CoordinatorProcess, context: CoordinatorContext) {
    this.#process = process;
    this.#context = context;
  }

  /** Loads the partition's transactions whenever this broker becomes its leader. */
  follow(partition: Partition): void {
    const recheck = (): void => {
      if (this.#process.isRunning) this.#shardOf(partition);
    };
    partition.watch(recheck);
    recheck();
  }

  /** The broker died: only the state in the log survives. */
  die(): void {
    this.#shards.clear();
  }

  // ---- requests

  /** Returns CONCURRENT_TRANSACTIONS if an open transaction must be aborted first; the client retries. */
  initialise(
    transactionalId: string,
    request: { readonly timeoutMs: number; readonly identity: ProducerIdentity | null },
    done: (errorCode: number, identity: ProducerIdentity | null) => void,
  ): void {
    const { firstEpoch, timeoutMaxMs, runtime } = this.#context;
    const { identity } = request;
    const isHalfGiven = identity !== null && (identity.producerId < 0n || identity.epoch < 0);
    if (transactionalId === '' || isHalfGiven) done(INVALID_REQUEST, null);
    else if (request.timeoutMs <= 0 || request.timeoutMs > timeoutMaxMs) done(INVALID_TRANSACTION_TIMEOUT, null);
    else
      this.#decide(
        transactionalId,
        (current) => initialise(current, request, this.#process.nextProducerId, firstEpoch, runtime.wallClockMs()),
        (errorCode, transaction) => {
          if (transaction === null) done(errorCode, null);
          else if (isEnding(transaction)) done(CONCURRENT_TRANSACTIONS, null);
          else done(NONE, identityOf(transaction));
        },
      );
  }

  add(
    transactionalId: string,
    identity: ProducerIdentity,
    partitions: readonly PartitionName[],
    version: TransactionVersion,
    done: (errorCode: number) => void,
  ): void {
    const nowMs = this.#context.runtime.wallClockMs();
    this.#decide(transactionalId, (current) => addPartitions(current, identity, partitions, version, nowMs), done);
  }

  /** Returns an error code. */
  verify(transactionalId: string, identity: ProducerIdentity, partition: PartitionName): number {
    const shard = this.#shardOf(this.#context.partitionOf(transactionalId));
    if (shard === null) return NOT_COORDINATOR;
    if (shard.writing.has(transactionalId)) return CONCURRENT_TRANSACTIONS;
    return verifyPartition(this.#find(shard, transactionalId), identity, partition);
  }

  /** Responds once the outcome is persisted, before the markers are written. */
  end(
    transactionalId: string,
    identity: ProducerIdentity,
    { isCommit, version }: { readonly isCommit: boolean; readonly version: TransactionVersion },
    done: (errorCode: number, next: ProducerIdentity | null) => void,
  ): void {
    const nowMs = this.#context.runtime.wallClockMs();
    this.#decide(
      transactionalId,
      (current) =>
        version === 1
          ? end(current, identity, isCommit, nowMs)
          : endAndRaiseEpoch(current, identity, isCommit, this.#process.nextProducerId, nowMs),
      (errorCode, transaction) => done(errorCode, transaction && identityOf(transaction)),
    );
  }

  /** Returns undefined for an unknown ID, or an error code. */
  describe(transactionalId: string): Transaction | undefined | number {
    const shard = this.#shardOf(this.#context.partitionOf(transactionalId));
    return shard === null ? NOT_COORDINATOR : this.#find(shard, transactionalId);
  }

  list(): [transactionalId: string, transaction: Transaction][] {
    return [...this.#shards.values()]
      .filter((shard) => this.#isCurrent(shard))
      .flatMap((shard) => [...shard.transactions]);
  }

  // ---- state transitions and persistence

  #decide(transactionalId: string, decide: (current: Transaction | undefined) => Decision, done: Decided): void {
    const shard = this.#shardOf(this.#context.partitionOf(transactionalId));
    if (shard === null) {
      done(NOT_COORDINATOR, null);
      return;
    }
    if (shard.writing.has(transactionalId)) {
      done(CONCURRENT_TRANSACTIONS, null);
      return;
    }
    const current = this.#find(shard, transactionalId);
    const decision = decide(current);
    if (typeof decision === 'number') done(decision, null);
    else if (decision === current) done(NONE, current);
    else
      this.#write(shard, transactionalId, decision, (errorCode) => {
        done(errorCode, errorCode === NONE ? decision : null);
        if (errorCode !== NONE) return;
        if (decision.state === 'Ongoing') this.#checkTimeoutsLater();
        if (isEnding(decision)) this.#finish(shard, transactionalId, decision);
      });
  }

  /** Expires idle transactional IDs lazily. */
  #find({ transactions }: Shard, transactionalId: string): Transaction | undefined {
    const found = transactions.get(transactionalId);
    if (found === undefined || found.state === 'Ongoing' || isEnding(found)) return found;
    const { runtime, expirationMs } = this.#context;
    if (runtime.wallClockMs() - found.updatedMs < expirationMs) return found;
    transactions.delete(transactionalId);
    return undefined;
  }

  #write(shard: Shard, transactionalId: string, transaction: Transaction, done: (errorCode: number) => void): void {
    const { partition, transactions, writing } = shard;
    const batch = encodeStates([[transactionalId, transaction]], this.#context.runtime.wallClockMs());
    writing.add(transactionalId);
    const written = ({ errorCode }: { readonly errorCode: number }): void =>
      this.#process.whenRunning(() => {
        writing.delete(transactionalId);
        if (errorCode === protocolErrorCodes.NOT_LEADER_OR_FOLLOWER || !this.#isCurrent(shard)) done(NOT_COORDINATOR);
        else if (errorCode !== NONE) done(COORDINATOR_NOT_AVAILABLE);
        else {
          transactions.set(transactionalId, transaction);
          done(NONE);
          this.#compact(shard);
        }
      });
    partition.produce(this.#process.brokerId, batch, { acks: 'all', timeoutMs: writeTimeoutMs }, written);
  }

  /** Compacts the log: rewrites each live ID once and deletes the earlier records. */
  #compact(shard: Shard): void {
    const { partition, transactions, writing } = shard;
    const log = partition.member(this.#process.brokerId)!.replica.log;
    if (log.sizeBytes < shard.compactAtBytes || writing.size > 0) return;
    for (const transactionalId of transactions.keys()) this.#find(shard, transactionalId);
    const batch = encodeStates(transactions, this.#context.runtime.wallClockMs());
    const from = log.logEndOffset;
    shard.compactAtBytes = Math.max(compactAtBytesMin, 4 * batch.length);
    partition.produce(this.#process.brokerId, batch, { acks: 'all', timeoutMs: writeTimeoutMs }, ({ errorCode }) => {
      if (errorCode === NONE) partition.deleteRecordsBefore(from);
    });
  }

  // ---- the end of a transaction

  #finish(shard: Shard, transactionalId: string, ending: Transaction): void {
    const { runtime, markerDelayMs, writeMarker, record } = this.#context;
    const { producerId, epoch, partitions } = ending;
    const isCommit = ending.state === 'PrepareCommit';
    const marker = { producerId, epoch, isCommit, coordinatorEpoch: shard.leaderEpoch };
    let left = partitions.length;
    const completeWhenWritten = (): void => {
      if (left > 0 || !this.#isCurrent(shard)) return;
      this.#write(shard, transactionalId, complete(ending, runtime.wallClockMs()), (errorCode) => {
        if (errorCode === NONE)
          record({ type: 'transaction-ended', transactionalId, producerId, producerEpoch: epoch, isCommit });
        else if (errorCode !== NOT_COORDINATOR)
          runtime.schedule(writeAgainMs, () => this.#process.whenRunning(completeWhenWritten));
      });
    };
    const write = (): void => {
      if (!this.#isCurrent(shard)) return;
      for (const partition of partitions)
        writeMarker(partition, marker, () =>
          this.#process.whenRunning(() => {
            left--;
            completeWhenWritten();
          }),
        );
      if (partitions.length === 0) completeWhenWritten();
    };
    const delayMs = markerDelayMs();
    if (delayMs <= 0) write();
    else runtime.schedule(delayMs, () => this.#process.whenRunning(write));
  }

  /** Checks periodically while any transaction can time out. */
  #checkTimeoutsLater(): void {
    if (this.#checksTimeouts) return;
    this.#checksTimeouts = true;
    const { runtime, timeoutCheckMs } = this.#context;
    const delayMs = timeoutCheckMs - (runtime.monotonicMs() % timeoutCheckMs);
    scheduleQuietly(runtime, delayMs, () => {
      this.#checksTimeouts = false;
      this.#process.whenRunning(() => this.#abortTimedOut());
    });
  }

  #abortTimedOut(): void {
    const nowMs = this.#context.runtime.wallClockMs();
    for (const [transactionalId, { state, startedMs, timeoutMs, producerId, epoch }] of this.list()) {
      if (state !== 'Ongoing') continue;
      // Includes transactions being aborted now, since that write may fail.
      this.#checkTimeoutsLater();
      if (nowMs - startedMs < timeoutMs) continue;
      this.#context.record({
        type: 'transaction-timed-out',
        transactionalId,
        producerId,
        producerEpoch: epoch,
        timeoutMs,
      });
      this.#decide(
        transactionalId,
        (current) => fence(current!, this.#process.nextProducerId, nowMs),
        () => {},
      );
    }
  }

  // ---- leadership

  /** The state of a partition's IDs; null if another broker leads it. */
  #shardOf(partition: Partition): Shard | null {
    const known = this.#shards.get(partition.index);
    if (known !== undefined && this.#isCurrent(known)) return known;
    const member = partition.member(this.#process.brokerId);
    if (!member?.believesItLeads) return null;
    const transactions = readStates(member.replica.log);
    const { leaderEpoch } = member.view;
    const shard = {
      partition,
      leaderEpoch,
      transactions,
      writing: new Set<string>(),
      compactAtBytes: compactAtBytesMin,
    };
    this.#shards.set(partition.index, shard);
    for (const [transactionalId, transaction] of transactions) {
      if (isEnding(transaction)) this.#finish(shard, transactionalId, transaction);
      if (transaction.state === 'Ongoing') this.#checkTimeoutsLater();
    }
    return shard;
  }

  #isCurrent(shard: Shard): boolean {
    const member = shard.partition.member(this.#process.brokerId);
    const leads = member?.believesItLeads === true && member.view.leaderEpoch === shard.leaderEpoch;
    return leads && this.#shards.get(shard.partition.index) === shard;
  }
}
