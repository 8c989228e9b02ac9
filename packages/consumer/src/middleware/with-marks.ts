import { ConfigError } from '@sendonce/producer-core/transport';
import { loggedReasonOf } from '../failure/reason.ts';
import type { Redactor } from '../model/failure-policy.ts';
import type { BatchHandler, BatchMarks, MessageContext } from '../model/handler.ts';
import { MarkedOffsets } from '../model/marked-offsets.ts';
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
  const marked = new MarkedOffsets();
  if (dedup !== undefined) return { ...options, marked, handleBatch: markedInStore(handleBatch, marked, observer) };
  if (transactions !== undefined)
    return { ...options, handleBatch: (messages, context) => handleBatch(messages, marking(context, ignored)) };
  return {
    ...options,
    marked,
    handleBatch: markedInMemory(handleBatch, marked, observer, options.redact),
    previewAttempt: (given, attempt) => {
      const messages = unmarked(given, marked.of(given[0]!));
      return messages.length === 0 ? null : { messages, attempt };
    },
  };
}

function marking(context: MessageContext, markDone: BatchMarks['markDone']): MessageContext {
  return changedContext(context, { ...context, markDone });
}

function markedInStore(handle: BatchHandler, marked: MarkedOffsets, observer: Observer): BatchHandler {
  return async (messages, context) => {
    const { markDone = unsupported } = context as Partial<BatchMarks>;
    // Fencing tokens come with leases, under which nothing is rolled back.
    const isLeased = 'fences' in context;
    let hasMarked = false;
    let isRunning = true;
    const mark: BatchMarks['markDone'] = (message) => {
      const stored = markDone(message);
      hasMarked = true;
      // The next owner may not see the store's mark, as with a store in memory.
      if (isLeased && isRunning) marked.of(message).add(message.offset);
      return stored;
    };
    try {
      await handle(messages, marking(context, mark));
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

function markedInMemory(
  handle: BatchHandler,
  marked: MarkedOffsets,
  observer: Observer,
  redact: Redactor | undefined,
): BatchHandler {
  return async (messages, context) => {
    const partition = partitionOf(context)!;
    const done = marked.of(partition);
    const open = unmarked(messages, done);
    if (open.length === 0) return;
    let isRunning = true;
    const mark: BatchMarks['markDone'] = ({ offset }) => {
      if (isRunning) done.add(offset);
      return Promise.resolve();
    };
    try {
      await handle(open, marking(context, mark));
    } catch (error) {
      // The handler's own Kafka transaction has rolled back what it marked.
      if (partition.commits.isInTransactions) done.clear();
      if (unmarked(open, done).length > 0) throw error;
      const what = 'handleBatch threw after it had marked all its messages as done, so they count as handled';
      const { topic, partition: index, offset } = open[0]!;
      observer.warn(`${what}: ${await loggedReasonOf(error, redact)}`, 'SENDONCE_FAILED_AFTER_DONE', {
        topic,
        partition: index,
        offset,
        err: error,
      });
    } finally {
      isRunning = false;
    }
  };
}

function unmarked(messages: readonly ConsumerMessage[], done: ReadonlySet<bigint>): readonly ConsumerMessage[] {
  return done.size === 0 ? messages : messages.filter(({ offset }) => !done.has(offset));
}
