import type { TopicPartition } from '../model/topic-partition.ts';

// See rule H1 (no silent skip or stop).
/** What the consumer reports to its hook `onEvent`. Every event that is given up, and every stall, causes a hook event. */
export type ConsumerEvent =
  /** A rebalance has assigned partitions to this consumer. */
  | {
      readonly type: 'partitions-assigned';
      /** The assigned partitions. */
      readonly partitions: readonly TopicPartition[];
      /** The group's generation, or under KIP-848 the member's epoch. */
      readonly generation: number;
      /** The group protocol that is in use. */
      readonly groupProtocol: 'classic' | 'consumer';
    }
  /** The consumer has handed partitions over, and committed what it had handled. */
  | {
      readonly type: 'partitions-revoked';
      /** The revoked partitions. */
      readonly partitions: readonly TopicPartition[];
    }
  /** The group has dropped this member. The partitions' next consumers handle its uncommitted events again. */
  | {
      readonly type: 'partitions-lost';
      /** The lost partitions. */
      readonly partitions: readonly TopicPartition[];
      /** Why the member was dropped. */
      readonly reason: string;
    }
  /** The process was suspended, or its event loop was blocked, for longer than the session timeout. */
  | {
      readonly type: 'frozen';
      /** How long the process was frozen. */
      readonly durationMs: number;
    }
  /** A handler has thrown, and the event will be retried. */
  | ({
      readonly type: 'message-failed';
      /** The event's offset. */
      readonly offset: bigint;
      /** The number of the failed attempt, from 1. */
      readonly attempt: number;
      /** The pause before the next attempt. */
      readonly retryInMs: number;
      /** What the handler threw. */
      readonly error: unknown;
    } & TopicPartition)
  /**
   * A handler has thrown a `NotYetError`, so the event waits. This is no failure.
   *
   * It is reported again each time that the handler asks again, as after a restart and hourly.
   */
  | ({
      readonly type: 'message-waiting';
      /** The event's offset. */
      readonly offset: bigint;
      /** When the event is due, in milliseconds since 1970. */
      readonly untilMs: number;
    } & TopicPartition)
  /** The deduplicator already had the idempotency key, so the event was skipped. */
  | ({
      readonly type: 'message-duplicate';
      /** The event's offset. */
      readonly offset: bigint;
      /** The position of the copy that was handled. Its unknown fields are `null`. */
      readonly first: {
        readonly topic: string | null;
        readonly partition: number | null;
        readonly offset: bigint | null;
      };
    } & TopicPartition)
  /**
   * A failed batch is retried one event at a time.
   *
   * This happens with Redis or another lease store, if `handleBatch` threw and had marked no event as done. Each effect that the handler
   * had completed then happens once more.
   */
  | ({
      readonly type: 'batch-repeated';
      /** The offset of the batch's first event. */
      readonly from: bigint;
      /** The offset of the batch's last event. */
      readonly to: bigint;
      /** How many events are retried. */
      readonly count: number;
      /** What the handler threw. */
      readonly error: unknown;
    } & TopicPartition)
  /** An event was dead-lettered. Kafka has acknowledged the write, and the partition continues. */
  | ({
      readonly type: 'message-parked';
      /** The event's offset. */
      readonly offset: bigint;
      /** How many attempts the event had. */
      readonly attempts: number;
      /** The error with which the event failed. */
      readonly error: unknown;
    } & TopicPartition)
  /** A failure policy or `sendonce skip` has given an event up. Skipped event types and tombstones do not count. */
  | ({
      readonly type: 'message-skipped';
      /** The event's offset. */
      readonly offset: bigint;
      /** How many attempts the event had. */
      readonly attempts: number;
      /** The error with which the event failed. */
      readonly error: unknown;
    } & TopicPartition)
  /** The client's `onGiveUp` has finished an event whose handler failed. The event counts as handled, and gets no dead letter. */
  | ({
      readonly type: 'message-given-up';
      /** The event's offset. */
      readonly offset: bigint;
      /** How many attempts the event had. */
      readonly attempts: number;
      /** The error with which the handler failed. */
      readonly error: unknown;
    } & TopicPartition)
  /** Retention or truncation has removed records that were not handled yet. */
  | ({
      readonly type: 'messages-missed';
      /** The offset at which the consumer was. */
      readonly from: bigint;
      /** The next available offset, at which it continues. */
      readonly to: bigint;
    } & TopicPartition)
  /**
   * The log was truncated, as by an unclean leader election, so the partition rewinds (KIP-320).
   *
   * Records that were consumed are lost, and others take their offsets. The effects of the lost records are not undone.
   */
  | ({
      readonly type: 'log-truncated';
      /** The offset at which the consumer was. */
      readonly from: bigint;
      /** The offset at which the logs diverge, and the consumer continues. */
      readonly to: bigint;
    } & TopicPartition)
  /** The deduplicator's database has lost offsets, and so perhaps effects. */
  | ({
      readonly type: 'store-behind';
      /** The offset that the database had stored. */
      readonly had: bigint;
      /** The offset that it has at present, or `null` if it has none. */
      readonly has: bigint | null;
      /**
       * The offset from which the partition is read again.
       *
       * It is `null` if a newly assigned partition has no stored offset, but nothing shows that one was lost, as with a renamed
       * namespace. The partition then continues at the group's offset.
       */
      readonly rewoundTo: bigint | null;
    } & TopicPartition)
  /** A broker delays fetches to enforce a quota. This is reported at most once a minute for each broker. */
  | {
      readonly type: 'throttled';
      /** The broker's ID. */
      readonly brokerId: number;
      /** How long the broker withholds fetches. */
      readonly throttleMs: number;
    }
  /** The topic was deleted and recreated, so the partition is read from its beginning. */
  | ({ readonly type: 'topic-recreated' } & TopicPartition)
  /** Another cluster is at the brokers' address. The consumer's positions and its membership are not valid there. */
  | {
      readonly type: 'cluster-changed';
      /** The ID of the former cluster. */
      readonly from: string;
      /** The ID of the new cluster. */
      readonly to: string;
    }
  /** An error is ongoing. This is reported when the error starts, and then every minute until `trouble-ended`. */
  | {
      readonly type: 'trouble';
      /** Where the error is, such as `partition payments-3`, `the group` or `the cluster`. */
      readonly source: string;
      /** What is wrong, in a sentence. */
      readonly reason: string;
      /** How long the error has lasted. */
      readonly lastsMs: number;
      /** The error itself. */
      readonly error: unknown;
    }
  /** An error that was reported as `trouble` is over. */
  | {
      readonly type: 'trouble-ended';
      /** Where the error was. */
      readonly source: string;
      /** How long the error lasted. */
      readonly lastedMs: number;
    };

/** The simplest logger: it receives each line without its fields. See `AnyLogger` for the others. */
export interface ConsumerLogger {
  info(message: string): void;
  warn(message: string): void;
}
