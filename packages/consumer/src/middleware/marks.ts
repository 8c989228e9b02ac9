/**
 * `markDone` for `handleBatch`. A failed batch is bisected and run again, which would repeat the effects that the handler had completed
 * before it threw. The handler therefore *marks* each message whose effect is complete, and later attempts leave that message out.
 *
 * - Without a deduplicator, marks are kept in memory, in the delivery's `done`. `work/in-batches.ts` commits past the leading ones.
 * - With a lease store such as Redis, marks are also written to the store, so that they survive a crash.
 * - In a Postgres or Kafka transaction, marks are not kept, since a failure rolls back the effects of the whole batch.
 *
 * In each case, a handler that returns with only some messages marked has failed. A deduplicator checks that itself.
 */

import { ConfigError, MarkCheck } from '@sendonce/foundation';
import { loggedReasonOf } from '../failure/reason.ts';
import type { BatchMarks } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Delivery, Step } from './delivery.ts';
import { withContext } from './delivery-context.ts';

const ignored: BatchMarks['markDone'] = () => Promise.resolve();

const unsupported: BatchMarks['markDone'] = () => {
  throw new ConfigError('markDone needs a deduplicator that supports it, such as one from createDeduplicator.', [
    'dedup',
  ]);
};

/** Adds `markDone` to the context of `handleBatch`. */
export function marks(next: Step, options: ResolvedOptions, observer: Observer): Step {
  const { handleBatch, dedup, transactions } = options;
  if (handleBatch === undefined) return next;
  if (dedup !== undefined) return marksInStore(next, observer);
  const run = checked(next, options);
  return transactions === undefined ? marksInMemory(run, options, observer) : (delivery) => run(delivery, ignored);
}

type MarkingStep = (delivery: Delivery, keepMark: BatchMarks['markDone']) => Promise<unknown>;

function checked(next: Step, { transactions }: ResolvedOptions): MarkingStep {
  const check = new MarkCheck();
  const topicOf = ({ sourceTopic, topic }: ConsumerMessage): string => sourceTopic ?? topic;
  return (delivery, keepMark) => {
    const call = async (noteMark: (message: ConsumerMessage) => void): Promise<unknown> => {
      const markDone: BatchMarks['markDone'] = (message) => {
        noteMark(message);
        return keepMark(message);
      };
      return next(withContext(delivery, { markDone }));
    };
    // A handler's own Kafka transaction has already committed the offsets that it chose, so a retry would repeat its records.
    const hasCommitted = (): boolean =>
      transactions === undefined && delivery.partition.commits.isInTransactions === true;
    return check.run(delivery.messages, topicOf, call, hasCommitted);
  };
}

function marksInStore(next: Step, observer: Observer): Step {
  return async (delivery) => {
    const { messages, context, done } = delivery;
    const { markDone: markInStore = unsupported } = context as Partial<BatchMarks>;
    // Only a lease store, such as Redis, adds `fences` to the context. Such a store has no transaction, so a failure does not roll back the
    // handler's effects.
    const isLeased = 'fences' in context;
    let hasMarked = false;
    let isRunning = true;
    const markDone: BatchMarks['markDone'] = (message) => {
      const stored = markInStore(message);
      hasMarked = true;
      // The message is also added to `done`, so that its offset is committed. Writing to the store is not enough, because the partition's
      // next owner may not see that store, as when it is in memory.
      if (isLeased && isRunning) done.add(message.offset);
      return stored;
    };
    try {
      await next(withContext(delivery, { markDone }));
    } catch (error) {
      if (!hasMarked && messages.length > 1 && isLeased) {
        const { topic, partition, offset: from } = messages[0]!;
        const to = messages.at(-1)!.offset;
        observer.event({ type: 'batch-repeated', topic, partition, from, to, count: messages.length, error });
      }
      throw error;
    } finally {
      isRunning = false;
    }
  };
}

function marksInMemory(run: MarkingStep, options: ResolvedOptions, observer: Observer): Step {
  return async (delivery) => {
    const { messages, done } = delivery;
    let isRunning = true;
    const markDone: BatchMarks['markDone'] = ({ offset }) => {
      if (isRunning) done.add(offset);
      return Promise.resolve();
    };
    try {
      await run(delivery, markDone);
    } catch (error) {
      // If the handler uses its own Kafka transaction, the failure has rolled back the effects of the messages that it marked.
      if (delivery.partition.commits.isInTransactions) done.clear();
      if (messages.some(({ offset }) => !done.has(offset))) throw error;
      const what = `handleBatch threw after it had marked all its messages as done, so they count as handled: ${await loggedReasonOf(error, options.onFailure.redact)}`;
      const { topic, partition, offset } = messages[0]!;
      observer.warn(what, 'SENDONCE_FAILED_AFTER_DONE', { topic, partition, offset, err: error });
    } finally {
      isRunning = false;
    }
  };
}
