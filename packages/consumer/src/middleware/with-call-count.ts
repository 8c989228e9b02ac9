import type { ConsumerMessage } from '../model/message.ts';
import { nameOf } from '../model/topic-partition.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';

/** Counts the running calls on one side of the deduplicator, so that health can tell a wait for its store from one for the handler. */
export function withCallCount(
  options: ResolvedOptions,
  partitions: ReadonlyMap<string, Partition>,
  stage: 'dedup' | 'handler',
): ResolvedOptions {
  const { dedup, handle, handleBatch } = options;
  if (dedup === undefined) return options;
  const counted = async (first: ConsumerMessage | undefined, call: () => unknown): Promise<void> => {
    const partition = first && partitions.get(nameOf(first));
    partition?.handling.enter(stage);
    try {
      await call();
    } finally {
      partition?.handling.leave(stage);
    }
  };
  return {
    ...options,
    handle: handle && ((message, context) => counted(message, () => handle(message, context))),
    handleBatch: handleBatch && ((messages, context) => counted(messages[0], () => handleBatch(messages, context))),
  };
}
