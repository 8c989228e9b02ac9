import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProducerIdentity } from '@sendonce/kafka-protocol/transport';
import type { PartitionName } from '../config/partition-name.ts';
import { lastUsableEpoch } from '../config/profile.ts';

/**
 * `Empty`: no transaction yet for this producer ID and epoch. `Ongoing`: partitions or offsets were added. `Prepare…`:
 * the outcome is decided and markers are being written. `Complete…`: all markers are written.
 */
export type TransactionState =
  'Empty' | 'Ongoing' | 'PrepareCommit' | 'PrepareAbort' | 'CompleteCommit' | 'CompleteAbort';

/** 1: clients add partitions themselves, and the epoch stays. 2: leaders add them, and each transaction has an epoch of its own (KIP-890). */
export type TransactionVersion = 1 | 2;

/** The coordinator's state for a transactional ID (Kafka's `TransactionMetadata`). Immutable. */
export interface Transaction {
  readonly state: TransactionState;
  readonly producerId: bigint;
  readonly epoch: number;
  /** The previous epoch while the request that bumped it may be retried; otherwise -1. */
  readonly lastEpoch: number;
  /** The previous producer ID, if its epochs were exhausted; otherwise -1. */
  readonly previousProducerId: bigint;
  /** The producer ID already returned for the next transaction; -1 if it is unchanged. */
  readonly nextProducerId: bigint;
  readonly timeoutMs: number;
  readonly partitions: readonly PartitionName[];
  /** Milliseconds since 1970; -1 before the first transaction. */
  readonly startedMs: number;
  readonly updatedMs: number;
  readonly version: TransactionVersion;
}

/** An error code or the new state; the same object if nothing changed. */
export type Decision = number | Transaction;

/** The next producer id of the coordinator's broker; null while it waits for a block of them. */
export type NextProducerId = () => bigint | null;

const {
  CONCURRENT_TRANSACTIONS,
  COORDINATOR_LOAD_IN_PROGRESS,
  INVALID_PRODUCER_ID_MAPPING,
  INVALID_TXN_STATE,
  NONE,
  PRODUCER_FENCED,
  TRANSACTION_ABORTABLE,
} = protocolErrorCodes;

const none = -1;
const noProducerId = -1n;

const isExhausted = (epoch: number): boolean => epoch >= lastUsableEpoch;

