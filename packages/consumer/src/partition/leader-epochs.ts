/** An offset in a log. The leader epoch distinguishes it from the same offset after a truncation (KIP-320). */
export interface Position {
  readonly offset: number;
  /** -1: unknown. */
  readonly leaderEpoch: number;
}

/** The leader epochs of what a partition has fetched since it started at its position. */
export class LeaderEpochs {
  #initial: number;
  /** The first fetched offset of each epoch. */
  readonly #starts: Position[] = [];

  /** `initial`: the epoch of the start position. */
  constructor(initial: number) {
    this.#initial = initial;
  }

  /** The epoch of the fetch position. */
  get last(): number {
    return this.#starts.at(-1)?.leaderEpoch ?? this.#initial;
  }

  /** Supplies the epoch of a start position that came without one. */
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

  /** The epoch of the record before `offset`, which is committed with that offset. */
  before(offset: number): number {
    return this.#starts.findLast((start) => start.offset < offset)?.leaderEpoch ?? this.#initial;
  }

  /** Up to where the leader's log agrees with what was fetched, given the end of its latest epoch that is not after {@link last}. */
  agreesUntil(end: Position): Position {
    // Records of an epoch that the leader does not have differ, even below that end.
    const unknown = this.#starts.find(({ leaderEpoch }) => leaderEpoch > end.leaderEpoch);
    const offset = Math.min(end.offset, unknown?.offset ?? end.offset);
    return { offset, leaderEpoch: Math.min(end.leaderEpoch, this.before(offset)) };
  }
}
