import { type Timeline, type TimelineOptions, timelineOf } from './find.ts';
import type { Sources } from './sources.ts';

export const defaultTailLimit = 20;

/** What `tail --json` prints. */
export interface Latest extends Pick<Timeline, 'events' | 'hasMore' | 'databases' | 'unknown'> {
  readonly topic: string;
}

export async function latestOf(
  sources: Sources,
  topic: string,
  options: Pick<TimelineOptions, 'showsValues' | 'valueView' | 'arrivals' | 'limit'>,
): Promise<Latest> {
  const { events, hasMore, databases, unknown } = await timelineOf(sources, { ...options, key: null, topics: [topic] });
  return { topic, events, hasMore, databases, unknown };
}
