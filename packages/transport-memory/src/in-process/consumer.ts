import { isTopicName, recognise, SendonceError } from '@sendonce/foundation';
import {
  arrayOf,
  type FieldReader,
  fail,
  oneOf,
  type Resolved,
  readOptions,
  text,
} from '@sendonce/foundation/option-reader';
import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';
import type { PartitionName } from '../broker/requests.ts';
import type { Codecs } from '../config/codecs.ts';
import type { RecordEvent } from '../config/events.ts';
import type { GroupCoordinators } from '../group/coordinators.ts';
import type { OffsetToCommit } from '../group/group-requests.ts';
import { InProcessMember } from '../group/in-process-member.ts';
import type { Partition } from '../replication/partition.ts';
import { readBatches } from './read-batches.ts';

/** A consumed record with its topic and partition. Key and value are views of the stored bytes: do not modify them. */
export interface ConsumedRecord extends DecodedRecord {
  readonly topic: string;
  readonly partition: number;
}

export interface ConsumerOptions {
  /** The consumer group to join (`group.id`). */
  readonly groupId: string;
  /** The topics to subscribe to; at least one. */
  readonly topics: readonly string[];
  /**
   * Where to start in a partition without a committed offset (`auto.offset.reset`).
   * @defaultValue `'earliest'`
   */
  readonly from?: 'earliest' | 'latest' | undefined;
}

const topicName: FieldReader<string> = (given, field) =>
  isTopicName(given) ? given : fail(field, 'a topic name', given);

export function readConsumerOptions(options: ConsumerOptions): Resolved<ConsumerOptions> {
  return readOptions<Resolved<ConsumerOptions>>('consumer', options, {
    groupId: text,
    topics: (given, field) => [...new Set(arrayOf('topic names', topicName, { min: 1 })(given, field))],
    from: oneOf(['earliest', 'latest'], 'earliest'),
  });
}

/**
 * A {@link MemoryConsumer} error. `CONSUMER_CLOSED`: the consumer was closed or crashed. `CONSUMER_REBALANCED`: a
 * commit included partitions that a rebalance assigned to another member.
 */
export class ConsumerError extends SendonceError {
  override readonly name = 'ConsumerError';
}
recognise('ConsumerError', ConsumerError);

/** The consumer's dependencies on the cluster. */
export interface ConsumerContext {
  readonly groups: GroupCoordinators;
  readonly partition: (name: PartitionName) => Partition | undefined;
  readonly codecs: Codecs;
  readonly record: RecordEvent;
}

/** An assigned partition and its position. */
interface Assigned {
  readonly name: PartitionName;
  /** Offset of the next record to fetch. */
  position: number;
  /** Offset after the last delivered record; null if nothing was delivered since the last commit. */
  uncommitted: number | null;
  readonly stopWatching: () => void;
}

interface Fetched {
  readonly from: Assigned;
  readonly records: readonly DecodedRecord[];
  next: number;
}

/**
 * A consumer group member. Iterating it yields records below the last stable offset (`read_committed`), in order within
 * each partition. `commit()` commits all records delivered so far; uncommitted records are redelivered to the
 * partition's next owner. Only one iteration may run at a time, and ending it does not leave the group.
 */
export class MemoryConsumer implements AsyncIterable<ConsumedRecord>, AsyncDisposable {
  readonly memberId: string;
  readonly #member: InProcessMember;
  readonly #from: 'earliest' | 'latest';
  readonly #context: ConsumerContext;
  #assigned: Assigned[] = [];
  #fetched: Fetched | null = null;
  /** Partitions revoked with delivered but uncommitted records. */
  #lost: PartitionName[] = [];
  #isClosed = false;
  #wake: () => void = () => {};

  /** @internal Use `cluster.consumer()`. */
  constructor({ groupId, topics, from }: Resolved<ConsumerOptions>, context: ConsumerContext) {
    this.#from = from;
    this.#context = context;
    this.#member = new InProcessMember(groupId, topics, context.groups, (partitions) => this.#assign(partitions));
    this.memberId = this.#member.memberId;
    this.#member.join();
  }

  /** The partitions currently assigned to this member. */
  get assignment(): readonly PartitionName[] {
    return this.#assigned.map(({ name }) => name);
  }

