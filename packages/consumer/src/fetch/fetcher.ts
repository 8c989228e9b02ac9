import type { TimerHandle } from '@sendonce/foundation';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { fetchSourceOf } from '../observe/error-sources.ts';
import type { Observer } from '../observe/observer.ts';
import type { OngoingErrors } from '../observe/ongoing-errors.ts';
import type { Supervisor } from '../observe/supervisor.ts';
import { MemoryBudget, type MemoryLimits } from '../partition/memory-budget.ts';
import type { Partition } from '../partition/partition.ts';
import { type ExchangeOptions, Exchanges } from './exchanges.ts';
import { type Connections, type PlanOptions, planFetches } from './fetch-plan.ts';
import { type FetchFacts, FetchState } from './fetch-state.ts';
import { Recovery } from './recovery.ts';

// Fetching adapts to distance, slow links, quotas and frozen brokers. A distant broker gets more requests at once. On a slow link,
// responses shrink to what arrives in about a second, and a response that keeps arriving does not time out. Under a quota, the consumer
// waits for the broker's throttle time and still reports itself as ready. If a request is pending for one to two seconds, the consumer
// checks whether the leader or coordinator has moved.

const poolStuckAfterMs = 2_000;
const evictEveryMs = 500;

interface Dependencies {
  readonly options: MemoryLimits & PlanOptions & ExchangeOptions;
  readonly cluster: ClusterView;
  readonly errors: OngoingErrors;
  readonly observer: Observer;
  readonly partitions: ReadonlyMap<string, Partition>;
  readonly supervisor: Supervisor;
}

// See rule H7 (bounded prefetch).
/** Finds the partitions that can be fetched, plans their requests with `planFetches`, and sends those requests. */
export class Fetcher {
  readonly #deps: Dependencies;
  readonly budget: MemoryBudget;
  readonly #recovery: Recovery;
  readonly #exchanges: Exchanges;
  readonly #states = new WeakMap<Partition, FetchState>();
  readonly #topicSizes = new Map<string, number>();
  #waitingForMemory: ReadonlySet<FetchState> = new Set();
  #timer: TimerHandle | null = null;
  #poolExhaustedAtMs: number | null = null;
  #isScheduled = false;

