import { StoreBehindError } from './errors.ts';
import type { MessageSource, TopicPartition } from './message.ts';

/**
 * Lowers the expected offset to that below which these messages would leave a gap; `undefined` if there is none. What is missing from
 * their first offset on is no gap: it is being read again.
 */
export function withExpectedOffset(
  at: TopicPartition | undefined,
  sources: readonly MessageSource[],
): TopicPartition | undefined {
  if (at?.expectedOffset === undefined) return at;
  let expected = at.expectedOffset;
  for (const { topic, partition, offset } of sources) {
    if (topic === at.topic && partition === at.partition && offset !== null && offset < expected) expected = offset;
  }
  if (expected > 0n && expected === at.expectedOffset) return at;
  return { ...at, expectedOffset: expected > 0n ? expected : undefined };
}

/** Throws {@link StoreBehindError} if `stored`, which is 0 for no offset, is below the expected offset. */
export function checkExpectedOffset(
  { topic, partition, expectedOffset }: Pick<TopicPartition, 'topic' | 'partition' | 'expectedOffset'>,
  stored: bigint,
): void {
  if (expectedOffset === undefined || stored >= expectedOffset) return;
  throw new StoreBehindError({ topic, partition, expected: expectedOffset, stored: stored === 0n ? null : stored });
}
