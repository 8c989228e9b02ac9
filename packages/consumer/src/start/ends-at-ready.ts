/**
 * When the members of a new group start together, the first may give up a partition before it has committed a start offset for it. Every
 * member can then be ready while nobody owns that partition. With `from: 'latest'`, its next owner would start at a later log end, and miss
 * what was sent meanwhile. So each member notes the log ends of all uncommitted partitions before its `ready` resolves, and starts there if
 * it gets one that still has no commit.
 */
import type { ClusterView } from '../cluster/cluster-view.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import type { Position } from '../partition/leader-epochs.ts';
import { committedOffsets, type GroupLookup, type LogLookup, positionsAt } from '../partition/start-offsets.ts';

export class EndsAtReady {
  readonly #cluster: ClusterView;
  readonly #ends = new Map<string, Position>();

  constructor(cluster: ClusterView) {
    this.#cluster = cluster;
  }

  /** Notes the log end of each partition that has neither a commit nor a note. Resolves with those whose leader has returned none. */
  async note(lookup: GroupLookup & LogLookup, partitions: readonly TopicPartition[]): Promise<TopicPartition[]> {
    const unnoted = partitions.filter((each) => !this.#ends.has(this.#keyOf(each)));
    if (unnoted.length === 0) return [];
    const committed = await committedOffsets(lookup, 'all');
    const uncommitted = unnoted.filter((each) => !committed.has(nameOf(each)));
    const ends = await positionsAt(lookup, uncommitted, 'latest');
    for (const each of uncommitted) {
      const end = ends.get(nameOf(each));
      if (end !== undefined) this.#ends.set(this.#keyOf(each), end);
    }
    return uncommitted.filter((each) => !ends.has(nameOf(each)));
  }

  /** Returns the partition's noted log end, or `null`, and forgets it. */
  take(partition: TopicPartition): Position | null {
    const key = this.#keyOf(partition);
    const end = this.#ends.get(key) ?? null;
    this.#ends.delete(key);
    return end;
  }

  /** The key includes the topic's ID, since an offset means nothing in a recreated topic. */
  #keyOf(partition: TopicPartition): string {
    return `${this.#cluster.topicIdOf(partition.topic)} ${nameOf(partition)}`;
  }
}
