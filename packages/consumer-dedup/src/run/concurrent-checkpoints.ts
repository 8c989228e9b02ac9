import type { AliasesOf } from '../legacy/alias.ts';
import type { Keyed } from '../legacy/alias-reader.ts';
import type { TopicPartition } from '../model/message.ts';
import type { CheckpointResult, ConcurrentCheckpoint } from '../model/offsets.ts';
import { isCommittable } from '../model/outcome.ts';
import type { CommittedKey, NextOffset, StoredOffset, TransactionStore } from '../model/store.ts';
import type { Found } from './batch-plan.ts';
import { batched } from './batched.ts';
import { KeyOrder } from './key-order.ts';

/** A partition's part in a checkpoint's transaction. */
interface Request {
  readonly offset: NextOffset | null;
  readonly keys: readonly CommittedKey[];
  mayStore(row: StoredOffset | null, missing: ReadonlySet<CommittedKey>): boolean;
}

/** The checkpoints of one deduplicator's concurrent partitions. Those that are requested together share a transaction. */
export class ConcurrentCheckpoints {
  readonly aliasesOf: AliasesOf<Keyed>;
  readonly send: (request: Request) => Promise<void>;

  constructor(
    store: TransactionStore<unknown>,
    namespace: string,
    aliasesOf: AliasesOf<Keyed>,
    track: (work: Promise<void>) => Promise<void>,
  ) {
    const send = batched<Request>((requests) => {
      const topics = [...new Set(requests.flatMap(({ offset }) => offset?.topic ?? []))];
      return store.checkpointKeys!(
        namespace,
        topics,
        requests.flatMap(({ keys }) => keys),
        (rows, missing) =>
          requests.flatMap(({ offset, mayStore }) => {
            const row = offset && rows.find((each) => isSamePartition(each, offset));
            return mayStore(row ?? null, missing) && offset !== null ? [offset] : [];
          }),
      );
    });
    this.aliasesOf = aliasesOf;
    this.send = (request) => track(send(request));
  }

  /** `null` for another deduplicator's, whose database or namespace may differ. */
  of(at: TopicPartition | undefined): PendingKeys | null {
    return at?.concurrent instanceof PendingKeys && at.concurrent.owner === this ? at.concurrent : null;
  }
}

/**
 * The keys of a partition's messages above its stored offset. Concurrent transactions commit in any order, and on either side of a
 * failover, so none vouches for another: the checkpoint looks for every key.
 */
export class PendingKeys implements ConcurrentCheckpoint {
  readonly owner: ConcurrentCheckpoints;
  readonly order: KeyOrder = new KeyOrder();
  /** By offset. One of a message's keys is enough, since an earlier release may have stored it under an alias. */
  readonly #keys = new Map<bigint, readonly CommittedKey[]>();

  constructor(owner: ConcurrentCheckpoints) {
    this.owner = owner;
  }

  /** Called when the outcomes are committed. */
  note<M, R>(found: Found<M, R>): void {
    for (const [group, { outcome, record }] of found) {
      if (!isCommittable(outcome) || record === null) continue;
      const isDuplicate = outcome.status === 'duplicate';
      const names = isDuplicate ? [group, ...this.owner.aliasesOf(group)] : [group];
      this.#keys.set(
        group.source.offset!,
        names.map(({ key }) => ({ key, processedAtMs: record.processedAtMs })),
      );
      if (names.length === 1) this.order.committed(group, record, isDuplicate);
    }
  }

  async store(offset: NextOffset | null, mayReplace: (row: StoredOffset | null) => boolean): Promise<CheckpointResult> {
    const pending = [...this.#keys];
    const result = { isStored: false, lostFrom: null as bigint | null };
    if (offset === null && pending.length === 0) return result;
    await this.owner.send({
      offset,
      keys: pending.flatMap(([, keys]) => keys),
      mayStore(row, missing) {
        for (const [at, keys] of pending)
          if (keys.every((key) => missing.has(key)) && at <= (result.lostFrom ?? at)) result.lostFrom = at;
        result.isStored = offset !== null && mayReplace(row) && result.lostFrom === null;
        return result.isStored;
      },
    });
    if (offset === null || !result.isStored) return result;
    for (const [at, keys] of pending) if (at < offset.nextOffset && this.#keys.get(at) === keys) this.#keys.delete(at);
    this.order.stored(offset.nextOffset);
    return result;
  }

  restart(offset: bigint): void {
    for (const at of this.#keys.keys()) if (at >= offset) this.#keys.delete(at);
    this.order.restart();
  }
}

function isSamePartition(row: StoredOffset, { topic, partition, topicId }: NextOffset): boolean {
  const isSameId = row.topicId === null || topicId === null || row.topicId === topicId;
  return row.partition === partition && row.topic === topic && isSameId;
}
