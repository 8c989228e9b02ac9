import { fieldOf, guarded, SendonceError } from '@sendonce/foundation';
import { TransactionError } from '@sendonce/producer-core';
import { forwarded } from '@sendonce/producer-core/transport';
import { isForbidden } from '../../../cluster/forbidden.ts';
import { isTooLarge } from '../../../failure/move.ts';
import type { GroupMetadata } from '../../../model/handler.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import type { MovedRecord } from '../../../model/moved-record.ts';
import { nameOf } from '../../../model/topic-partition.ts';
import { textOf } from '../../../observe/error-text.ts';
import { Observer } from '../../../observe/observer.ts';
import type { ConsumerOptions } from '../../../options.ts';
import type { KafkaAccess } from '../topic-reader.ts';
import { DeadLetterTopic } from './dead-letter-topic.ts';
import type { Resolutions } from './resolutions.ts';
import { Review, type ReviewOptions } from './review.ts';
import {
  type Choice,
  countsWith,
  narrowedByState,
  noCounts,
  type ReturnedCounts,
  type Selection,
  Selector,
} from './selector.ts';
import type { TargetGroups } from './target-groups.ts';

/** The part of a transactional producer that `replayDeadLetters` uses. */
export interface ReturningProducer {
  transaction(
    work: (tx: {
      send(record: MovedRecord): Promise<unknown>;
      consumed(
        group: GroupMetadata,
        messages: readonly Pick<ConsumerMessage, 'topic' | 'partition' | 'offset'>[],
      ): void;
    }) => Promise<void>,
  ): Promise<unknown>;
}

export interface RunOptions extends KafkaAccess, Selection, ReviewOptions, Pick<ConsumerOptions, 'logger'> {
  readonly producer: ReturningProducer;
  readonly groupId: string;
  readonly onProgress: (counts: ReturnedCounts) => void;
  /** Called if it is uncertain which dead letters have already been replayed or discarded. The reason is logged as well. */
  readonly onUncertain?: (() => void) | undefined;
  /** Receives each accepted risk. Without this callback, the risks are logged. */
  readonly onRisk?: ((risk: string) => void) | undefined;
}

type Send = (records: readonly MovedRecord[]) => Promise<unknown[]>;

/**
 * How many times a dead letter is tried after errors that are not marked retriable. Some of those errors are still transient, as when
 * another replay joins the same consumer group.
 */
const attempts = 3;

const positionOf = (letter: ConsumerMessage): string => `offset ${letter.offset} of ${nameOf(letter)}`;

/** One replay or discard: its counts, its transactions, and how it stops. */
export class Run {
  readonly options: RunOptions;
  readonly topic: DeadLetterTopic;
  readonly selector: Selector;
  readonly observer: Observer;
  counts = { ...noCounts };
  /** How often each dead letter's record was rejected as too large. */
  readonly #tooLarge = new Map<string, number>();
  /** The timestamps of the dead letters that `select` has chosen, by partition and offset. */
  readonly #chosen: Map<number, number>[] = [];
  readonly #abort = new AbortController();
  readonly #stopped = Promise.withResolvers<never>();
  /** Set once the dead letters are chosen. */
  #review: Review | undefined;
  #transaction: Promise<unknown> | undefined;

