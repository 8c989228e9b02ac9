import type { MemoryAccount, MemoryBudget } from '../partition/memory-budget.ts';

/**
 * The fetch scheduler decides which partitions are fetched next, in which request, and with how many bytes.
 *
 * A broker serves one request at a time on a connection, so a long poll would delay partitions that have records waiting. Each broker
 * therefore has several connections, and there are three kinds of request:
 *
 * - `session`: the partitions that are caught up wait together in one long poll, in a fetch session on the first connection.
 * - `backlog`: partitions that are known to have records use the others, of which a distant broker has more than two. These requests
 *   return at once.
 * - `handover`: a partition that catches up during the long poll cannot join it. Until that poll ends, the partition is polled briefly on
 *   a backlog connection, so that its new records are not delayed.
 */

/** What the scheduler needs to know about a partition that could be fetched. */
export interface Candidate {
  readonly brokerId: number;
  readonly isInFlight: boolean;
  /** Whether the broker is known to have records at the partition's fetch offset. */
  readonly hasBacklog: boolean;
  /** A sequence number that orders partitions by when they last received records. */
  readonly servedAt: number;
  readonly unreadBytes: number;
  /**
   * The estimated size of the records left to fetch, based on the partition's or else the topic's last records. `null` if none has
   * arrived.
   */
  readonly backlogBytes: number | null;
  /** The likely size of the partition's next batch, or 0 if it is unknown. */
  readonly batchBytes: number;
  /**
   * Whether to send a small fetch when there is no memory for `batchBytes`, in case that estimate is too high. If the batch is indeed too
   * large, it is discarded on arrival.
   */
  readonly mayProbe: boolean;
  readonly account: MemoryAccount;
}

/** The state of one broker's connections. */
export interface Connections {
  readonly responseBytes: number;
  /** How many bytes of backlog may be in flight on all connections together. */
  readonly windowBytes: number;
  /** How much longer the broker may hold the session's long poll, or `null` if no such request is in flight. */
  readonly sessionWaitMs: number | null;
  readonly freeBacklogConnections: number;
  /** Whether a backlog connection is polling for caught-up partitions that are waiting to join the session's next request. */
  readonly isHandingOver: boolean;
}

export interface PlanOptions {
  readonly fetchMaxWaitMs: number;
  readonly fetchMinBytes: number;
}

export interface PlannedPartition<C> {
  readonly candidate: C;
  readonly maxBytes: number;
  /** The bytes reserved in the memory budget for the response. The code that sends the request must release them. */
  readonly reservedBytes: number;
}

export interface PlannedFetch<C> {
  readonly brokerId: number;
  /** A `session` request uses the broker's long-poll connection. `backlog` and `handover` requests use one of its backlog connections. */
  readonly kind: 'session' | 'backlog' | 'handover';
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly partitions: readonly PlannedPartition<C>[];
}

export interface FetchPlan<C> {
  readonly fetches: readonly PlannedFetch<C>[];
  /** Partitions that have no records to work on, and for whose next batch the memory budget has no room. */
  readonly waitingForMemory: readonly C[];
}

/**
 * The `maxWaitMs` of a fetch for caught-up partitions while a long wait would delay others: those that may need the same connection, or
 * that are waiting to be added to the fetch session.
 */
export const shortWaitMs = 50;
/**
 * The minimum `maxWaitMs` of a request for records that are known to exist. It is also the Java client's default. This wait delays nothing,
 * because the broker responds as soon as it has read the records. A shorter one could stall the partition: before Kafka 3.8, the broker
 * abandons a read from tiered storage that takes longer than `maxWaitMs`.
 */
export const backlogWaitMs = 500;
/** The prefetch limit per partition, unless a broker's window is wider. More does not raise throughput. */
const aheadBytesMax = 8 * 1024 * 1024;
/**
 * The `maxBytes` limit for a partition that is caught up, or whose backlog size is unknown. It is Kafka's default
 * `max.partition.fetch.bytes`.
 */
const partitionBytes = 1024 * 1024;
/** Extra bytes to request, for records that were written since the backlog was measured. */
const backlogSlackBytes = 1024;

