/** A batch as it was fetched, its records not read yet. */
export interface FetchedBatch {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  /** Offset after its last record, also where compaction removed that one. */
  readonly nextOffset: number;
  /** Of the leader that appended it; -1: unknown. */
  readonly leaderEpoch: number;
  /** Nothing in it is a message: a transaction's marker, or records of one that was aborted. */
  readonly isSkipped: boolean;
}
