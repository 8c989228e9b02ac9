import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProducerIdentity } from '@sendonce/producer-core/transport';
import type { PartitionName } from '../config/partition-name.ts';
import { lastUsableEpoch } from '../config/profile.ts';

/**
 * `Empty`: there was none yet, for this producer id and epoch. `Ongoing`: partitions or offsets were added. `Prepare…`: its end is decided and its
 * markers are on their way. `Complete…`: every partition has one.
 */
export type TransactionState =
  | 'Empty'
  | 'Ongoing'
  | 'PrepareCommit'
  | 'PrepareAbort'
  | 'CompleteCommit'
  | 'CompleteAbort';

/** 1: clients add partitions themselves, and the epoch stays. 2: leaders add them, and each transaction has an epoch of its own (KIP-890). */
export type TransactionVersion = 1 | 2;

/** What its coordinator knows of a transactional id. A value: a change is another one. */
export interface Transaction {
  readonly state: TransactionState;
  readonly producerId: bigint;
  readonly epoch: number;
  /** The epoch before, while the request that raised it may come again; -1 when it may not. */
  readonly lastEpoch: number;
  /** The producer id before, when its epochs were used up; -1 without one. */
  readonly previousProducerId: bigint;
  /** The producer id from the next transaction on, told already; -1 where it stays. */
  readonly nextProducerId: bigint;
  readonly timeoutMs: number;
  readonly partitions: readonly PartitionName[];
  /** Milliseconds since 1970; -1 before the first transaction. */
  readonly startedMs: number;
  readonly updatedMs: number;
  readonly version: TransactionVersion;
}

/** A request about a transactional id ends in an error, or in what is known of it from now on; the same value when nothing changes. */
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

/** Whether markers are on their way. Until they are written every request about the id has to come again, whoever asks. */
export function isEnding({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort';
}

/** Who may write in the next transaction. */
export function identityOf({ producerId, epoch, nextProducerId }: Transaction): ProducerIdentity {
  return nextProducerId === noProducerId ? { producerId, epoch } : { producerId: nextProducerId, epoch: 0 };
}

/**
 * InitProducerId: a new instance, which fences the one before, or the same one that goes on after an error and names its identity (KIP-360).
 * An open transaction is aborted first; the client has to come again for its epoch then.
 */
export function initialise(
  current: Transaction | undefined,
  { timeoutMs, identity }: { readonly timeoutMs: number; readonly identity: ProducerIdentity | null },
  nextProducerId: NextProducerId,
  firstEpoch: number,
  nowMs: number,
): Decision {
  if (current !== undefined && isEnding(current)) return CONCURRENT_TRANSACTIONS;
  if (current !== undefined && identity !== null && !mayGoOn(current, identity)) return PRODUCER_FENCED;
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
  // Its answer was lost. Another instance would have made it forget the last epoch.
  return identity.epoch === lastEpoch ? { ...same, epoch, lastEpoch } : PRODUCER_FENCED;
}

function mayGoOn({ producerId, previousProducerId }: Transaction, identity: ProducerIdentity): boolean {
  return (
    identity.producerId === producerId || (identity.producerId === previousProducerId && isExhausted(identity.epoch))
  );
}

/** Aborts an open transaction under a higher epoch, so that its producer can't write to it any more. It may ask for the new epoch, and go on. */
export function fence(current: Transaction, nextProducerId: NextProducerId, nowMs: number): Decision {
  const raised = raiseEpoch(current, nextProducerId);
  return raised === null
    ? COORDINATOR_LOAD_IN_PROGRESS
    : { ...current, ...raised, state: 'PrepareAbort', updatedMs: nowMs };
}

/** The markers have the next epoch. Where that is the very last one, the next transaction has another producer id; null while there is none. */
function raiseEpoch(
  { epoch }: Transaction,
  nextProducerId: NextProducerId,
): Pick<Transaction, 'epoch' | 'lastEpoch' | 'nextProducerId'> | null {
  const next = isExhausted(epoch) ? nextProducerId() : noProducerId;
  return next === null ? null : { epoch: epoch + 1, lastEpoch: epoch, nextProducerId: next };
}

/** Partitions, those of group offsets among them, belong to the transaction from now on. */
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

/** Whether a partition belongs to the transaction, as an error code: leaders ask it where clients add partitions themselves. */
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

/** EndTxn by a client of version 1. A repeat is known by its result. */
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
