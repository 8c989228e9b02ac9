import type { PartitionName } from '../config/partition-name.ts';

/** How far a group is in a partition: the offset of the next record to process, and what the client wrote beside it. */
export interface CommittedOffset {
  readonly offset: number;
  /** -1: the client did not say. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly committedMs: number;
  /** Null: when the group's offsets expire. */
  readonly expiresMs: number | null;
  /** The topic that it was committed for: another one may have the name now. */
  readonly topicId: string;
}

interface Kept extends CommittedOffset {
  /** Where the commit is in the log: a transaction that ends later may bring an older one. */
  readonly logOffset: number;
}

type ByPartition = Map<string, Kept>;

const keyOf = ({ topic, partition }: PartitionName): string => `${topic}/${partition}`;

const nameOf = (key: string): PartitionName => {
  const at = key.lastIndexOf('/');
  return { topic: key.slice(0, at), partition: Number(key.slice(at + 1)) };
};

/** What the groups of one partition of `__consumer_offsets` committed, as its log says. */
export class CommittedOffsets {
  readonly #byGroup = new Map<string, ByPartition>();
  /** Of transactions that are open, by producer id: they count when it commits. */
  readonly #open = new Map<bigint, Map<string, ByPartition>>();

  /** Null: it was taken back. `producerId` is that of an open transaction. */
  commit(
    groupId: string,
    name: PartitionName,
    committed: CommittedOffset | null,
    logOffset: number,
    producerId: bigint | null = null,
  ): void {
    if (committed === null) {
      this.#remove(this.#byGroup, groupId, name);
      for (const byGroup of this.#open.values()) this.#remove(byGroup, groupId, name);
      return;
    }
    const byGroup = producerId === null ? this.#byGroup : getOrAdd(this.#open, producerId);
    getOrAdd(byGroup, groupId).set(keyOf(name), { ...committed, logOffset });
  }

  endTransaction(producerId: bigint, isCommit: boolean): void {
    const ended = this.#open.get(producerId);
    this.#open.delete(producerId);
    if (!isCommit || ended === undefined) return;
    for (const [groupId, offsets] of ended) {
      const known = getOrAdd(this.#byGroup, groupId);
      for (const [key, committed] of offsets)
        if (committed.logOffset > (known.get(key)?.logOffset ?? -1)) known.set(key, committed);
    }
  }

  find(groupId: string, name: PartitionName): CommittedOffset | undefined {
    return this.#byGroup.get(groupId)?.get(keyOf(name));
  }

  /** Whether an open transaction has an offset for the partition. */
  isUnstable(groupId: string, name: PartitionName): boolean {
    return [...this.#open.values()].some((byGroup) => byGroup.get(groupId)?.has(keyOf(name)));
  }

  /** Whether a group has any, those of open transactions included. */
  has(groupId: string): boolean {
    return this.#byGroup.has(groupId) || [...this.#open.values()].some((byGroup) => byGroup.has(groupId));
  }

  /** Whether all that is in the log is decided. */
  get isSettled(): boolean {
    return this.#open.size === 0;
  }

  get groupIds(): string[] {
    return [...this.#byGroup.keys()];
  }

  all(groupId: string): [name: PartitionName, committed: CommittedOffset][] {
    return [...(this.#byGroup.get(groupId) ?? [])].map(([key, committed]) => [nameOf(key), committed]);
  }

  #remove(byGroup: Map<string, ByPartition>, groupId: string, name: PartitionName): void {
    const offsets = byGroup.get(groupId);
    offsets?.delete(keyOf(name));
    if (offsets?.size === 0) byGroup.delete(groupId);
  }
}

function getOrAdd<K, L, V>(maps: Map<K, Map<L, V>>, key: K): Map<L, V> {
  let found = maps.get(key);
  if (found === undefined) {
    found = new Map();
    maps.set(key, found);
  }
  return found;
}
