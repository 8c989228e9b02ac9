const everyMs = 100;

/** Follows the outbox's backlog. Rows leave it without an event, so it is read until it is empty. */
export class OutboxGauge {
  rows = 0;
  readonly #read: () => Promise<number>;
  readonly #onChange: () => void;
  #timer: NodeJS.Timeout | null = null;
  #additions = 0;
  #isStale = false;
  #isClosed = false;

  constructor(read: () => Promise<number>, onChange: () => void) {
    this.#read = read;
    this.#onChange = onChange;
  }

  /** A row has come or gone. Most stay for less time than lies between two readings. */
  add(rows: 1 | -1): void {
    this.rows = Math.max(0, this.rows + rows);
    this.#additions += 1;
  }

  /** The backlog may have changed. */
  changed(): void {
    this.#isStale = true;
    if (!this.#isClosed) this.#timer ??= setTimeout(() => void this.#measure(), everyMs);
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  async #measure(): Promise<void> {
    this.#isStale = false;
    const additions = this.#additions;
    // The page reports an unreadable database through the audit.
    const rows = await this.#read().catch(() => null);
    this.#timer = null;
    if (rows !== null && additions === this.#additions && rows !== this.rows) {
      this.rows = rows;
      this.#onChange();
    }
    if (rows !== 0 || this.#isStale) this.changed();
  }
}
