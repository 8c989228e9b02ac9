import type { TopicPartition } from '../model/topic-partition.ts';

/** Something a person who runs the consumer should know. Nothing is passed over, and nothing stands still, without one (rule H1). */
export type ConsumerEvent =
  | {
      readonly type: 'partitions-assigned';
      readonly partitions: readonly TopicPartition[];
      readonly generation: number;
      /** By which this member got them: see the option of that name. */
      readonly groupProtocol: 'classic' | 'consumer';
    }
  /** Given up in order: what was handled is committed. */
  | { readonly type: 'partitions-revoked'; readonly partitions: readonly TopicPartition[] }
  /** The group went on without this member. What it handled and had not committed is handled again by others. */
  | { readonly type: 'partitions-lost'; readonly partitions: readonly TopicPartition[]; readonly reason: string }
  /** The process or its event loop stood still for longer than the group waits for a sign of life. */
  | { readonly type: 'frozen'; readonly durationMs: number }
  /** A handler threw. The message is tried again in `retryInMs`. */
  | ({
      readonly type: 'message-failed';
      readonly offset: bigint;
      readonly attempt: number;
      readonly retryInMs: number;
      readonly error: unknown;
    } & TopicPartition)
  /** The option `dedup` knows the message's key: its effect was done before, by the message at `first`. `null` is what nobody said. */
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
   * With a lease store in `dedup`, `handleBatch` threw and had marked no message as done. The `count` messages from offset `from` to `to`, both
   * included, are tried again one at a time: each effect that it had finished happens once more.
   */
  | ({
      readonly type: 'batch-repeated';
      readonly from: bigint;
      readonly to: bigint;
      readonly count: number;
      readonly error: unknown;
    } & TopicPartition)
  /** The message was put aside, acknowledged by where it lies now, and its partition goes on. */
  | ({
      readonly type: 'message-parked';
      readonly offset: bigint;
      readonly attempts: number;
      readonly error: unknown;
    } & TopicPartition)
  /** Somebody decided that the message is passed over without having been handled. */
  | ({
      readonly type: 'message-skipped';
      readonly offset: bigint;
      readonly attempts: number;
      readonly error: unknown;
    } & TopicPartition)
  /** Messages that nobody handled are gone: retention removed them, or the log was cut. `from` to `to`, which is the next one that is there. */
  | ({ readonly type: 'messages-missed'; readonly from: bigint; readonly to: bigint } & TopicPartition)
  /**
   * The log was truncated, as by an unclean leader election (KIP-320): records that were consumed are lost, and others take their offsets. The
   * partition rewinds from offset `from` to `to`, where the logs diverge. Effects of the lost records are not undone.
   */
  | ({ readonly type: 'log-truncated'; readonly from: bigint; readonly to: bigint } & TopicPartition)
  /**
   * The database of `dedup` has lost offsets, and so maybe effects: it had `had`, and has `has` (`null`: none). The partition is read again
   * from `rewoundTo`. That is `null` when a partition is assigned, has no stored offset and nothing shows that one was lost, as with a renamed
   * namespace: it continues at the group's offset.
   */
  | ({
      readonly type: 'store-behind';
      readonly had: bigint;
      readonly has: bigint | null;
      readonly rewoundTo: bigint | null;
    } & TopicPartition)
  /** The topic was deleted and made again under its name. The partition is read from its beginning. */
  | ({ readonly type: 'topic-recreated' } & TopicPartition)
  /** `place` is `partition payments-3`, `the group` or `the cluster`, say. Said when it begins, and again every minute while it lasts. */
  | {
      readonly type: 'trouble';
      readonly place: string;
      readonly reason: string;
      readonly lastsMs: number;
      readonly error: unknown;
    }
  | { readonly type: 'trouble-ended'; readonly place: string; readonly lastedMs: number };

/** Called while the consumer works: keep them short. One that throws changes nothing. */
export interface ConsumerHooks {
  onEvent?: ((event: ConsumerEvent) => void) | undefined;
}

/** Where the consumer says what a person should read. `console` fits. */
export interface ConsumerLogger {
  info(message: string): void;
  warn(message: string): void;
}
