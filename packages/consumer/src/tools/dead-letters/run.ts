import { guarded, SendonceError } from '@sendonce/kafka-protocol/common';
import { TransactionError } from '@sendonce/producer-core';
import { forwarded } from '@sendonce/producer-core/transport';
import { isTooLarge } from '../../failure/move.ts';
import type { GroupMetadata } from '../../model/handler.ts';
import type { ConsumerMessage } from '../../model/message.ts';
import type { MovedRecord } from '../../model/moved-record.ts';
import { fieldOf } from '../../model/thrown.ts';
import { nameOf } from '../../model/topic-partition.ts';
import { textOf } from '../../observe/error-text.ts';
import { Observer } from '../../observe/observer.ts';
import type { ConsumerOptions } from '../../options.ts';
import type { KafkaAccess } from '../topic-reader.ts';
import { DeadLetterTopic } from './dead-letter-topic.ts';
import { type Choice, countsWith, noCounts, type ReturnedCounts, type Selection, Selector } from './selector.ts';

/** The part of a transactional producer that `replayDeadLetters` uses. */
export interface ReturningProducer {
  transaction(
    work: (tx: {
      send(record: MovedRecord): Promise<unknown>;
      consumed(group: GroupMetadata, messages: readonly ConsumerMessage[]): void;
    }) => Promise<void>,
  ): Promise<unknown>;
}

export interface RunOptions extends KafkaAccess, Selection, Pick<ConsumerOptions, 'logger'> {
  readonly producer: ReturningProducer;
  readonly groupId: string;
  readonly onProgress: (counts: ReturnedCounts) => void;
}

type Send = (records: readonly MovedRecord[]) => Promise<unknown[]>;

/** For transient errors that are not marked retriable, as when another run joins the group. */
const attempts = 3;

const positionOf = (letter: ConsumerMessage): string => `offset ${letter.offset} of ${nameOf(letter)}`;

/** One replay or discard: its counts, its transactions, and how it stops. */
export class Run {
  readonly options: RunOptions;
  readonly topic: DeadLetterTopic;
  readonly selector: Selector;
  readonly observer: Observer;
  counts = { ...noCounts };
  /** The dead letters that have no room for another header. */
  readonly #tooLarge = new Set<string>();
  readonly #abort = new AbortController();
  readonly #stopped = Promise.withResolvers<never>();
  #transaction: Promise<unknown> | undefined;

  constructor(options: RunOptions) {
    const { groupId, logger, runtime } = options;
    this.observer = new Observer({ groupId, logger, runtime, hooks: { onEvent: () => {} } });
    const onRetry = retryReporter((line) => this.observer.warn(line, 'SENDONCE_REPLAY_WAITING'));
    this.options = { ...options, onRetry, signal: this.#abort.signal };
    this.topic = new DeadLetterTopic(this.options, options.topic, groupId);
    this.selector = new Selector(this.options, options);
    this.#stopped.promise.catch(() => {});
  }

  /** Starts nothing more, and aborts a transaction that is not yet committing. */
  stop(reason: unknown): void {
    this.#abort.abort(reason);
    this.#stopped.reject(reason);
  }

  /** Rejects early with the reason for `stop`, once no transaction is open. */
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

  isTooLarge(letter: ConsumerMessage): boolean {
    return this.#tooLarge.has(positionOf(letter));
  }

  /** A replay that its original topic has rejected as too large is tried without its group's name. */
  fitted(choice: Choice): Choice {
    const { letter, route } = choice;
    if (route === undefined || route.target.topic !== route.origin.topic || !this.isTooLarge(letter)) return choice;
    return { ...choice, route: { ...route, group: null } };
  }

  /** Commits what `work` sends, with the offsets after `consumed`, and then counts `choices`. */
  async commit(
    group: GroupMetadata,
    consumed: readonly ConsumerMessage[],
    choices: readonly Choice[],
    work: (send: Send) => Promise<unknown>,
  ): Promise<void> {
    this.#abort.signal.throwIfAborted();
    /** A record's own error is more specific than the transaction's. */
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
      // A retry could duplicate the records.
      if (fieldOf(error, 'outcome') === 'unknown') this.stop(error);
      else if (error instanceof TransactionError && error.code === 'PRODUCER_FENCED') this.stop(takenOver(error));
      throw refusal ?? error;
    }
    if (choices.length > 0) this.count(choices);
    for (const { letter } of choices.filter((each) => each.route?.group === null && this.isTooLarge(each.letter))) {
      const what = `The replay of ${positionOf(letter)} had no room for its group's name, so every group receives it.`;
      this.observer.warn(what, 'SENDONCE_REPLAY_FOR_ALL');
    }
  }

  /** Stops the run, unless another attempt at this message may succeed. */
  failed(letter: ConsumerMessage | undefined, error: unknown, attempt: number): void {
    if (letter !== undefined && isTooLarge(error)) this.#tooLarge.add(positionOf(letter));
    if (error instanceof SendonceError && error.retriable) this.options.onRetry?.(error);
    else if (attempt >= attempts) this.stop(this.#reasonOf(letter, error));
  }

  #reasonOf(letter: ConsumerMessage | undefined, error: unknown): unknown {
    // Only a transaction's own errors have an `outcome`, and they concern no particular message.
    if (letter === undefined || fieldOf(error, 'outcome') !== undefined) return error;
    const what = `Cannot ${this.options.action} the message at ${positionOf(letter)}: ${textOf(error)}`;
    const advice = 'Fix the cause, or exclude the message with select or a filter.';
    return new SendonceError(`${what} ${advice}`, { code: 'NOT_RETURNED', cause: error });
  }
}

/** Reports an error once, however often it repeats. */
export function retryReporter(report: (line: string) => void): (error: unknown) => void {
  let reported: string | undefined;
  return (error) => {
    if (textOf(error) !== reported) report(`Retrying: ${textOf(error)}`);
    reported = textOf(error);
  };
}

/** The producer advises another transactional ID, which for the command means another replay group. */
function takenOver({ outcome, transactionalId, cause }: TransactionError): TransactionError {
  return new TransactionError(
    `Another replay or discard has taken over transactional ID ${transactionalId}. When it has ended, run this one again unchanged.`,
    { code: 'PRODUCER_FENCED', outcome, transactionalId, cause },
  );
}
