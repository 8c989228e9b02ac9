import type { ConsumerMessage } from './message.ts';
import type { TopicPartition } from './topic-partition.ts';

/** What a deduplicator says became of a message, as far as a consumer has to know. */
export type DedupOutcome =
  | { readonly status: 'processed' }
  /** Its effect was done before, by the message that lies at `source`. */
  | {
      readonly status: 'duplicate';
      readonly first: {
        readonly source: {
          readonly topic: string | null;
          readonly partition: number | null;
          readonly offset: bigint | null;
        };
      };
    }
  | { readonly status: 'conflict' | 'in-progress'; readonly error: unknown }
  | {
      readonly status: 'failed';
      readonly reason: 'handler' | 'message' | 'config' | 'store' | 'lease-lost';
      readonly error: unknown;
    };

/** Where a message lies or lay. */
export interface LogPosition extends TopicPartition {
  readonly offset: bigint;
  readonly topicId: string | undefined;
}

/** Where messages were read. */
export interface ReadPlace extends TopicPartition {
  /** What tells a topic from a later one of the same name, where the cluster has ids: offsets belong to it. */
  readonly topicId: string | undefined;
  /** In a delay topic: which header names the topic that a message was first written to. Keys are unique in that one. */
  readonly originalTopic: { readonly header: string } | undefined;
  /** In a delay topic: where a message was before, by the headers that every release writes. */
  originalPosition?(message: ConsumerMessage): LogPosition | null;
  /** Where the deduplicator commits offsets: to be kept with them. */
  readonly reader: string | undefined;
  /** Where it commits offsets: the offset that it is known to have stored. See `checksOffsets`. */
  readonly expectedOffset?: bigint | undefined;
}

/** How far a partition's effects are done, as their own transaction has stored it. */
export interface EffectOffset extends TopicPartition {
  readonly topicId: string | null;
  readonly nextOffset: bigint;
  readonly reader: string | null;
}

/**
 * Has each business event processed once. `createDeduplicator` of `@sendonce/consumer-dedup` makes one. `Claim` is what it hands to the handler
 * of one message, and `BatchClaim` to that of many: with Postgres the client of the transaction that also holds the keys, with Redis the
 * fencing tokens.
 */
export interface MessageDeduplicator<Claim, BatchClaim> {
  process(
    message: ConsumerMessage,
    handler: (message: ConsumerMessage, claim: Claim) => unknown,
    at: ReadPlace,
  ): Promise<DedupOutcome>;
  /** `handler` gets those that were not processed before. One outcome for each message, in order. */
  processBatch(
    messages: readonly ConsumerMessage[],
    handler: (messages: readonly ConsumerMessage[], claim: BatchClaim) => void,
    options: { readonly at: ReadPlace },
  ): Promise<readonly DedupOutcome[]>;
  /** Whether it stores each partition's next offset in the transaction of the effects. Then it must have `offsets`. */
  readonly commitsOffsets?: boolean | undefined;
  /**
   * Whether messages fail, with the reason `store` and an error of the code `STORE_BEHIND`, when the stored offset is below both
   * `at.expectedOffset` and their own. Otherwise the consumer calls `offsets` before each transaction. Default: false.
   */
  readonly checksOffsets?: boolean | undefined;
  /** What its keys and offsets are stored under. Offsets that are missing under another name were not lost. */
  readonly namespace?: string | undefined;
  offsets?(topics: readonly string[]): Promise<readonly EffectOffset[]>;
}
