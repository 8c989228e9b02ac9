import type { MemoryAccount, MemoryBudget } from '../partition/memory-budget.ts';

/**
 * The scheduler: decides which partitions are fetched now, in which request and with how many bytes.
 *
 * Each broker has a session connection, on which the partitions that are caught up wait together in a long poll, and two
 * backlog connections for those known to have records. Requests on these return at once, so neither kind waits for the other.
 */

/** A partition that could be fetched. */
export interface Candidate {
  readonly brokerId: number;
  readonly isInFlight: boolean;
  /** The broker is known to have records at its position. */
  readonly hasBacklog: boolean;
  /** Orders partitions by when they last received records. */
  readonly servedAt: number;
  readonly unreadBytes: number;
  /** An estimate from the size of its last records, or else its topic's; `null` if none has arrived. */
  readonly backlogBytes: number | null;
  /** The likely size of its next batch; 0 if unknown. */
  readonly batchBytes: number;
  /** Whether to try a small fetch if there is no memory for `batchBytes`. A large batch then arrives in vain. */
  readonly mayProbe: boolean;
  readonly account: MemoryAccount;
}

/** The state of one broker's connections. */
export interface Connections {
  readonly responseBytes: number;
  /** The time for which the broker may still hold the session's request; `null` if none is in flight. */
  readonly sessionWaitMs: number | null;
  readonly freeBacklogConnections: number;
  /** A backlog connection polls for partitions that are caught up. They join the session's next request. */
  readonly isHandingOver: boolean;
}

export interface PlanOptions {
  readonly fetchMaxWaitMs: number;
  readonly fetchMinBytes: number;
}

export interface PlannedPartition<C> {
  readonly candidate: C;
  readonly maxBytes: number;
  /** Taken from the budget. Whoever sends the request gives it back. */
  readonly reservedBytes: number;
}

export interface PlannedFetch<C> {
  readonly brokerId: number;
  /** `handover` uses a backlog connection. */
  readonly kind: 'session' | 'backlog' | 'handover';
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly partitions: readonly PlannedPartition<C>[];
}

export interface FetchPlan<C> {
  readonly fetches: readonly PlannedFetch<C>[];
  /** Partitions with nothing to work on, for whose next batch the budget has no room. */
  readonly waitingForMemory: readonly C[];
}

/** Used while other partitions may need the same connection. */
export const shortWaitMs = 50;
/**
 * The least wait of a request for records that are known to exist. It ends as soon as they are read, but before Kafka 3.8 it also limits a read
 * from tiered storage, which is then discarded. Java's default.
 */
export const backlogWaitMs = 500;
/** The prefetch limit per partition. More does not raise throughput. */
const aheadBytesMax = 8 * 1024 * 1024;
/** Kafka's default `max.partition.fetch.bytes`. */
const partitionBytes = 1024 * 1024;
/** For records that were written since the backlog was measured. */
const backlogSlackBytes = 1024;

/** Reserves the memory for its backlog requests in `budget`, and has no other effect. */
export function planFetches<C extends Candidate>(
  candidates: readonly C[],
  connectionsOf: (brokerId: number) => Connections,
  budget: MemoryBudget,
  options: PlanOptions,
): FetchPlan<C> {
  let behind = 0;
  for (const { hasBacklog } of candidates) if (hasBacklog) behind++;
  const aheadBytes = Math.min(aheadBytesMax, 1 + budget.shareBytes + budget.prefetchBytes / Math.max(1, behind));
  const backlog: C[] = [];
  const caughtUp = new Map<number, C[]>();
  for (const candidate of candidates) {
    if (candidate.isInFlight || candidate.unreadBytes >= aheadBytes / 2) continue;
    if (candidate.hasBacklog) backlog.push(candidate);
    else if (holdsNothing(candidate.account) || budget.prefetchRoomOf(candidate.account) > 0)
      listIn(caughtUp, candidate.brokerId).push(candidate);
  }
  const { requests, waitingForMemory } = planBacklog(
    backlog,
    connectionsOf,
    budget,
    aheadBytes,
    behind === 1,
    Math.max(backlogWaitMs, options.fetchMaxWaitMs),
  );
  const fetches: PlannedFetch<C>[] = [...requests.values()].flat();
  for (const [brokerId, members] of caughtUp) {
    const connections = connectionsOf(brokerId);
    const isBacklogFree = connections.freeBacklogConnections > (requests.get(brokerId)?.length ?? 0);
    const kind = pollKind(connections, isBacklogFree, options);
    if (kind === null) continue;
    // Polls are not reserved for, since most return nothing. What does not fit on arrival is fetched again.
    const maxBytes = Math.ceil((1 + budget.prefetchBytes) / (3 * caughtUp.size));
    const polledBytes = Math.min(partitionBytes, Math.ceil((1 + budget.prefetchBytes) / 6));
    const isShort = kind === 'handover' || connections.isHandingOver;
    fetches.push({
      brokerId,
      kind,
      maxWaitMs: isShort ? Math.min(shortWaitMs, options.fetchMaxWaitMs) : options.fetchMaxWaitMs,
      minBytes: options.fetchMinBytes,
      maxBytes: Math.max(options.fetchMinBytes, Math.min(connections.responseBytes, maxBytes)),
      partitions: members.map((candidate) => ({ candidate, maxBytes: polledBytes, reservedBytes: 0 })),
    });
  }
  return { fetches, waitingForMemory };
}