/** Whether markers are being written. Until then, every request for the ID must be retried. */
export function isEnding({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort';
}

/** The producer ID and epoch for the next transaction. */
export function identityOf({ producerId, epoch, nextProducerId }: Transaction): ProducerIdentity {
  return nextProducerId === noProducerId ? { producerId, epoch } : { producerId: nextProducerId, epoch: 0 };
}

/**
 * InitProducerId: either a new instance, which fences the previous one, or an existing one that sends its identity to
 * recover from an error (KIP-360). An open transaction is aborted first, and the client must then retry.
 */
export function initialise(
  current: Transaction | undefined,
  { timeoutMs, identity }: { readonly timeoutMs: number; readonly identity: ProducerIdentity | null },
  nextProducerId: NextProducerId,
  firstEpoch: number,
  nowMs: number,
): Decision {
  if (current !== undefined && isEnding(current)) return CONCURRENT_TRANSACTIONS;
  if (current !== undefined && identity !== null && !mayContinue(current, identity)) return PRODUCER_FENCED;
  if (current?.state === 'Ongoing') return fence(current, nextProducerId, nowMs);
  const isNewId =
    current === undefined || (isExhausted(current.epoch) && (identity === null || identity.epoch === current.epoch));
  const fresh = {
    state: 'Empty',
    nextProducerId: noProducerId,
    timeoutMs,
    partitions: [],
    startedMs: none,
    updatedMs: nowMs,
    version: current?.version ?? 1,
  } as const;
  if (isNewId) {
    const producerId = nextProducerId();
    if (producerId === null) return COORDINATOR_LOAD_IN_PROGRESS;
    const lastEpoch = identity === null ? none : (current?.epoch ?? none);
    const epoch = current === undefined ? firstEpoch : 0;
    return { ...fresh, producerId, epoch, lastEpoch, previousProducerId: current?.producerId ?? noProducerId };
  }
  const { producerId, previousProducerId, epoch, lastEpoch } = current;
  const same = { ...fresh, producerId, previousProducerId };
  if (identity === null) return { ...same, epoch: epoch + 1, lastEpoch: none };
  if (identity.epoch === epoch) return { ...same, epoch: epoch + 1, lastEpoch: epoch };
  // A retry after a lost response. A new instance would have cleared the last epoch.
  return identity.epoch === lastEpoch ? { ...same, epoch, lastEpoch } : PRODUCER_FENCED;
}

function mayContinue({ producerId, previousProducerId }: Transaction, identity: ProducerIdentity): boolean {
  return (
    identity.producerId === producerId || (identity.producerId === previousProducerId && isExhausted(identity.epoch))
  );
}

/**
 * Aborts an open transaction with a bumped epoch, which fences its producer. The producer may request the new epoch and
 * continue.
 */
export function fence(current: Transaction, nextProducerId: NextProducerId, nowMs: number): Decision {
  const raised = raiseEpoch(current, nextProducerId);
  return raised === null
    ? COORDINATOR_LOAD_IN_PROGRESS
    : { ...current, ...raised, state: 'PrepareAbort', updatedMs: nowMs };
}

/**
 * Markers use the next epoch. If that is the final one, the next transaction needs a new producer ID; null while none
 * is available.
 */
function raiseEpoch(
  { epoch }: Transaction,
  nextProducerId: NextProducerId,
): Pick<Transaction, 'epoch' | 'lastEpoch' | 'nextProducerId'> | null {
  const next = isExhausted(epoch) ? nextProducerId() : noProducerId;
  return next === null ? null : { epoch: epoch + 1, lastEpoch: epoch, nextProducerId: next };
}

/** Adds partitions, including `__consumer_offsets` partitions, to the transaction. */
export function addPartitions(
  current: Transaction | undefined,
  identity: ProducerIdentity,
  partitions: readonly PartitionName[],
  version: TransactionVersion,
  nowMs: number,
): Decision {
  const errorCode = check(current, identity);
  if (current === undefined || errorCode !== null) return errorCode!;
  const added = partitions.filter((each) => !has(current, each));
  const isOngoing = current.state === 'Ongoing';
  if (isOngoing && added.length === 0) return current;
  return {
    ...current,
    state: 'Ongoing',
    partitions: [...current.partitions, ...added],
    startedMs: isOngoing ? current.startedMs : nowMs,
    updatedMs: nowMs,
    version,
  };
}

/**
 * Returns an error code for whether a partition is in the transaction. Used by leaders when clients add partitions
 * themselves.
 */
export function verifyPartition(
  current: Transaction | undefined,
  identity: ProducerIdentity,
  partition: PartitionName,
): number {
  const errorCode = check(current, identity);
  if (current === undefined || errorCode !== null) return errorCode!;
  return has(current, partition) ? NONE : TRANSACTION_ABORTABLE;
}

function has({ partitions }: Transaction, { topic, partition }: PartitionName): boolean {
  return partitions.some((known) => known.topic === topic && known.partition === partition);
}

function check(current: Transaction | undefined, { producerId, epoch }: ProducerIdentity): number | null {
  if (current !== undefined && isEnding(current)) return CONCURRENT_TRANSACTIONS;
  if (current === undefined || current.producerId !== producerId) return INVALID_PRODUCER_ID_MAPPING;
  return current.epoch === epoch ? null : PRODUCER_FENCED;
}

/** EndTxn in transaction version 1. A retry is recognized by its matching result. */
export function end(
  current: Transaction | undefined,
  identity: ProducerIdentity,
  isCommit: boolean,
  nowMs: number,
): Decision {
  const errorCode = check(current, identity);
  if (current === undefined || errorCode !== null) return errorCode!;
  if (current.state === 'Ongoing')
    return { ...current, state: isCommit ? 'PrepareCommit' : 'PrepareAbort', updatedMs: nowMs };
  return hasEnded(current, isCommit) ? current : INVALID_TXN_STATE;
}

/**
 * EndTxn by a client of version 2, which raises the epoch. So a repeat is known by the epoch before, and an abort under the current one is
 * the end of a transaction that nothing was written in.
 *
 * | state | abort | abort, repeated | commit | commit, repeated |
 * | --- | --- | --- | --- | --- |
 * | Ongoing | ends | fenced | ends | fenced |
 * | Empty | ends | fenced | invalid | fenced |
 * | CompleteAbort | ends | as before | invalid | invalid |
 * | CompleteCommit | ends | invalid | invalid | as before |
 */
export function endAndRaiseEpoch(
  current: Transaction | undefined,
  identity: ProducerIdentity,
  isCommit: boolean,
  nextProducerId: NextProducerId,
  nowMs: number,
): Decision {
  if (current !== undefined && isRepeatedEnd(current, identity)) {
    return hasEnded(current, isCommit) ? current : INVALID_TXN_STATE;
  }
  const errorCode = check(current, identity);
  if (current === undefined || errorCode !== null) return errorCode!;
  if (isCommit && current.state !== 'Ongoing') return INVALID_TXN_STATE;
  const raised = raiseEpoch(current, nextProducerId);
  if (raised === null) return COORDINATOR_LOAD_IN_PROGRESS;
  return { ...current, ...raised, state: isCommit ? 'PrepareCommit' : 'PrepareAbort', updatedMs: nowMs, version: 2 };
}

function isRepeatedEnd(current: Transaction, { producerId, epoch }: ProducerIdentity): boolean {
  if (current.state !== 'CompleteCommit' && current.state !== 'CompleteAbort') return false;
  if (current.producerId === producerId) return epoch === current.epoch - 1;
  return current.previousProducerId === producerId && epoch === lastUsableEpoch && current.epoch === 0;
}

const hasEnded = ({ state }: Transaction, isCommit: boolean): boolean =>
  state === (isCommit ? 'CompleteCommit' : 'CompleteAbort');

/** Every partition has its marker. */
export function complete(current: Transaction, nowMs: number): Transaction {
  const { producerId, epoch } = identityOf(current);
  const isSameProducer = producerId === current.producerId;
  return {
    ...current,
    state: current.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    producerId,
    epoch,
    previousProducerId: isSameProducer ? current.previousProducerId : current.producerId,
    nextProducerId: noProducerId,
    partitions: [],
    updatedMs: nowMs,
  };
}
