/** Compares the store that a group's commits name with the store that a consumer has. */
import { SendonceError, type StoreHome } from '@sendonce/foundation';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { GroupLookupError } from '../group/group-errors.ts';
import { groupByTopic } from '../model/topic-partition.ts';
import { adoptedCommit } from '../partition/commit-metadata.ts';
import { storeIdOf } from '../partition/reading.ts';
import type { GroupLookup, GroupOffset } from '../partition/start-offsets.ts';

/** Returns the commits that name another store than `home`, this consumer's. If `home` is a copy, those that name its original count too. */
export function foreignCommits(home: StoreHome | null, commits: Iterable<GroupOffset>): GroupOffset[] {
  if (home === null) return [];
  return [...commits].filter(({ reading }) => {
    const id = storeIdOf(reading);
    return id !== null && (id !== home.id || home.isCopy);
  });
}

export function storeMismatch(
  groupId: string,
  home: StoreHome,
  { topic, reading }: GroupOffset,
  isLocal: boolean,
): SendonceError {
  const difference =
    storeIdOf(reading) === home.id
      ? "this consumer's database has only a copy of those tables"
      : "this consumer's database has other tables, or they were dropped and created again";
  const afterReset = isLocal
    ? ' After a local reset, only wait until the group has no members: a killed one counts for about 45 s.'
    : '';
  return new SendonceError(
    `Group "${groupId}" keeps the idempotency keys of topic "${topic}" in tables that are not this consumer's: ${difference}. Check the database URL and groupId. If the tables were moved, restored from a dump or are gone for good, stop the group's members and run "sendonce adopt --moved --group ${groupId}". If this is another service or environment, give it another groupId.${afterReset}`,
    { code: 'STORE_MISMATCH' },
  );
}

/** Commits the offsets again under the store's ID, and resolves to whether that succeeded. Kafka refuses it while the group has members. */
export async function recommit(
  { coordinator, groupId }: GroupLookup,
  commits: readonly GroupOffset[],
  storeId: string,
  originalId: string,
): Promise<boolean> {
  const topics = groupByTopic(commits).map(({ topic, partitions }) => ({
    name: topic,
    partitions: partitions.map(({ partition, offset, leaderEpoch, metadata }) => ({
      partitionIndex: partition,
      committedOffset: BigInt(offset),
      committedLeaderEpoch: leaderEpoch,
      committedMetadata: adoptedCommit(metadata!, storeId, originalId),
    })),
  }));
  const request = { groupId, memberId: '', generationIdOrMemberEpoch: -1, topics };
  // OffsetCommit is limited to version 9, because later versions identify topics by ID, and this request has only their names.
  const { body } = await coordinator.request(offsetCommit, request, { versions: { min: 2, max: 9 } });
  const codes = body.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
  const transient = codes.find((code) => ['rediscover', 'retry'].includes(coordinator.actionFor(code)));
  if (transient !== undefined)
    throw new GroupLookupError("Cannot commit the group's offsets", 'OFFSETS_UNKNOWN', transient);
  return codes.every((code) => coordinator.actionFor(code) === 'none');
}
