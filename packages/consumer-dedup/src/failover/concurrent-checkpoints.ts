import type { Found } from '../job/batch-plan.ts';
import type { AliasesOf } from '../legacy/alias.ts';
import type { Keyed } from '../legacy/alias-reader.ts';
import { DedupError } from '../model/errors.ts';
import type { TopicPartition } from '../model/message.ts';
import type { CheckpointResult, CommitCount, ConcurrentCheckpoint } from '../model/offsets.ts';
import { isCommittable } from '../model/outcome.ts';
import type { CommittedKey, NextOffset, StoredOffset, TransactionStore } from '../model/store.ts';
import { batched } from './batched.ts';
import { CommitCounter, countRowOf, reaches } from './commit-counter.ts';
import { KeyOrder } from './key-order.ts';

/** A partition's part in a checkpoint's transaction. */
interface Request {
  /** The topics whose stored offsets it needs. */
  readonly topics: readonly string[];
  readonly keys: readonly CommittedKey[];
  /** Returns the offsets to store. */
  decide(rowOf: (partition: RowKey) => StoredOffset | null, missing: ReadonlySet<CommittedKey>): NextOffset[];
}

type RowKey = Pick<StoredOffset, 'topic' | 'partition' | 'topicId'>;

/** Above every offset. It stands for a loss whose first offset only the consumer knows: its oldest unfinished message. */
const unknownOffset = BigInt(Number.MAX_SAFE_INTEGER);
const behind = { code: 'STORE_BEHIND', retriable: true };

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
      const topics = [...new Set(requests.flatMap((request) => request.topics))];
      return store.checkpointKeys!(
        namespace,
        topics,
        requests.flatMap(({ keys }) => keys),
        (rows, missing) => {
          const rowOf = (partition: RowKey) => rows.find((row) => isSamePartition(row, partition)) ?? null;
          return requests.flatMap(({ decide }) => decide(rowOf, missing));
        },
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
  /** Set for a consumer that holds keys. */
  #counter: CommitCounter | null = null;
  /** Each start after the first follows a loss, and begins a new series of counts. */
  #starts = 0;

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
      const provenBy = this.#counter?.next() ?? group.source.offset! + 1n;
      if (names.length === 1) this.order.committed(group, record, isDuplicate, provenBy);
    }
  }

  get commitCount(): CommitCount | null {
    return this.#counter?.current ?? null;
  }

  async store(offset: NextOffset | null, mayReplace: (row: StoredOffset | null) => boolean): Promise<CheckpointResult> {
    const pending = [...this.#keys];
    const counter = this.#counter;
    const count = counter?.current;
    const result = { isStored: false, lostFrom: null as bigint | null };
    if (offset === null && pending.length === 0 && counter === null) return result;
    await this.owner.send({
      topics: [offset?.topic ?? [], counter?.row.topic ?? []].flat(),
      keys: pending.flatMap(([, keys]) => keys),
      decide(rowOf, missing) {
        if (counter !== null && !reaches(rowOf(counter.row), counter.stored)) result.lostFrom = unknownOffset;
        for (const [at, keys] of pending)
          if (keys.every((key) => missing.has(key)) && at <= (result.lostFrom ?? at)) result.lostFrom = at;
        if (result.lostFrom !== null) return [];
        result.isStored = offset !== null && mayReplace(rowOf(offset));
        const hasCounted = counter !== null && count!.count > counter.stored.count;
        return [result.isStored ? offset! : [], hasCounted ? counter.offsetOf(count!) : []].flat();
      },
    });
    if (counter !== this.#counter || result.lostFrom !== null || (counter === null && !result.isStored)) return result;
    const storedTo = counter === null ? offset!.nextOffset : unknownOffset;
    for (const [at, keys] of pending) if (at < storedTo && this.#keys.get(at) === keys) this.#keys.delete(at);
    counter?.noteStored(count!);
    this.order.stored(counter === null ? storedTo : BigInt(count!.count));
    return result;
  }

  async startCounting(
    partition: RowKey,
    previous: CommitCount | null,
    mayReplace: (row: StoredOffset | null) => boolean,
  ): Promise<boolean> {
    const row = countRowOf(partition);
    const running = this.#counter;
    let counter: CommitCounter | null = null;
    let hasPrevious = false;
    await this.owner.send({
      topics: [partition.topic, row.topic],
      keys: [],
      decide: (rowOf) => {
        const found = rowOf(row);
        if (!mayReplace(rowOf(partition)) || (running !== null && !reaches(found, running.stored))) return [];
        // A count that is running vouches for what this owner has finished, stored or not.
        hasPrevious = running !== null || (previous !== null && reaches(found, previous));
        counter = running ?? new CommitCounter(row, found, previous === null ? this.#starts <= 1 : hasPrevious);
        return running === null ? [counter.offsetOf(counter.current)] : [];
      },
    });
    if (counter === null) throw new DedupError('the database has lost transactions of this partition', behind);
    if (counter !== this.#counter) this.#useCounter(counter);
    return hasPrevious;
  }

  restart(offset: bigint): void {
    for (const at of this.#keys.keys()) if (at >= offset) this.#keys.delete(at);
    this.#counter = null;
    this.#starts++;
    this.order.restart();
  }

  #useCounter(counter: CommitCounter): void {
    this.#counter = counter;
    this.order.useRow(counter.row);
    this.order.stored(BigInt(counter.stored.count));
  }
}

function isSamePartition(row: StoredOffset, { topic, partition, topicId }: RowKey): boolean {
  const isSameId = row.topicId === null || topicId === null || row.topicId === topicId;
  return row.partition === partition && row.topic === topic && isSameId;
}