/** Partitions that missed the session's long poll are polled separately, unless it ends soon or latency is not wanted. */
function pollKind(
  { sessionWaitMs, isHandingOver }: Connections,
  isBacklogFree: boolean,
  { fetchMinBytes }: PlanOptions,
): 'session' | 'handover' | null {
  if (sessionWaitMs === null) return 'session';
  return sessionWaitMs > shortWaitMs && isBacklogFree && !isHandingOver && fetchMinBytes === 1 ? 'handover' : null;
}

interface BacklogFetch<C> extends PlannedFetch<C> {
  maxBytes: number;
  readonly partitions: PlannedPartition<C>[];
}

/**
 * Serves partitions in the order in which they last got records, whatever their topic. A request lists only as many as its
 * response has room for, and the first gets a batch of any size.
 */
function planBacklog<C extends Candidate>(
  backlog: C[],
  connectionsOf: (brokerId: number) => Connections,
  budget: MemoryBudget,
  aheadBytes: number,
  isAlone: boolean,
  maxWaitMs: number,
) {
  const requests = new Map<number, BacklogFetch<C>[]>();
  const waitingForMemory: C[] = [];
  const full = new Set<number>();
  const servable = backlog.filter(({ brokerId }) => connectionsOf(brokerId).freeBacklogConnections > 0);
  for (const candidate of servable.sort((one, other) => one.servedAt - other.servedAt)) {
    const { brokerId, account } = candidate;
    if (full.has(brokerId)) continue;
    const { responseBytes, freeBacklogConnections } = connectionsOf(brokerId);
    // A partition is in one request at a time, so the only one with a backlog gets the bytes of both connections.
    const mostBytes = isAlone ? 2 * responseBytes : responseBytes;
    const bytes = bytesFor(candidate, Math.min(mostBytes, wantedBytes(candidate, aheadBytes, budget)), budget);
    if (bytes === 0) {
      if (holdsNothing(account)) waitingForMemory.push(candidate);
      continue;
    }
    const ofBroker = listIn(requests, brokerId);
    let request = ofBroker.at(-1);
    if (request === undefined || request.maxBytes + bytes > responseBytes) {
      if (ofBroker.length === freeBacklogConnections) {
        full.add(brokerId);
        continue;
      }
      request = { brokerId, kind: 'backlog', maxWaitMs, minBytes: 1, maxBytes: 0, partitions: [] };
      ofBroker.push(request);
    }
    budget.change(account, bytes);
    request.maxBytes += bytes;
    request.partitions.push({ candidate, maxBytes: bytes, reservedBytes: bytes });
  }
  return { requests, waitingForMemory };
}

function wantedBytes(
  { account, unreadBytes, backlogBytes }: Candidate,
  aheadBytes: number,
  budget: MemoryBudget,
): number {
  const fairBytes = aheadBytes - unreadBytes;
  if (backlogBytes === null) return Math.min(fairBytes, partitionBytes);
  // While memory is plentiful, a partition may fill a whole response, which then need not be copied.
  const plentyBytes = budget.prefetchRoomOf(account) - budget.prefetchBytes / 2;
  return Math.min(Math.max(fairBytes, plentyBytes), 2 * backlogBytes + backlogSlackBytes);
}

/** A multiple of the batch size, since the broker fills the rest with a partial batch, which is wasted. */
function bytesFor({ account, batchBytes, mayProbe }: Candidate, bytes: number, budget: MemoryBudget): number {
  const unitBytes = Math.max(1, batchBytes);
  const roomBytes = budget.prefetchRoomOf(account);
  const batches = Math.floor(Math.min(Math.max(bytes, unitBytes), roomBytes) / unitBytes);
  if (batches > 0 || !holdsNothing(account)) return batches * unitBytes;
  if (budget.canFetchBatch) return unitBytes;
  return mayProbe ? roomBytes : 0;
}

/** How many of the batches that arrived, by size, the partition may keep. Its reservation must have been given back. */
export function admittedCount(
  sizes: readonly number[],
  account: MemoryAccount,
  reservedBytes: number,
  budget: MemoryBudget,
): number {
  let roomBytes = Math.max(reservedBytes, budget.prefetchRoomOf(account));
  const beyond = sizes.findIndex((bytes) => {
    roomBytes -= bytes;
    return roomBytes < 0;
  });
  if (beyond < 0) return sizes.length;
  return beyond === 0 && holdsNothing(account) && budget.canFetchBatch ? 1 : beyond;
}

function holdsNothing({ fetchedBytes, decompressedBytes }: MemoryAccount): boolean {
  return fetchedBytes + decompressedBytes === 0;
}

function listIn<T>(lists: Map<number, T[]>, key: number): T[] {
  const known = lists.get(key);
  if (known !== undefined) return known;
  const list: T[] = [];
  lists.set(key, list);
  return list;
}
