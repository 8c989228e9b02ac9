import type { DelayTopic } from './delay-topic.ts';
import type { ConsumerMessage } from './message.ts';
import type { MovedRecord } from './moved-record.ts';

/** A message whose handler threw. */
export interface Failure {
  readonly message: ConsumerMessage;
  /** What the handler threw. */
  readonly error: unknown;
  /** How often it has been tried, this time included, and also before it was moved to a delay topic. */
  readonly attempt: number;
  readonly groupId: string;
  /** The id of the message's topic, where the cluster has ids. A position key includes it. */
  readonly topicId?: string | undefined;
  /** Delay topics that the consumer reads. */
  readonly delays: readonly DelayTopic[];
  /** There with the option `transactions`: writes a record elsewhere and commits the message's offset, both or neither. */
  readonly move?: ((record: MovedRecord) => Promise<void>) | undefined;
}

/** Pauses between the tries of a message, as a producer makes them between those of a batch. */
export interface RetryBackoff {
  /** The first pause. Each one after it is twice as long. Default 100. */
  readonly retryBackoffMs?: number | undefined;
  /** The longest pause. Default 30,000. */
  readonly retryBackoffMaxMs?: number | undefined;
}

/**
 * What becomes of a message that failed.
 * - `retry`: it is tried again, and its partition waits for it, so that order holds. Without `afterMs`, after a pause that doubles each time from
 *   `retryBackoffMs` (100) to `retryBackoffMaxMs` (30,000), ±20 % by chance.
 * - `delayed`: it lies in a delay topic now, acknowledged, and comes again after `afterMs`; its partition goes on.
 * - `parked`: it lies somewhere else now, acknowledged; its partition goes on.
 * - `skipped`: it is passed over for good.
 */
export type Verdict =
  | ({ readonly outcome: 'retry'; readonly afterMs?: number | undefined } & RetryBackoff)
  | { readonly outcome: 'delayed'; readonly afterMs: number }
  | { readonly outcome: 'parked' }
  | { readonly outcome: 'skipped' };

/**
 * Decides about a message that failed (rule H3). While it can't, since it throws or what it returns rejects, the partition waits, and it is
 * asked again. If it returns anything but a {@link Verdict}, the record is retried and the mistake is reported as `INVALID_VERDICT`.
 */
export interface FailurePolicy {
  (failure: Failure): Verdict | Promise<Verdict>;
  /** Topics to which it moves messages, in the order of their failures. The consumer reads them beside its own, each message when it is due. */
  readonly delays?: readonly DelayTopic[] | undefined;
}

/** The default: again and again, in place. Nothing is passed over, and everybody hears of it. */
export const retryForever: FailurePolicy = () => ({ outcome: 'retry' });
