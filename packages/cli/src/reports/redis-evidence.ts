/** What `find` and `status` learn from Redis, which cannot be searched, so each request names a group's namespace and a key. */

import { isOwnCommit, storeIdOfCommit } from '@sendonce/consumer/operations';
import {
  inspectedCalls,
  isNoteOfGiveUp,
  type RedisInspector,
  type RedisReader,
} from '@sendonce/consumer-dedup/internal';
import { callRowOf, callRowsOf, positionOf } from '../databases/call-store.ts';
import { isoTimeOf } from '../databases/times.ts';
import type { Group } from '../kafka/groups.ts';
import type { Survey } from '../kafka/survey.ts';
import type { CallRow, KeyRow } from '../model/sightings.ts';
import { wholeScan } from './calls.ts';
import type { Gaps } from './sources.ts';
import type { Stores } from './stores.ts';

/** A group that keeps its keys in Postgres says so in its commits. */
const mayUseRedis = ({ metadata }: Group): boolean =>
  ![...metadata.values()].some((text) => storeIdOfCommit(text) !== null);

/** Returns the groups of the survey that have announced in Redis that they read one of their topics. */
async function readersIn(
  redis: RedisInspector,
  { groups, topics }: Pick<Survey, 'groups' | 'topics'>,
): Promise<RedisReader[]> {
  const names = new Set(groups.flatMap((group) => group.topics));
  const readers = await redis.readers(
    Array.from(names, (topic) => ({ topic, topicId: topics.get(topic)?.topicId ?? null })),
  );
  return readers.filter(({ groupId }) => groups.some(({ id }) => id === groupId));
}

/** Returns the IDs of sendonce's groups that may keep their keys in a Redis, or under a prefix, that was not read. */
export async function withoutStore(stores: Stores, { groups: all, topics }: Survey, gaps: Gaps): Promise<string[]> {
  const groups = all.filter((group) => mayUseRedis(group) && [...group.metadata.values()].some(isOwnCommit));
  if (groups.length === 0) return [];
  const readers = await gaps.readRedis(stores, (redis) => readersIn(redis, { groups, topics }));
  return groups.map(({ id }) => id).filter((id) => !readers.some(({ groupId }) => groupId === id));
}

/** Returns the calls of a group's unfinished events, each with the position for which it was made. This reads all unsettled calls. */
export async function openInRedis(stores: Stores, group: Group, gaps: Gaps): Promise<CallRow[]> {
  if (!mayUseRedis(group)) return [];
  return gaps.readRedis(stores, async (redis) => {
    const calls: CallRow[] = [];
    for await (const page of redis.pages(wholeScan))
      for (const event of page.filter(({ handled }) => handled === null))
        for (const call of inspectedCalls(event))
          if (call.madeFor?.groupId === group.id || event.namespace === group.id)
            calls.push({ ...callRowOf(event, call, () => []), madeFor: call.madeFor ? [call.madeFor.position] : [] });
    return calls;
  });
}

/** Reads the keys and calls of the groups that read some topics. It sends nothing if all of those keep their keys in Postgres. */
export class RedisEvidence {
  readonly #stores: Stores;
  readonly #gaps: Gaps;
  readonly #survey: Survey;

  constructor(stores: Stores, survey: Survey, gaps: Gaps) {
    this.#stores = stores;
    this.#survey = survey;
    this.#gaps = gaps;
  }

  /** With `areGuesses`, only the groups that have announced themselves are asked. */
  rows(keysByTopic: KeysByTopic, areGuesses = false): Promise<KeyRow[]> {
    return this.#read(keysByTopic, areGuesses, async (redis, events, groupsOf) => {
      const records = await redis.handled(events);
      return events.flatMap(({ namespace, key }, index) => {
        const record = records[index];
        if (!record) return [];
        const [position, time] = [positionOf(record.source), isoTimeOf(record.processedAtMs)];
        return {
          namespace,
          groups: groupsOf(namespace),
          key,
          position,
          time,
          ...(isNoteOfGiveUp(record.note) && { isGivenUp: true }),
        };
      });
    });
  }

  /** Returns the calls under these keys, and those under `otherKeys` that may have had an effect. */
  calls(keysByTopic: KeysByTopic, otherKeys: readonly Buffer[], showsResults: boolean): Promise<CallRow[]> {
    return this.#read(keysByTopic, false, async (redis, events, groupsOf) => {
      const found = (await Promise.all([redis.read(events), redis.readKeys(otherKeys)])).flat();
      const calls = found.flatMap((event) => callRowsOf(event, groupsOf, showsResults));
      return [...new Map(calls.map((call) => [call.providerKey, call])).values()];
    });
  }

  async #read<T>(
    keysByTopic: KeysByTopic,
    areGuesses: boolean,
    read: (
      redis: RedisInspector,
      events: Pick<KeyRow, 'namespace' | 'key'>[],
      groupsOf: (namespace: string) => string[],
    ) => Promise<T[]>,
  ): Promise<T[]> {
    const byTopic = Map.groupBy(
      keysByTopic.filter(({ keys }) => keys.length > 0),
      ({ topic }) => topic,
    );
    const groups = this.#survey.groups
      .filter(mayUseRedis)
      .map((group) => ({ ...group, topics: group.topics.filter((topic) => byTopic.has(topic)) }))
      .filter(({ topics }) => topics.length > 0);
    if (groups.length === 0) return [];
    return this.#gaps.readRedis(this.#stores, async (redis) => {
      const readers = await readersIn(redis, { groups, topics: this.#survey.topics });
      const events = groups.flatMap(({ id, topics }) => {
        const announced = readers.filter(({ groupId }) => groupId === id).map(({ namespace }) => namespace);
        // A deduplicator under another client announces nothing, and its namespace is usually the group's ID.
        const namespaces = announced.length > 0 || areGuesses ? announced : [id];
        const keys = topics.flatMap((topic) => byTopic.get(topic)!).flatMap((each) => each.keys);
        return namespaces.flatMap((namespace) => keys.map((key) => ({ namespace, key })));
      });
      const distinct = new Map(events.map((event) => [`${event.key.toString('hex')} ${event.namespace}`, event]));
      const groupsOf = (wanted: string): string[] => [
        ...new Set(readers.filter(({ namespace }) => namespace === wanted).map(({ groupId }) => groupId)),
      ];
      return read(redis, [...distinct.values()], groupsOf);
    });
  }
}

export type KeysByTopic = readonly { readonly topic: string; readonly keys: readonly Buffer[] }[];
