import { ConfigError } from '@sendonce/producer-core/transport';
import { loggedReasonOf } from '../failure/reason.ts';
import type { Redactor } from '../model/failure-policy.ts';
import type { BatchHandler, BatchMarks, MessageContext } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import { changedContext, partitionOf } from '../work/context.ts';

const ignored: BatchMarks['markDone'] = () => Promise.resolve();

const unsupported: BatchMarks['markDone'] = () => {
  throw new ConfigError('markDone needs a deduplicator that supports it, such as one from createDeduplicator.', [
    'dedup',
  ]);
};

/** Gives `handleBatch` its `markDone`. With a deduplicator the marks are kept in its store; without one, in memory. */
export function withMarks(options: ResolvedOptions): ResolvedOptions {
  const { handleBatch, dedup, transactions } = options;
  if (handleBatch === undefined) return options;
  const observer = new Observer(options);
  if (dedup !== undefined) return { ...options, handleBatch: markedInStore(handleBatch, observer) };
  if (transactions !== undefined)
    return { ...options, handleBatch: (messages, context) => handleBatch(messages, marking(context, ignored)) };
  const done = new WeakSet<object>();
  return {
    ...options,
    handleBatch: markedInMemory(handleBatch, done, observer, options.redact),
    previewAttempt: (given, attempt) => {
      const messages = given.filter((message) => !done.has(message));
      return messages.length === 0 ? null : { messages, attempt };
    },
  };
}

function marking(context: MessageContext, markDone: BatchMarks['markDone']): MessageContext {
  return changedContext(context, { ...context, markDone });
}

function markedInStore(handle: BatchHandler, observer: Observer): BatchHandler {
  return async (messages, context) => {
    const { markDone = unsupported } = context as Partial<BatchMarks>;
    let hasMarked = false;
    const mark: BatchMarks['markDone'] = (message) => {
      const stored = markDone(message);
      hasMarked = true;
      return stored;
    };
    try {
      await handle(messages, marking(context, mark));
    } catch (error) {
      // Fencing tokens come with leases, under which nothing is rolled back.
      if (!hasMarked && messages.length > 1 && 'fences' in context) {
        const { topic, partition, offset: from } = messages[0]!;
        const to = messages.at(-1)!.offset;
        observer.event({ type: 'batch-repeated', topic, partition, from, to, count: messages.length, error });
      }
      throw error;
    }
  };
}

function markedInMemory(
  handle: BatchHandler,
  done: WeakSet<object>,
  observer: Observer,
  redact: Redactor | undefined,
): BatchHandler {
  return async (messages, context) => {
    const partition = partitionOf(context)!;
    const { interruptions } = partition;
    const open = messages.filter((message) => !done.has(message));
    if (open.length === 0) return;
    const marked = new Set<ConsumerMessage<unknown>>();
    const mark: BatchMarks['markDone'] = (message) => {
      marked.add(message);
      return Promise.resolve();
    };
    try {
      await handle(open, marking(context, mark));
    } catch (error) {
      // The handler's own Kafka transaction has rolled back what it marked.
      if (marked.size === 0 || partition.isInTransactions) throw error;
      for (const message of marked) done.add(message);
      const next = messages.find((message) => !done.has(message));
      if (next === undefined) {
        const what = 'handleBatch threw after it had marked all its messages as done, so they count as handled';
        const { topic, partition: index, offset } = open[0]!;
        observer.warn(`${what}: ${await loggedReasonOf(error, redact)}`, 'SENDONCE_FAILED_AFTER_DONE', {
          topic,
          partition: index,
          offset,
          err: error,
        });
        return;
      }
      // Committed even if the partition is being revoked, so that its next owner does not repeat them.
      if (partition.isCountedBy(interruptions)) partition.handled(Number(next.offset));
      throw error;
    }
  };
}
