import type { BrokerMetadata } from '@sendonce/kafka-protocol/transport';
import type { ConsumerHealth } from '../health.ts';
import type { Redactor } from '../model/failure-policy.ts';
import type { TopicPartition } from '../model/topic-partition.ts';
import type { AttemptInfo, AttemptWatch } from '../model/watch.ts';
import type { ConsumerEvent } from '../observe/events.ts';

/**
 * Callbacks that observe a consumer. They are called synchronously, so keep them short, and their errors are ignored. One object may serve
 * several consumers.
 */
export interface ConsumerHooks {
  /** Called for each of the consumer's hook events. */
  onEvent?: ((event: ConsumerEvent) => void) | undefined;
  /**
   * Called once for each consumer, when it is connected and about to join its group. It may return an object that follows the consumer's
   * attempts.
   */
  onConsumerStarted?: ((consumer: ConsumerInfo) => ConsumerWatch | undefined) | undefined;
}

/** A consumer, as hooks see it. */
export interface ConsumerInfo {
  readonly groupId: string;
  /** The transport's client ID, if it has one. */
  readonly clientId?: string | null;
  /** The failure policy's `redact`, or `null` if it has none. Hooks get errors unredacted, so apply it to any text that they export. */
  readonly redact?: Redactor | null;
  health(): ConsumerHealth;
  /** Returns the cluster ID, if the brokers have reported one. */
  clusterId?(): string | null;
  /** Returns the address of a partition's leader, if the latest metadata has one. */
  leader?(partition: TopicPartition): BrokerMetadata | null;
}

/** What the `onConsumerStarted` hook returns to follow one consumer. */
export interface ConsumerWatch {
  onEvent?(event: ConsumerEvent): void;
  /** Called before each attempt, first attempts and retries alike. */
  onAttempt?(attempt: AttemptInfo): AttemptWatch | undefined;
  /** Called once, when `close` has finished. A handler that outlasted its timeout may still be running. */
  onClosed?(): void;
}