  constructor(options: RunOptions) {
    const { groupId, logger, runtime } = options;
    this.observer = new Observer({ groupId, logger, runtime, hooks: { onEvent: () => {} } });
    const onRetry = retryReporter((line) => this.observer.warn(line, 'SENDONCE_REPLAY_WAITING'));
    // `onFetched` restarts the command's timeout, so it is called only until the dead letters are chosen. After that, every retry of a
    // failing transaction fetches from the resolutions topic, which would keep the timeout from ever expiring.
    const onFetched = (): void => (this.#review ? undefined : options.onFetched?.());
    this.options = { ...options, onRetry, onFetched, signal: this.#abort.signal };
    this.topic = new DeadLetterTopic(this.options, options.topic, groupId);
    const select = (letter: ConsumerMessage): boolean => {
      const timestamp = this.#chosen[letter.partition]?.get(Number(letter.offset));
      // The offset is checked first, because reading a dead letter's timestamp decodes its whole batch.
      return timestamp !== undefined && timestamp === letter.timestamp;
    };
    this.selector = new Selector(this.options, { ...options, select });
    this.#stopped.promise.catch(() => {});
  }

  /**
   * Applies `select` to all open dead letters and reviews their replay, so that a refusal comes before the first transaction. The run then
   * resolves only the dead letters that were chosen here. Returns the groups that the review has described.
   */
  async choose(resolutions: Resolutions): Promise<TargetGroups> {
    const { options, topic, observer } = this;
    if (options.takesUnknown) resolutions.openUnknown();
    const selector = new Selector(options, { ...narrowedByState(options, resolutions), onSelected: undefined });
    const review = new Review({ onLongCheck: (line) => observer.info(line), ...options }, topic, resolutions);
    await review.reopenUnread();
    for await (const page of topic.open(resolutions)) {
      const choices = (await selector.choose(page)).filter(({ count }) => count !== 'left');
      for (const { letter } of choices) {
        this.#chosen[letter.partition] ??= new Map();
        this.#chosen[letter.partition]!.set(Number(letter.offset), letter.timestamp);
      }
      review.add(choices);
    }
    await review.settle(options.onRisk ?? ((risk) => observer.warn(risk, 'SENDONCE_REPLAY_RISK')));
    this.#review = review;
    return review.groups;
  }

  /** Stops the run: no further request starts, and a transaction that is not yet committing is aborted. */
  stop(reason: unknown): void {
    this.#abort.abort(reason);
    this.#stopped.reject(reason);
  }

  /** Waits for `work`, but rejects with the reason if the run is stopped. Before any rejection, it waits for the open transaction to end. */
  async unlessStopped<T>(work: Promise<T>): Promise<T> {
    try {
      return await Promise.race([work, this.#stopped.promise]);
    } catch (error) {
      await this.#transaction?.catch(() => {});
      throw error;
    }
  }

  count(choices: readonly Choice[]): void {
    this.counts = countsWith(this.counts, choices);
    guarded(() => this.options.onProgress({ ...this.counts }));
  }

  /**
   * Shrinks a replay that Kafka has rejected as too large. After one rejection, the record omits the header with the event's first
   * timestamp. After two, a replay to the original topic also omits the name of the group that it is for, if the review allows that.
   */
  async fitted(choice: Choice): Promise<Choice> {
    const { letter, route } = choice;
    const rejections = this.#tooLarge.get(positionOf(letter)) ?? 0;
    if (route === undefined || rejections === 0) return choice;
    const isForAll =
      rejections > 1 && route.target.topic === route.origin.topic && (await this.#review!.mayReachAll(route));
    const group = isForAll ? null : route.group;
    return { ...choice, route: { ...route, group, omitsTimestamp: true } };
  }

  /** In one Kafka transaction, commits the records that `work` sends and the group's offsets after `consumed`. Then counts `choices`. */
  async commit(
    group: GroupMetadata,
    consumed: readonly Pick<ConsumerMessage, 'topic' | 'partition' | 'offset'>[],
    choices: readonly Choice[],
    work: (send: Send) => Promise<unknown>,
  ): Promise<void> {
    this.#abort.signal.throwIfAborted();
    /** The error of a rejected record. It is thrown in place of the transaction's error, which is less specific. */
    let refusal: unknown = null;
    try {
      this.#transaction = this.options.producer.transaction(async (tx) => {
        tx.consumed(group, consumed);
        const sent = work((records) => Promise.all(records.map((record) => tx.send(forwarded(record)))));
        sent.catch((error) => {
          refusal = error;
        });
        await Promise.race([sent, this.#stopped.promise]);
      });
      await this.#transaction;
    } catch (error) {
      // The run stops after a commit with an unknown outcome, since a retry could duplicate the records.
      if (fieldOf(error, 'outcome') === 'unknown') this.stop(error);
      else if (error instanceof TransactionError && error.code === 'PRODUCER_FENCED') this.stop(takenOver(error));
      throw refusal ?? error;
    }
    if (choices.length > 0) this.count(choices);
    for (const { letter } of choices.filter(
      (each) => each.route?.group === null && this.#tooLarge.has(positionOf(each.letter)),
    )) {
      const what = `The replay of ${positionOf(letter)} had no room for its group's name, so every group receives it. Check its effects in the other groups.`;
      this.observer.warn(what, 'SENDONCE_REPLAY_FOR_ALL');
    }
  }

  /** Notes a failed attempt to resolve a dead letter, and stops the run unless another attempt may succeed. */
  failed(letter: ConsumerMessage | undefined, error: unknown, attempt: number): void {
    if (letter !== undefined && isTooLarge(error))
      this.#tooLarge.set(positionOf(letter), (this.#tooLarge.get(positionOf(letter)) ?? 0) + 1);
    if (error instanceof SendonceError && error.retriable && !isForbidden(error)) this.options.onRetry?.(error);
    else if (attempt >= attempts) this.stop(this.#reasonOf(letter, error));
  }

  #reasonOf(letter: ConsumerMessage | undefined, error: unknown): unknown {
    // Only a transaction's own errors have an `outcome`, and they concern no particular message.
    if (letter === undefined || fieldOf(error, 'outcome') !== undefined) return error;
    const what = `Cannot ${this.options.action} the message at ${positionOf(letter)}: ${textOf(error)}`;
    const forAll = " It may fit without its group's name, but then every group gets it: accept the risk other-groups.";
    const mayFit = isTooLarge(error) && !this.options.accept.includes('other-groups');
    const advice = `Fix the cause, or exclude the message with select or a filter.${mayFit ? forAll : ''}`;
    return new SendonceError(`${what} ${advice}`, { code: 'NOT_RETURNED', cause: error });
  }
}

/** Returns an `onRetry` callback that reports an error only if it differs from the previous one. */
export function retryReporter(report: (line: string) => void): (error: unknown) => void {
  let reported: string | undefined;
  return (error) => {
    if (textOf(error) !== reported) report(`Retrying: ${textOf(error)}`);
    reported = textOf(error);
  };
}

/**
 * Replaces the producer's error for being fenced, which advises using another transactional ID. On the command line that ID is also the
 * name of the group whose offsets track the progress, so it must stay the same.
 */
function takenOver({ outcome, transactionalId, cause }: TransactionError): TransactionError {
  return new TransactionError(
    `Another replay or discard has taken over transactional ID ${transactionalId}. When it has ended, run this one again unchanged.`,
    { code: 'PRODUCER_FENCED', outcome, transactionalId, cause },
  );
}
