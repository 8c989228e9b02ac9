/** Compares what the tables and the groups have recorded with where the command has found them. */
import { adoptedCommit, storeIdOfCommit } from '@sendonce/consumer/operations';
import type { StoreHome } from '@sendonce/consumer-dedup/internal';
import { clusterText, type Home, isElsewhere, type KafkaCluster } from '@sendonce/outbox/internal';
import type { Commit } from '../kafka/offsets.ts';

export interface Found {
  readonly cluster: KafkaCluster;
  /** Each is `null` if its tables are missing, or have recorded nothing. */
  readonly outbox: Home | null;
  readonly keys: StoreHome | null;
  readonly groups: readonly FoundGroup[];
}

export interface FoundGroup {
  readonly id: string;
  readonly members: number | null;
  readonly commits: readonly Commit[];
}

export interface Difference {
  readonly kind: 'outbox-copied' | 'other-cluster' | 'keys-copied' | 'other-store';
  readonly text: string;
}

/** Returns the commits that were made with another store than `storeId`. */
export function foreignCommits({ commits }: FoundGroup, storeId: string): Commit[] {
  return commits.filter(({ metadata }) => (storeIdOfCommit(metadata) ?? storeId) !== storeId);
}

export function adoptedCommits(group: FoundGroup, storeId: string): Commit[] {
  return foreignCommits(group, storeId).map((commit) => ({
    ...commit,
    metadata: adoptedCommit(commit.metadata, storeId),
  }));
}

export function differencesOf({ cluster, outbox, keys, groups }: Found): Difference[] {
  const differences: Difference[] = [];
  const add = (kind: Difference['kind'], text: string): number => differences.push({ kind, text });
  if (outbox?.isCopy) add('outbox-copied', `The outbox was copied from the database "${outbox.database}".`);
  if (outbox !== null && isElsewhere(outbox, cluster))
    add(
      'other-cluster',
      `The outbox belongs to the Kafka cluster ${clusterText(outbox.cluster!)}, and not to ${clusterText(cluster)}.`,
    );
  if (keys?.isCopy) add('keys-copied', 'The tables of idempotency keys were copied from another database.');
  for (const group of groups) {
    const topics = new Set(foreignCommits(group, keys!.id).map(({ topic }) => topic));
    if (topics.size > 0)
      add(
        'other-store',
        `Group "${group.id}" has read ${[...topics].join(', ')} with other tables of idempotency keys.`,
      );
  }
  return differences;
}
