import type { ApiName } from './api-names.ts';

/** Something that happened in an in-memory cluster, as `cluster.events` and `cluster.onEvent` report it. */
export type ClusterEvent = {
  /** When the event occurred, on the runtime's monotonic clock. */
  readonly atMs: number;
} & ClusterEventBody;

interface OfBroker {
  /** The broker's ID. */
  readonly brokerId: number;
}

interface OfTopic {
  /** The topic's name. */
  readonly topic: string;
}

interface OfPartition extends OfTopic {
  /** The partition's number. */
  readonly partition: number;
}

interface OfReplica extends OfPartition, OfBroker {}

interface OfRequest extends OfBroker {
  /** The request's API. */
  readonly api: ApiName;
  /** The partitions that the request names. */
  readonly partitions: readonly OfPartition[];
}

interface OfBatch extends OfReplica {
  /** The producer ID. */
  readonly producerId: bigint;
  /** The producer's epoch. */
  readonly producerEpoch: number;
  /** The sequence number of the batch's first record. */
  readonly baseSequence: number;
  /** The number of records in the batch. */
  readonly recordCount: number;
}

export type ClusterEventBody =
  /** A fault dropped the request. */
  | ({ readonly type: 'request-lost' } & OfRequest)
  /** A fault dropped the response, after the request was processed. */
  | ({ readonly type: 'reply-lost' } & OfRequest)
  /** A fault delays the request. */
  | ({
      readonly type: 'request-delayed';
      /** The length of the delay. */
      readonly delayMs: number;
    } & OfRequest)
  /** A request is held until after its connection closes. */
  | ({
      readonly type: 'request-held-back';
      /** How long after the connection's end the request arrives. */
      readonly afterCloseMs: number;
    } & OfRequest)
  /** A fault delays the response. */
  | ({
      readonly type: 'reply-delayed';
      /** The length of the delay. */
      readonly delayMs: number;
    } & OfRequest)
  /** A fault delivers the request again. */
  | ({
      readonly type: 'request-duplicated';
      /** How long after the original the copy arrives. */
      readonly afterMs: number;
    } & OfRequest)
  /** A fault reset the connection, before or after the request was processed. */
  | ({
      readonly type: 'connection-reset';
      /** Whether the fault came before or after the request was processed. */
      readonly when: 'before' | 'after';
    } & OfRequest)
  /** A fault responded with this error, before or after the request was processed. */
  | ({
      readonly type: 'error-injected';
      /** Kafka's error code in the response. */
      readonly errorCode: number;
      /** Whether the fault came before or after the request was processed. */
      readonly when: 'before' | 'after';
    } & OfRequest)
  // Connections. `connection-opened` and `request-sent` are too frequent to keep, so only listeners get them.
  /** A client connected. */
  | ({ readonly type: 'connection-opened' } & OfBroker)
  /** A client sent a request. */
  | ({ readonly type: 'request-sent' } & OfRequest)
  /**
   * A client was disconnected: its request was malformed or incomplete, or a connection or memory limit was reached.
   */
  | {
      readonly type: 'connection-refused';
      /** The broker's ID. */
      readonly brokerId: number;
      /** Why the client was disconnected. */
      readonly reason: string;
    }
  /** An idle client connection was closed (`connections.max.idle.ms`). */
  | {
      readonly type: 'connection-expired';
      /** The broker's ID. */
      readonly brokerId: number;
      /** How long the connection was idle. */
      readonly idleMs: number;
    }
  /** An in-process client gave up waiting for a response: its request timed out, or its connection was silent. */
  | {
      readonly type: 'request-timed-out';
      /** The broker's ID. */
      readonly brokerId: number;
      /** The request's API. */
      readonly api: OfRequest['api'];
    }
  // Brokers and their controller.
  /** A broker crashed. */
  | ({ readonly type: 'broker-killed' } & OfBroker)
  /** A broker shut down cleanly. */
  | ({ readonly type: 'broker-stopped' } & OfBroker)
  /** A broker is running again. */
  | ({ readonly type: 'broker-started' } & OfBroker)
  /** A broker is frozen. */
  | ({ readonly type: 'broker-paused' } & OfBroker)
  /** A frozen broker continues. */
  | ({ readonly type: 'broker-resumed' } & OfBroker)
  /** The controller marked a broker as down. */
  | ({ readonly type: 'broker-fenced' } & OfBroker)
  /** A broker reserved producer IDs. */
  | {
      readonly type: 'producer-id-block';
      /** The broker's ID. */
      readonly brokerId: number;
      /** The block's first producer ID. */
      readonly firstId: bigint;
      /** The number of producer IDs in the block. */
      readonly size: number;
    }
  /** The controller restarted. */
  | { readonly type: 'controller-restarted' }
  /** A topic was created. */
  | {
      readonly type: 'topic-created';
      /** The topic's name. */
      readonly topic: string;
      /** The topic's ID. */
      readonly topicId: string;
      /** The number of partitions that the topic has. */
      readonly partitions: number;
    }
  /** A topic was deleted. */
  | {
      readonly type: 'topic-deleted';
      /** The topic's name. */
      readonly topic: string;
      /** The topic's ID. */
      readonly topicId: string;
    }
  /** A topic grew. */
  | {
      readonly type: 'partitions-added';
      /** The topic's name. */
      readonly topic: string;
      /** The number of partitions that the topic has. */
      readonly partitions: number;
    }
  // Partitions.
  /** A partition has a new leader. */
  | ({
      readonly type: 'leader-elected';
      /** The new leader's broker ID. */
      readonly leader: number;
      /** The new leader's epoch. */
      readonly leaderEpoch: number;
    } & OfPartition)
  /** No replica can lead. */
  | ({ readonly type: 'partition-offline' } & OfPartition)
  /** A replica is no longer in sync. */
  | ({
      readonly type: 'isr-shrunk';
      /** The broker IDs of the in-sync replicas. */
      readonly isr: readonly number[];
    } & OfReplica)
  /** A replica has caught up. */
  | ({
      readonly type: 'isr-expanded';
      /** The broker IDs of the in-sync replicas. */
      readonly isr: readonly number[];
    } & OfReplica)
  /** A replica truncated its log. */
  | ({
      readonly type: 'log-truncated';
      /** The offset at which the log ends after the truncation. */
      readonly toOffset: number;
      /** The number of records that were removed. */
      readonly recordsRemoved: number;
    } & OfReplica)
  /** An out-of-sync replica became leader. */
  | ({
      readonly type: 'unclean-election';
      /** The new leader's broker ID. */
      readonly leader: number;
      /** The offset at which the new leader's log ends. */
      readonly logEndOffset: number;
      /** Records that were acknowledged with acks=all and are now lost. */
      readonly recordsLost: number;
    } & OfPartition)
  /** The log start offset advanced. */
  | ({
      readonly type: 'records-deleted';
      /** The first offset that the log still holds. */
      readonly logStartOffset: number;
    } & OfPartition)
  /** A producer state snapshot was corrupt. */
  | ({
      readonly type: 'snapshot-refused';
      /** The snapshot's offset. */
      readonly offset: number;
      /** What is wrong with the snapshot. */
      readonly reason: string;
    } & OfReplica)
  /** Producer state expired. */
  | ({
      readonly type: 'producer-forgotten';
      /** The producer ID. */
      readonly producerId: bigint;
      /** Whether the producer was idle, or retention removed its last batch. */
      readonly reason: 'idle' | 'retention';
    } & OfReplica)
  // Batches. `batch-stored` goes to listeners only.
  /** A batch was appended. */
  | ({
      readonly type: 'batch-stored';
      /** The offset of the batch's first record. */
      readonly baseOffset: number;
    } & OfBatch)
  /** A retry was deduplicated. */
  | ({
      readonly type: 'batch-recognised';
      /** The offset of the batch's first record. */
      readonly baseOffset: number;
    } & OfBatch)
  /** A batch was rejected. */
  | ({
      readonly type: 'batch-refused';
      /** Kafka's error code in the response. */
      readonly errorCode: number;
      /** Why the batch was rejected. */
      readonly reason: string;
      /** The sequence number that the broker expected, if it expected one. */
      readonly expectedSequence: number | null;
    } & OfBatch)
  /** A batch was unreadable. */
  | ({
      readonly type: 'batch-damaged';
      /** Kafka's error code in the response. */
      readonly errorCode: number;
      /** What is wrong with the batch. */
      readonly reason: string;
    } & OfReplica)
  // Transactions.
  /** A transaction committed or aborted. */
  | {
      readonly type: 'transaction-ended';
      /** The transactional ID. */
      readonly transactionalId: string;
      /** The producer ID. */
      readonly producerId: bigint;
      /** The epoch written in the transaction markers. */
      readonly producerEpoch: number;
      /** Whether the transaction committed. */
      readonly isCommit: boolean;
    }
  /** A transaction exceeded its timeout and is being aborted. */
  | {
      readonly type: 'transaction-timed-out';
      /** The transactional ID. */
      readonly transactionalId: string;
      /** The producer ID. */
      readonly producerId: bigint;
      /** The producer's epoch. */
      readonly producerEpoch: number;
      /** The transaction's timeout. */
      readonly timeoutMs: number;
    }
  // Consumer groups.
  /** A group has a new generation. */
  | {
      readonly type: 'group-rebalanced';
      /** The group's ID. */
      readonly groupId: string;
      /** The group's new generation. */
      readonly generation: number;
      /** The IDs of the group's members. */
      readonly members: readonly string[];
    }
  /** The offset of a `cluster.consumer()` was out of range. */
  | ({
      readonly type: 'consumer-position-reset';
      /** The group's ID. */
      readonly groupId: string;
      /** The offset that was out of range. */
      readonly fromOffset: number;
      /** The offset at which the consumer continues. */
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
