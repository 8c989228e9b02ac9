const everyMs = 100;

/** Follows the outbox's backlog. Rows leave it without an event, so it is read until it is empty. */
export class OutboxGauge {
  rows = 0;
  readonly #read: () => Promise<number>;
  readonly #onChange: () => void;
  #timer: NodeJS.Timeout | null = null;
  #isStale = false;
  #isClosed = false;

  constructor(read: () => Promise<number>, onChange: () => void) {
    this.#read = read;
    this.#onChange = onChange;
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
    // The page reports an unreadable database through the audit.
    const rows = await this.#read().catch(() => null);
    this.#timer = null;
    if (rows !== null && rows !== this.rows) {
      this.rows = rows;
      this.#onChange();
    }
    if (rows !== 0 || this.#isStale) this.changed();
  }
}
