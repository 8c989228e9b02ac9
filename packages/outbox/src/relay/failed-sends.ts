import type { StoredRow } from '../model/rows.ts';

/**
 * Remembers the rows whose send has failed, so that `aroundSend` can tell a repeat. A row is known by its ID and stamp, because the buffer
 * may drop it and read it again before the next send.
 */
export class FailedSends {
  readonly #stamps = new Map<number, string>();
  readonly #maxRows: number;

  /** Beyond `maxRows`, the oldest rows are forgotten. Those may have been discarded, or sent by another relay. */
  constructor(maxRows: number) {
    this.#maxRows = maxRows;
  }

  has({ id, stamp }: StoredRow): boolean {
    return this.#stamps.get(id) === stamp;
  }

  /** Notes the result of sending the first `count` of `rows`. */
  note(rows: readonly StoredRow[], count: number, hasFailed: boolean): void {
    if (!hasFailed && this.#stamps.size === 0) return;
    for (const { id, stamp } of rows.slice(0, count)) {
      this.#stamps.delete(id);
      if (hasFailed) this.#stamps.set(id, stamp);
    }
    for (const oldest of this.#stamps.keys()) {
      if (this.#stamps.size <= this.#maxRows) return;
      this.#stamps.delete(oldest);
    }
  }
}
