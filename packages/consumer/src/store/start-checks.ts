import { matchingTopics } from '../cluster/matching-topics.ts';
import type { ResolvedOptions } from '../options.ts';
import { isHandled, mayTakeOver } from './namespace-watch.ts';
import { forget, joinNeighbours, namedTopicsOf, type Origin } from './neighbours.ts';
import { refusePaddedGroup } from './padded-group.ts';

/**
 * Checks that a consumer neither takes events from another one nor repeats them, before it joins its group. Resolves with the
 * function to call when the consumer begins to close.
 */
export async function checkNeighbours(
  options: ResolvedOptions,
  { client, decoderOf }: Origin,
  isConnected: boolean,
): Promise<() => void> {
  const watch = options.dedup?.watchGroup?.(options.groupId, namedTopicsOf(options));
  watch?.declare?.({ isStarting: true, mayTakeOver: mayTakeOver(options) });
  const neighbour = { options, client, decoderOf, store: watch?.store };
  try {
    await joinNeighbours(neighbour);
    await refusePaddedGroup(options);
    await watch?.checkStart?.(options.runtime, isConnected ? await matchedTopicsOf(options) : []);
    return () => forget(neighbour);
  } catch (error) {
    forget(neighbour);
    throw error;
  } finally {
    watch?.close();
  }
}

/**
 * Returns the topics that the consumer will certainly handle because of its patterns. Kafka is not asked for a group that cannot be refused,
 * and its outage does not fail the start: `NamespaceWatch` then stops the consumer.
 */
async function matchedTopicsOf(options: ResolvedOptions): Promise<string[]> {
  const { patterns, dedup, groupId, delays, onFailure, transport } = options;
  if (patterns.length === 0 || mayTakeOver(options) || dedup?.namespace === groupId) return [];
  const matched = await matchingTopics(transport, patterns).catch(() => []);
  const own = [onFailure.deadLetterTopic, ...delays.map(({ topic }) => topic)];
  return matched.filter((topic) => !own.includes(topic) && isHandled(options, topic));
}
