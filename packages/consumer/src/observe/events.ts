import type { TopicPartition } from '../model/topic-partition.ts';

// See rule H1 (no silent skip or stop).
/** An event for operators. Every skipped message and every stall emits one. */
export type ConsumerEvent =
  | {
      readonly type: 'partitions-assigned';
      readonly partitions: readonly TopicPartition[];
      readonly generation: number;
      /** The protocol in use: see the `groupProtocol` option. */
      readonly groupProtocol: 'classic' | 'consumer';
    }
  /** The partitions were revoked gracefully, and their handled messages are committed. */
  | { readonly type: 'partitions-revoked'; readonly partitions: readonly TopicPartition[] }
  /**
   * The member was removed from the group. The next owners handle its uncommitted messages again.
   */
  | { readonly type: 'partitions-lost'; readonly partitions: readonly TopicPartition[]; readonly reason: string }
  /** The process was suspended, or its event loop blocked, for longer than the session timeout. */
  | { readonly type: 'frozen'; readonly durationMs: number }
  /** A handler threw. The message is retried in `retryInMs`. */
  | ({
      readonly type: 'message-failed';
      readonly offset: bigint;
      readonly attempt: number;
      readonly retryInMs: number;
      readonly error: unknown;
    } & TopicPartition)
  /** The deduplicator skipped a duplicate. `first` is the position of the original message; its unknown fields are `null`. */
  | ({
      readonly type: 'message-duplicate';
      readonly offset: bigint;
      readonly first: {
        readonly topic: string | null;
        readonly partition: number | null;
        readonly offset: bigint | null;
      };
    } & TopicPartition)
  /**
   * With a lease store in `dedup`, `handleBatch` threw and had marked no message as done. The `count` messages from offset `from` to `to`,
   * both included, are tried again one at a time, so each effect that the handler had completed happens once more.
   */
  | ({
      readonly type: 'batch-repeated';
      readonly from: bigint;
      readonly to: bigint;
      readonly count: number;
      readonly error: unknown;
    } & TopicPartition)
  /** The message was written to the dead-letter topic and acknowledged. Its partition continues. */
  | ({
      readonly type: 'message-parked';
      readonly offset: bigint;
      readonly attempts: number;
      readonly error: unknown;
    } & TopicPartition)
  /** The failure policy skipped the message. */
  | ({
      readonly type: 'message-skipped';
      readonly offset: bigint;
      readonly attempts: number;
      readonly error: unknown;
    } & TopicPartition)
  /**
   * Retention or truncation removed unhandled messages. The partition moves from offset `from` to
   * `to`, the next available one.
   */
  | ({ readonly type: 'messages-missed'; readonly from: bigint; readonly to: bigint } & TopicPartition)
  /**
   * The log was truncated, as by an unclean leader election (KIP-320): records that were consumed are lost, and others take their offsets. The
   * partition rewinds from offset `from` to `to`, where the logs diverge. Effects of the lost records are not undone.
   */
  | ({ readonly type: 'log-truncated'; readonly from: bigint; readonly to: bigint } & TopicPartition)
  /**
   * The deduplicator's database has lost offsets, and so maybe effects. Its stored offset was `had` and is now `has`, or `null` if there is
   * none. The partition is read again from `rewoundTo`.
   *
   * `rewoundTo` is `null` if a newly assigned partition has no stored offset but nothing shows that one was lost, as with a renamed
   * namespace. The partition then continues at the group's offset.
   */
  | ({
      readonly type: 'store-behind';
      readonly had: bigint;
      readonly has: bigint | null;
      readonly rewoundTo: bigint | null;
    } & TopicPartition)
  /** A broker withholds fetches for `throttleMs` because the client exceeds a quota. Emitted at most once a minute for each broker. */
  | { readonly type: 'throttled'; readonly brokerId: number; readonly throttleMs: number }
  /** The topic was deleted and recreated. The partition is read from its beginning. */
  | ({ readonly type: 'topic-recreated' } & TopicPartition)
  /** The brokers now belong to another cluster, in which the consumer's positions and group membership are not valid. */
  | { readonly type: 'cluster-changed'; readonly from: string; readonly to: string }
  /**
   * An ongoing error, emitted when it starts and every minute while it lasts; `trouble-ended`
   * follows when it is resolved. `source` is for example `partition payments-3`, `the group`
   * or `the cluster`.
   */
  | {
      readonly type: 'trouble';
      /** The error's source. The consumer always sets it, but it is not enumerable, so a copy of the event has only `place`. */
      readonly source?: string;
      /** @deprecated Use `source`. */
      readonly place: string;
      readonly reason: string;
      readonly lastsMs: number;
      readonly error: unknown;
    }
  | {
      readonly type: 'trouble-ended';
      /** The source of the error that has ended. As in the `trouble` event, it is always set but not enumerable. */
      readonly source?: string;
      /** @deprecated Use `source`. */
      readonly place: string;
      readonly lastedMs: number;
    };

/** The simplest logger: it receives each line without its fields. See `AnyLogger` for the others. */
export interface ConsumerLogger {
  info(message: string): void;
  warn(message: string): void;
}
