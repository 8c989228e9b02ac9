import { within } from '@sendonce/foundation';
import { matchingTopics } from '../cluster/matching-topics.ts';
import type { ResolvedOptions } from '../options.ts';
import { isHandled, watchOf } from './namespace-watch.ts';
import { forget, joinNeighbours, namedTopicsOf, type Origin } from './neighbours.ts';
import { refusePaddedGroup } from './padded-group.ts';

/** How long a start waits for the store. After that, `NamespaceWatch` registers the group. */
const registerWaitMs = 5_000;

/**
 * Checks that a consumer neither takes events from another one nor repeats them, before it joins its group. Resolves with the
 * function to call when the consumer begins to close.
 */
export async function checkNeighbours(
  options: ResolvedOptions,
  { client, decoderOf }: Origin,
  isConnected: boolean,
): Promise<() => void> {
  const watch = watchOf(options);
  const neighbour = { options, client, decoderOf, store: watch?.store };
  const leave = (): void => {
    forget(neighbour);
    watch?.close();
  };
  try {
    await joinNeighbours(neighbour);
    await refusePaddedGroup(options);
    if (watch === null) return leave;
    const registering = watch.register([
      ...namedTopicsOf(options),
      ...(isConnected ? await matchedTopicsOf(options) : []),
    ]);
    const refusal = (await within(registerWaitMs, registering, options.runtime)) && (await registering);
    if (refusal) throw refusal;
    return leave;
  } catch (error) {
    leave();
    throw error;
  }
}

/** Returns the topics that the consumer will certainly handle because of its patterns. Kafka's outage does not fail the start. */
async function matchedTopicsOf(options: ResolvedOptions): Promise<string[]> {
  const { patterns, delays, onFailure, transport } = options;
  const matched = await matchingTopics(transport, patterns).catch(() => []);
  const own = [onFailure.deadLetterTopic, ...delays.map(({ topic }) => topic)];
  return matched.filter((topic) => !own.includes(topic) && isHandled(options, topic));
}