  /**
   * Commits all records delivered so far.
   * @throws {ConsumerError} `CONSUMER_REBALANCED` if some belong to revoked partitions: their new owner receives them
   * again, and the rest are committed. `CONSUMER_CLOSED` if the consumer is closed.
   */
  async commit(): Promise<void> {
    if (this.#isClosed) throw new ConsumerError('The consumer is closed.', { code: 'CONSUMER_CLOSED' });
    await this.#member.commit(() => this.#takeUncommitted());
    const lost = this.#lost;
    this.#lost = [];
    if (lost.length === 0) return;
    const names = lost.map(({ topic, partition }) => `${topic}-${partition}`).join(', ');
    throw new ConsumerError(
      `Offsets for ${names} were not committed: the group rebalanced, and the new owner will receive the records again.`,
      { code: 'CONSUMER_REBALANCED', retriable: false },
    );
  }

  #takeUncommitted(): OffsetToCommit[] {
    const done = this.#assigned.filter(({ uncommitted }) => uncommitted !== null);
    const offsets = done.map(({ name, uncommitted }) => ({
      ...name,
      offset: uncommitted!,
      leaderEpoch: -1,
      metadata: '',
    }));
    for (const assigned of done) assigned.uncommitted = null;
    return offsets;
  }

  /** Leaves the group without committing, and ends any iteration. Idempotent. */
  async close(): Promise<void> {
    this.#leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Simulates a crash: nothing more is delivered or committed, and the group reassigns the partitions. */
  crash(): void {
    this.#leave();
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumedRecord, undefined, undefined> {
    return {
      next: () => this.#next(),
      return: async () => ({ done: true, value: undefined }),
    };
  }

  /** Retained partitions keep their position. */
  #assign(partitions: readonly PartitionName[]): void {
    const { groups } = this.#context;
    const kept = this.#assigned.filter(({ name }) => partitions.some((each) => isSame(each, name)));
    for (const gone of this.#assigned.filter((assigned) => !kept.includes(assigned))) {
      gone.stopWatching();
      if (gone.uncommitted !== null) this.#lost.push(gone.name);
      if (this.#fetched?.from === gone) this.#fetched = null;
    }
    const added = partitions.filter((name) => !kept.some((assigned) => isSame(assigned.name, name)));
    this.#assigned = [
      ...kept,
      ...added.map((name) => ({
        name,
        position: groups.committed(this.#member.groupId, name) ?? this.#startOf(name),
        uncommitted: null,
        stopWatching: this.#context.partition(name)?.watch(() => this.#wake()) ?? (() => {}),
      })),
    ];
    this.#wake();
  }

  async #next(): Promise<IteratorResult<ConsumedRecord, undefined>> {
    for (;;) {
      if (this.#isClosed) return { done: true, value: undefined };
      const record = this.#takeFetched();
      if (record !== null) return { done: false, value: record };
      const woken = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      if (!this.#fetch()) await woken;
    }
  }

  #takeFetched(): ConsumedRecord | null {
    const fetched = this.#fetched;
    const record = fetched?.records[fetched.next];
    if (fetched === null || record === undefined) return null;
    fetched.next++;
    fetched.from.uncommitted = Number(record.offset) + 1;
    return { ...fetched.from.name, ...record };
  }

  /** Fetches one batch, round-robin across partitions. Returns false if there is none. */
  #fetch(): boolean {
    for (const assigned of this.#assigned) {
      const records = this.#read(assigned);
      if (records === null) continue;
      this.#assigned = [...this.#assigned.filter((other) => other !== assigned), assigned];
      this.#fetched = { from: assigned, records, next: 0 };
      return true;
    }
    return false;
  }

  /** Moves the position past the next batch that has records, and returns them. */
  #read(assigned: Assigned): readonly DecodedRecord[] | null {
    const partition = this.#context.partition(assigned.name);
    partition?.cleaner.runDueChecks();
    const replica = partition?.leader?.replica;
    if (replica === undefined) return null;
    const { logStartOffset, logEndOffset } = replica.log;
    if (assigned.position < logStartOffset) this.#reset(assigned, logStartOffset);
    if (assigned.position > logEndOffset) this.#reset(assigned, logEndOffset);
    for (const { records, nextOffset } of readBatches(replica, this.#context.codecs, assigned.position)) {
      assigned.position = nextOffset;
      if (records.length > 0) return records;
    }
    return null;
  }

  /** The position is out of range, after retention or an unclean leader election. */
  #reset(assigned: Assigned, toOffset: number): void {
    const { record } = this.#context;
    const fromOffset = assigned.position;
    assigned.position = toOffset;
    record({ type: 'consumer-position-reset', groupId: this.#member.groupId, ...assigned.name, fromOffset, toOffset });
  }

  #startOf(name: PartitionName): number {
    const replica = this.#context.partition(name)?.shown.replica;
    if (replica === undefined) return 0;
    return this.#from === 'earliest' ? replica.log.logStartOffset : replica.lastStableOffset;
  }

  #leave(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const { stopWatching } of this.#assigned) stopWatching();
    this.#assigned = [];
    this.#fetched = null;
    this.#member.leave();
    this.#wake();
  }
}

function isSame(one: PartitionName, other: PartitionName): boolean {
  return one.topic === other.topic && one.partition === other.partition;
}
