import type { ApiName } from './api-names.ts';

/** A cluster event. `atMs` is on the runtime's monotonic clock. */
export type ClusterEvent = { readonly atMs: number } & ClusterEventBody;

interface OfPartition {
  readonly topic: string;
  readonly partition: number;
}

interface OfReplica extends OfPartition {
  readonly brokerId: number;
}

interface OfRequest {
  readonly brokerId: number;
  readonly api: ApiName;
  /** The partitions that the request names. */
  readonly partitions: readonly OfPartition[];
}

interface OfBatch extends OfReplica {
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly recordCount: number;
}

export type ClusterEventBody =
  /** A fault dropped the request. */
  | ({ readonly type: 'request-lost' } & OfRequest)
  /** A fault dropped the response, after the request was processed. */
  | ({ readonly type: 'reply-lost' } & OfRequest)
  /** A fault delays the request. */
  | ({ readonly type: 'request-delayed'; readonly delayMs: number } & OfRequest)
  /** A request is held until after its connection closes. */
  | ({ readonly type: 'request-held-back'; readonly afterCloseMs: number } & OfRequest)
  /** A fault delays the response. */
  | ({ readonly type: 'reply-delayed'; readonly delayMs: number } & OfRequest)
  /** A fault delivers the request again. */
  | ({ readonly type: 'request-duplicated'; readonly afterMs: number } & OfRequest)
  /** A fault reset the connection, before or after the request was processed. */
  | ({ readonly type: 'connection-reset'; readonly when: 'before' | 'after' } & OfRequest)
  /** A fault responded with this error, before or after the request was processed. */
  | ({ readonly type: 'error-injected'; readonly errorCode: number; readonly when: 'before' | 'after' } & OfRequest)
  // Connections. `connection-opened` and `request-sent` are too frequent to keep, so only listeners get them.
  /** A client connected. */
  | { readonly type: 'connection-opened'; readonly brokerId: number }
  /** A client sent a request. */
  | ({ readonly type: 'request-sent' } & OfRequest)
  /**
   * A client was disconnected: its request was malformed or incomplete, or a connection or memory limit was reached.
   */
  | { readonly type: 'connection-refused'; readonly brokerId: number; readonly reason: string }
  /** An idle client connection was closed (`connections.max.idle.ms`). */
  | { readonly type: 'connection-expired'; readonly brokerId: number; readonly idleMs: number }
  /** An in-process client gave up waiting for a response: its request timed out, or its connection was silent. */
  | { readonly type: 'request-timed-out'; readonly brokerId: number; readonly api: OfRequest['api'] }
  // Brokers and their controller.
  /** A broker crashed. */
  | { readonly type: 'broker-killed'; readonly brokerId: number }
  /** A broker shut down cleanly. */
  | { readonly type: 'broker-stopped'; readonly brokerId: number }
  /** A broker is running again. */
  | { readonly type: 'broker-started'; readonly brokerId: number }
  /** A broker is frozen. */
  | { readonly type: 'broker-paused'; readonly brokerId: number }
  /** A frozen broker continues. */
  | { readonly type: 'broker-resumed'; readonly brokerId: number }
  /** The controller marked a broker as down. */
  | { readonly type: 'broker-fenced'; readonly brokerId: number }
  /** A broker reserved producer IDs. */
  | { readonly type: 'producer-id-block'; readonly brokerId: number; readonly firstId: bigint; readonly size: number }
  /** The controller restarted. */
  | { readonly type: 'controller-restarted' }
  /** A topic was created. */
  | { readonly type: 'topic-created'; readonly topic: string; readonly topicId: string; readonly partitions: number }
  /** A topic was deleted. */
  | { readonly type: 'topic-deleted'; readonly topic: string; readonly topicId: string }
  /** A topic grew. */
  | { readonly type: 'partitions-added'; readonly topic: string; readonly partitions: number }
  // Partitions.
  /** A partition has a new leader. */
  | ({ readonly type: 'leader-elected'; readonly leader: number; readonly leaderEpoch: number } & OfPartition)
  /** No replica can lead. */
  | ({ readonly type: 'partition-offline' } & OfPartition)
  /** A replica is no longer in sync. */
  | ({ readonly type: 'isr-shrunk'; readonly isr: readonly number[] } & OfReplica)
  /** A replica has caught up. */
  | ({ readonly type: 'isr-expanded'; readonly isr: readonly number[] } & OfReplica)
  /** A replica truncated its log. */
  | ({ readonly type: 'log-truncated'; readonly toOffset: number; readonly recordsRemoved: number } & OfReplica)
  /** An out-of-sync replica became leader. */
  | ({
      readonly type: 'unclean-election';
      readonly leader: number;
      readonly logEndOffset: number;
      /** Records that were acknowledged with acks=all and are now lost. */
      readonly recordsLost: number;
    } & OfPartition)
  /** The log start offset advanced. */
  | ({ readonly type: 'records-deleted'; readonly logStartOffset: number } & OfPartition)
  /** A producer state snapshot was corrupt. */
  | ({ readonly type: 'snapshot-refused'; readonly offset: number; readonly reason: string } & OfReplica)
  /** Producer state expired. */
  | ({
      readonly type: 'producer-forgotten';
      readonly producerId: bigint;
      readonly reason: 'idle' | 'retention';
    } & OfReplica)
  // Batches. `batch-stored` goes to listeners only.
  /** A batch was appended. */
  | ({ readonly type: 'batch-stored'; readonly baseOffset: number } & OfBatch)
  /** A retry was deduplicated. */
  | ({ readonly type: 'batch-recognised'; readonly baseOffset: number } & OfBatch)
  /** A batch was rejected. */
  | ({
      readonly type: 'batch-refused';
      readonly errorCode: number;
      readonly reason: string;
      readonly expectedSequence: number | null;
    } & OfBatch)
  /** A batch was unreadable. */
  | ({ readonly type: 'batch-damaged'; readonly errorCode: number; readonly reason: string } & OfReplica)
  // Transactions.
  /** A transaction committed or aborted. */
  | {
      readonly type: 'transaction-ended';
      readonly transactionalId: string;
      readonly producerId: bigint;
      /** The epoch written in the transaction markers. */
      readonly producerEpoch: number;
      readonly isCommit: boolean;
    }
  /** The transaction exceeded its timeout and is being aborted. */
  | {
      readonly type: 'transaction-timed-out';
      readonly transactionalId: string;
      readonly producerId: bigint;
      readonly producerEpoch: number;
      readonly timeoutMs: number;
    }
  // Consumer groups.
  /** A group has a new generation. */
  | {
      readonly type: 'group-rebalanced';
      readonly groupId: string;
      readonly generation: number;
      readonly members: readonly string[];
    }
  /** The offset of a `cluster.consumer()` was out of range. */
  | ({
      readonly type: 'consumer-position-reset';
      readonly groupId: string;
      readonly fromOffset: number;
      readonly toOffset: number;
    } & OfPartition);