  constructor(deps: Dependencies) {
    const { options, cluster, errors, observer, supervisor } = deps;
    this.#deps = deps;
    const wake = (): void => this.wake();
    this.budget = new MemoryBudget(options, wake);
    this.#recovery = new Recovery({ runtime: options.runtime, cluster, errors, supervisor, onRetry: wake });
    this.#exchanges = new Exchanges({ ...options, observer, supervisor, recovery: this.#recovery, onEnded: wake });
    cluster.onUpdate(wake);
    supervisor.onClose(() => this.#close());
  }

  /**
   * Schedules a round of fetch planning. Call it when partitions, their buffers or their leaders change. All calls in one turn of the event
   * loop cause a single round.
   */
  wake(): void {
    if (this.#isScheduled || this.#deps.supervisor.isClosed) return;
    this.#isScheduled = true;
    this.#deps.options.runtime.endOfTurn(() => {
      this.#isScheduled = false;
      if (!this.#deps.supervisor.isClosed) this.#dispatch();
    });
  }

  factsOf(partition: Partition, nowMs: number): FetchFacts {
    const state = this.#stateOf(partition);
    return { ...state.factsAt(nowMs), isWaitingToFetch: this.#waitingForMemory.has(state) };
  }

  /** How long a broker may hold back available records to reach `fetchMinBytes`. */
  get holdBackMs(): number {
    const { fetchMaxWaitMs, fetchMinBytes } = this.#deps.options;
    return fetchMinBytes > 1 ? fetchMaxWaitMs : 0;
  }

  /**
   * Clears the partition's ongoing fetch error after its leader has responded to a request other than Fetch. This applies only while the
   * partition is not being fetched, since no successful fetch can clear the error then.
   */
  noteLeaderResponded(partition: Partition, nowMs: number): void {
    const { isPaused, fetching } = partition;
    if (
      isPaused ||
      fetching.isSuspended ||
      fetching.evictedForMs > 0 ||
      this.factsOf(partition, nowMs).isWaitingToFetch
    )
      this.#deps.errors.ended(fetchSourceOf(partition));
  }

  /** A closed consumer may stay referenced, as by the client's `health()`. It must let go of its partitions, which refer to records. */
  #close(): void {
    this.#wakeIn(Number.POSITIVE_INFINITY);
    this.#exchanges.clear();
    this.#recovery.clear();
    this.#waitingForMemory = new Set();
  }

  #dispatch(): void {
    const nowMs = this.#deps.options.runtime.monotonicMs();
    const { candidates, unvalidated, nextInMs } = this.#routePartitions(nowMs);
    for (const [brokerId, states] of Map.groupBy(unvalidated, (state) => state.brokerId))
      this.#exchanges.validate(brokerId, states);
    const connections = new Map<number, Connections>();
    const connectionsOf = (brokerId: number): Connections => {
      if (!connections.has(brokerId))
        connections.set(brokerId, this.#exchanges.brokerOf(brokerId).connectionsAt(nowMs));
      return connections.get(brokerId)!;
    };
    const { fetches, waitingForMemory } = planFetches(candidates, connectionsOf, this.budget, this.#deps.options);
    for (const planned of fetches) this.#exchanges.fetch(planned);
    this.#waitingForMemory = new Set(waitingForMemory);
    const isMemoryShort = waitingForMemory.length > 0 || this.budget.isAnyWaitingToDecompress;
    if (isMemoryShort) for (const partition of this.#deps.partitions.values()) partition.evictIfIdle(nowMs);
    // While memory is short, the fetcher runs again on a timer to look for partitions whose records it can evict. Nothing else would wake
    // it when a partition stalls, or when the handler of a paused partition returns.
    this.#wakeIn(isMemoryShort ? Math.min(nextInMs, evictEveryMs) : nextInMs);
    this.#recovery.proceed();
    // Workers are woken after the next requests are sent, so that the brokers work on those while the handlers run.
    for (const partition of this.#exchanges.takeFilled()) partition.wake();
  }

  /**
   * Chooses a broker for each fetchable partition, and separates those whose position must be validated first. `nextInMs` is the time
   * until the next timed wait, such as a throttle time, ends.
   */
  #routePartitions(nowMs: number): { candidates: FetchState[]; unvalidated: FetchState[]; nextInMs: number } {
    const candidates: FetchState[] = [];
    const unvalidated: FetchState[] = [];
    this.#poolExhaustedAtMs = this.budget.canFetchBatch ? null : (this.#poolExhaustedAtMs ?? nowMs);
    const stuckInMs = (this.#poolExhaustedAtMs ?? Number.POSITIVE_INFINITY) + poolStuckAfterMs - nowMs;
    let nextInMs = stuckInMs > 0 ? stuckInMs : Number.POSITIVE_INFINITY;
    for (const partition of this.#deps.partitions.values()) {
      if (partition.state !== 'running' || partition.isPaused || partition.fetching.isSuspended) continue;
      if (this.#recovery.isPostponed(partition)) continue;
      const state = this.#stateOf(partition);
      state.isPoolStuck = stuckInMs <= 0;
      state.route(this.#deps.cluster.leaderAndEpochOf(partition), nowMs);
      if (state.brokerId < 0) {
        if (!state.isInFlight) this.#recovery.hasNoLeader(partition);
        continue;
      }
      const broker = this.#exchanges.brokerOf(state.brokerId);
      state.routedTo(broker);
      if (state.isStarvedAt(nowMs)) broker.window.starved(nowMs);
      const waitMs = Math.max(broker.throttledUntilMs - nowMs, partition.fetching.evictedForMs);
      if (waitMs > 0) nextInMs = Math.min(nextInMs, waitMs);
      else if (!state.needsValidation) candidates.push(state);
      else if (!state.isInFlight) unvalidated.push(state);
    }
    return { candidates, unvalidated, nextInMs };
  }

  #wakeIn(ms: number): void {
    if (this.#timer !== null) this.#deps.options.runtime.cancel(this.#timer);
    this.#timer = ms === Number.POSITIVE_INFINITY ? null : this.#deps.options.runtime.schedule(ms, () => this.wake());
  }

  #stateOf(partition: Partition): FetchState {
    const known = this.#states.get(partition);
    if (known !== undefined) return known;
    const state = new FetchState(partition, this.#topicSizes);
    this.#states.set(partition, state);
    return state;
  }
}
