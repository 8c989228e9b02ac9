import { StoreBehindError } from './errors.ts';
import type { MessageSource, TopicPartition } from './message.ts';

/**
 * Returns `at` with its `expectedOffset` lowered to the first offset in `sources`, if that is lower. An `expectedOffset` of 0 is removed.
 * Messages below the expected offset are being read again, so it does no harm if the store has lost their transactions, and the offset
 * check must not fail for them.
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

/** Throws {@link StoreBehindError} if the stored offset is below the expected one. Pass 0 as `stored` if no offset is stored. */
export function checkExpectedOffset(
  { topic, partition, expectedOffset }: Pick<TopicPartition, 'topic' | 'partition' | 'expectedOffset'>,
  stored: bigint,
): void {
  if (expectedOffset === undefined || stored >= expectedOffset) return;
  throw new StoreBehindError({ topic, partition, expected: expectedOffset, stored: stored === 0n ? null : stored });
}
