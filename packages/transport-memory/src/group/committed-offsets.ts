import { zeroUuid } from '@sendonce/kafka-protocol';
import type { PartitionName } from '../config/partition-name.ts';

/** A committed offset (the next record to process) and its metadata. */
export interface CommittedOffset {
  readonly offset: number;
  /** -1 if the client did not specify it. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly committedMs: number;
  /** Null: expires with the group's offsets. */
  readonly expiresMs: number | null;
  /** The topic's ID at commit time, in case it is recreated. */
  readonly topicId: string;
}

/** Offsets of a deleted topic do not apply to a recreated one. The record of a commit with a retention time has no topic ID field. */
export function isOfTopic(offset: CommittedOffset, topicId: string | undefined): boolean {
  return topicId !== undefined && (offset.topicId === topicId || offset.topicId === zeroUuid);
}

interface Kept extends CommittedOffset {
  /** The commit record's offset: a transaction that ends later may contain an older commit. */
  readonly logOffset: number;
}

type ByPartition = Map<string, Kept>;

const keyOf = ({ topic, partition }: PartitionName): string => `${topic}/${partition}`;

const nameOf = (key: string): PartitionName => {
  const at = key.lastIndexOf('/');
  return { topic: key.slice(0, at), partition: Number(key.slice(at + 1)) };
};

/** The committed offsets in one partition of `__consumer_offsets`. */
export class CommittedOffsets {
  readonly #byGroup = new Map<string, ByPartition>();
  /** Pending transactional offsets by producer ID, applied on commit. */
  readonly #open = new Map<bigint, Map<string, ByPartition>>();

  /** Null deletes the offset. `producerId` identifies an open transaction. */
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

  /** Whether a group has any offsets, including pending ones. */
  has(groupId: string): boolean {
    return this.#byGroup.has(groupId) || [...this.#open.values()].some((byGroup) => byGroup.has(groupId));
  }

  /** Whether no transaction is open. */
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
