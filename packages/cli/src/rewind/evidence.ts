/**
 * What a rewind reads before it decides anything. A period can have millions of events, so no event is kept as an object: each is a row in
 * a few lists of numbers, which are in the order of their `offsets`.
 */
import type { PartitionLayout } from '../model/facts.ts';
import type { NumberList } from '../model/number-list.ts';

export type Partition = Pick<PartitionLayout, 'topic' | 'partition'>;

/** Stands in `keyHashes` for a record without a record key. */
export const noRecordKey = -1;

/** The positions in one partition at which idempotency keys were stored. */
export interface KeyPositions extends Partition {
  readonly offsets: NumberList;
  /** When the first idempotency key of each offset was stored. */
  readonly handledMs: NumberList;
  /** The few offsets that different events have had. */
  readonly sharedOffsets: NumberList;
  /** When the partition's last idempotency key was stored. */
  readonly lastMs: number;
}

/** A row of the deduplicator's offsets table. */
export interface StoredOffset extends Partition {
  readonly next: number;
  /** Whether the row was written since the period began. An older row says nothing about who stored the period's idempotency keys. */
  readonly isRecent: boolean;
  readonly topicId: string | null;
  /** The group of the row's reader, or `null` if another library's consumer wrote the row. */
  readonly groupId: string | null;
}

/** The records of a retry topic's partition, from the first that is of the period or unfinished. */
export interface Copies {
  readonly offsets: NumberList;
  readonly keyHashes: NumberList;
  /** The index of each origin's partition in `Evidence.logs`, or -1 if it is not there. */
  readonly originLogs: NumberList;
  /** Each origin's offset, or -1 for a replayed dead letter. */
  readonly originOffsets: NumberList;
}

/** A partition in which the group has committed. In any other, every offset could be a move forward. */
export interface Log extends PartitionLayout {
  readonly topicId: string | null;
  readonly start: number;
  readonly end: number;
  readonly committed: number;
  /** The group has finished the records before this offset, except those of held keys. Only then is it beyond `committed`. */
  readonly readTo: number;
  /** The offset of the first record whose timestamp is in the period, or else `end`. */
  readonly periodStart: number;
  /** The offset that the database had reached, according to the group's commit. */
  readonly storedTo: number;
  readonly stored: StoredOffset | null;
  /** Only a retry topic has copies. */
  readonly copies: Copies | null;
}

export interface Evidence {
  readonly nowMs: number;
  readonly logs: readonly Log[];
  /** The idempotency keys that the namespace has stored since the period began, also after its end and in other groups' topics. */
  readonly recentKeys: readonly KeyPositions[];
  readonly storedOffsets: readonly StoredOffset[];
  /** The groups that have announced their use of the namespace. An announcement outlasts its group by only a minute. */
  readonly announcedGroups: readonly string[];
  readonly retentionMs: number | null;
}

/** The group is to read a partition again, from `from` up to `to`, where its unread records begin. */
export interface Range {
  readonly log: Log;
  /** If false, the group does not read these records again. Only their record keys are compared with those of other partitions. */
  readonly isRewound: boolean;
  /** The offset of the period's first event. It is beyond `from` if the group has handled more than it has committed. */
  readonly target: number;
  readonly from: number;
  readonly to: number;
}

/** The records that the group gets in a range. Offsets alone would count transaction markers, and records that compaction has removed. */
export interface Records {
  readonly offsets: NumberList;
  readonly keyHashes: NumberList;
  readonly timestamps: NumberList;
  /** The offsets of those on which a rewind has no effect: the waiting events of held keys. */
  readonly unaffected: NumberList;
  /** The offsets of those that an operator has given up with `sendonce skip`. */
  readonly givenUp: NumberList;
}

export interface ReadRange extends Range {
  readonly records: Records;
  /** The offsets that have an idempotency key from before the period. */
  readonly olderKeys: NumberList;
}
