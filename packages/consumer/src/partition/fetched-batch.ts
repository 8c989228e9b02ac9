/** A fetched batch whose records are not decoded yet. */
export interface FetchedBatch {
  readonly bytes: Buffer;
  readonly baseOffset: number;
  /** The offset after its last record, even if compaction removed that record. */
  readonly nextOffset: number;
  /** Of the leader that appended it; -1: unknown. */
  readonly leaderEpoch: number;
  /** It has no messages to deliver: it is a transaction marker, or was aborted. */
  readonly isSkipped: boolean;
}
