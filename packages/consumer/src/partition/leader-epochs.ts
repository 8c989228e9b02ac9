/** An offset in a log. The leader epoch distinguishes it from the same offset after a truncation (KIP-320). */
export interface Position {
  readonly offset: number;
  /** The leader epoch, or -1 if it is unknown. */
  readonly leaderEpoch: number;
}

/**
 * Records the leader epochs of the batches that a partition has fetched since its last start or seek, to detect log truncation.
 *
 * After an unclean election, the consumer finishes what it has fetched, and seeks back to where the logs diverge.
 */
export class LeaderEpochs {
  #initial: number;
  /** The first fetched offset of each epoch. */
  readonly #starts: Position[] = [];

  /** `initial` is the leader epoch of the start position, or -1 if it is unknown. */
  constructor(initial: number) {
    this.#initial = initial;
  }

  /** The leader epoch of the last fetched batch, or of the start position if nothing has been fetched. */
  get last(): number {
    return this.#starts.at(-1)?.leaderEpoch ?? this.#initial;
  }

  /** Sets the leader epoch of the start position, unless it is already known. */
  assume(leaderEpoch: number): void {
    if (this.#initial < 0) this.#initial = leaderEpoch;
  }

  add(offset: number, leaderEpoch: number): void {
    if (leaderEpoch !== this.#starts.at(-1)?.leaderEpoch) this.#starts.push({ offset, leaderEpoch });
  }

  /** Forgets what was fetched from `offset` on, which will be fetched again. */
  dropFrom(offset: number): void {
    while (this.#starts.length > 0 && this.#starts.at(-1)!.offset >= offset) this.#starts.pop();
  }

  /** Returns the leader epoch of the record before `offset`. A commit of `offset` carries this epoch. */
  before(offset: number): number {
    return this.#starts.findLast((start) => start.offset < offset)?.leaderEpoch ?? this.#initial;
  }

  /**
   * Returns the position up to which the leader's log agrees with what was fetched. `end` is the leader's OffsetForLeaderEpoch response:
   * the highest leader epoch in its log that does not exceed {@link last}, and the offset at which that epoch ends.
   */
  agreesUntil(end: Position): Position {
    // Fetched records of an epoch that the leader does not have are not in its log, even if their offsets are below `end`.
    const unknown = this.#starts.find(({ leaderEpoch }) => leaderEpoch > end.leaderEpoch);
    const offset = Math.min(end.offset, unknown?.offset ?? end.offset);
    return { offset, leaderEpoch: Math.min(end.leaderEpoch, this.before(offset)) };
  }
}