export type ClusterEventType = ClusterEventBody['type'];
export type ClusterEventListener = (event: ClusterEvent) => void;

interface Subscription {
  readonly listener: ClusterEventListener;
  /** Null: all types. */
  readonly types: readonly ClusterEventType[] | null;
}
export type RecordEvent = (event: ClusterEventBody) => void;

/** Enough history to debug a test, but bounded for long runs. */
const keptEventsMax = 10_000;

/** Keeps recent events, counts all events and notifies listeners. */
export class EventLog {
  readonly #nowMs: () => number;
  readonly #subscriptions = new Set<Subscription>();
  readonly #counts = new Map<ClusterEventType, number>();
  #kept: ClusterEvent[] = [];

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** The last events, oldest first; at most twice {@link keptEventsMax}. */
  get kept(): readonly ClusterEvent[] {
    return this.#kept;
  }

  /** Lets callers skip building frequent events that have no listener. */
  hasListener(type: ClusterEventType): boolean {
    for (const { types } of this.#subscriptions) if (types?.includes(type) ?? true) return true;
    return false;
  }

  /** Event counts by type. */
  get counts(): ReadonlyMap<ClusterEventType, number> {
    return this.#counts;
  }

  /** Returns a function that unsubscribes. */
  listen(listener: ClusterEventListener, types: readonly ClusterEventType[] | null = null): () => void {
    const subscription: Subscription = { listener, types };
    this.#subscriptions.add(subscription);
    return () => void this.#subscriptions.delete(subscription);
  }

  /** Counts an event without keeping or emitting it. */
  count(type: ClusterEventType): void {
    this.#counts.set(type, (this.#counts.get(type) ?? 0) + 1);
  }

  /** Counts and emits an event without keeping it. */
  emit(body: ClusterEventBody): void {
    this.count(body.type);
    this.#notify({ atMs: this.#nowMs(), ...body });
  }

  readonly record: RecordEvent = (body) => {
    this.count(body.type);
    const event = { atMs: this.#nowMs(), ...body };
    this.#kept.push(event);
    if (this.#kept.length > 2 * keptEventsMax) this.#kept = this.#kept.slice(-keptEventsMax);
    this.#notify(event);
  };

  #notify(event: ClusterEvent): void {
    for (const { listener, types } of [...this.#subscriptions]) {
      if (types?.includes(event.type) === false) continue;
      try {
        listener(event);
      } catch (error) {
        // Rethrow asynchronously: a listener's error must neither interrupt the broker nor be swallowed.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