/** Plans the next fetch requests. Its only side effect is to reserve memory in `budget` for the backlog requests. */
export function planFetches<C extends Candidate>(
  candidates: readonly C[],
  connectionsOf: (brokerId: number) => Connections,
  budget: MemoryBudget,
  options: PlanOptions,
): FetchPlan<C> {
  let behind = 0;
  let mostAheadBytes = aheadBytesMax;
  for (const { hasBacklog, brokerId } of candidates) {
    if (!hasBacklog) continue;
    behind++;
    mostAheadBytes = Math.max(mostAheadBytes, connectionsOf(brokerId).windowBytes);
  }
  const aheadBytes = Math.min(mostAheadBytes, 1 + budget.shareBytes + budget.prefetchBytes / Math.max(1, behind));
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
    behind,
    Math.max(backlogWaitMs, options.fetchMaxWaitMs),
  );
  const fetches: PlannedFetch<C>[] = [...requests.values()].flat();
  for (const [brokerId, members] of caughtUp) {
    const connections = connectionsOf(brokerId);
    const isBacklogFree = connections.freeBacklogConnections > (requests.get(brokerId)?.length ?? 0);
    const kind = pollKind(connections, isBacklogFree, options);
    if (kind === null) continue;
    // Polls reserve no memory, since most return nothing. Records that do not fit in the budget when they arrive are fetched again later.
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

/**
 * Chooses how to poll a broker's caught-up partitions, or returns `null` if they must wait. While the session's long poll is in flight
 * they get a separate `handover` poll, unless the long poll ends soon or `fetchMinBytes` shows that low latency is not wanted.
 */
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
 * Plans the requests for partitions with a backlog, starting with the one that has waited longest for records, whatever its topic. A
 * request lists only as many partitions as its response has room for. The broker returns the first partition's batch whatever its size.
 */
function planBacklog<C extends Candidate>(
  backlog: C[],
  connectionsOf: (brokerId: number) => Connections,
  budget: MemoryBudget,
  aheadBytes: number,
  behind: number,
  maxWaitMs: number,
) {
  const requests = new Map<number, BacklogFetch<C>[]>();
  const waitingForMemory: C[] = [];
  const full = new Set<number>();
  const servable = backlog.filter(({ brokerId }) => connectionsOf(brokerId).freeBacklogConnections > 0);
  for (const candidate of servable.sort((one, other) => one.servedAt - other.servedAt)) {
    const { brokerId, account } = candidate;
    if (full.has(brokerId)) continue;
    const { responseBytes, windowBytes, freeBacklogConnections } = connectionsOf(brokerId);
    // A partition is in only one request at a time, so it can use only one connection. If few partitions have a backlog, their requests
    // may therefore be larger, and share the window.
    const mostBytes = Math.max(responseBytes, Math.floor(windowBytes / behind));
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
  // While memory is plentiful, one partition may fill a whole response. Its batches then need not be copied out of the response.
  const plentyBytes = budget.prefetchRoomOf(account) - budget.prefetchBytes / 2;
  return Math.min(Math.max(fairBytes, plentyBytes), 2 * backlogBytes + backlogSlackBytes);
}

/**
 * Returns how many bytes to request for a partition, within the memory budget. The result is normally a multiple of the batch size,
 * because the broker would fill any remainder with a partial batch, which is discarded.
 */
function bytesFor({ account, batchBytes, mayProbe }: Candidate, bytes: number, budget: MemoryBudget): number {
  const unitBytes = Math.max(1, batchBytes);
  const roomBytes = budget.prefetchRoomOf(account);
  const batches = Math.floor(Math.min(Math.max(bytes, unitBytes), roomBytes) / unitBytes);
  if (batches > 0 || !holdsNothing(account)) return batches * unitBytes;
  if (budget.canFetchBatch) return unitBytes;
  return mayProbe ? roomBytes : 0;
}

/**
 * Returns how many of the received batches, whose `sizes` are given, fit in the partition's memory. The caller must have released the
 * request's reservation first.
 */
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
