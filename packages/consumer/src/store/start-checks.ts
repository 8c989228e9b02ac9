import { within } from '@sendonce/foundation';
import { matchingTopics } from '../cluster/matching-topics.ts';
import { mayHoldCopies } from '../failure/matched-copies.ts';
import type { ResolvedOptions } from '../options.ts';
import { mayTakeOver } from './namespace-watch.ts';
import { forget, joinNeighbours, namedTopicsOf, type Origin } from './neighbours.ts';
import { refusePaddedGroup } from './padded-group.ts';

const matchMaxMs = 5_000;

/**
 * Checks that a connected consumer neither takes events from another one nor repeats them, before it joins its group. Resolves with the
 * function to call when the consumer begins to close.
 */
export async function checkNeighbours(options: ResolvedOptions, { client, decoderOf }: Origin): Promise<() => void> {
  const watch = options.dedup?.watchGroup?.(options.groupId, namedTopicsOf(options));
  watch?.declare?.({ isStarting: true, mayTakeOver: mayTakeOver(options) });
  const neighbour = { options, client, decoderOf, store: watch?.store };
  try {
    await joinNeighbours(neighbour);
    await refusePaddedGroup(options);
    await watch?.checkStart?.(options.runtime, await matchedTopicsOf(options));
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
 * and its outage does not fail the start.
 */
async function matchedTopicsOf(options: ResolvedOptions): Promise<string[]> {
  const { patterns, dedup, groupId, delays, onFailure, transport, runtime } = options;
  if (patterns.length === 0 || mayTakeOver(options) || dedup?.namespace === groupId) return [];
  const matching = matchingTopics(transport, patterns).catch(() => []);
  const matched = (await within(matchMaxMs, matching, runtime)) ? await matching : [];
  const own = [onFailure.deadLetterTopic, ...delays.map(({ topic }) => topic)];
  return matched.filter((topic) => !own.includes(topic) && !mayHoldCopies(topic));
}
