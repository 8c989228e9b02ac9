const entriesKept = 40;
const partsKept = 9;

/** What happened, in words; the newest entries only. */
export class Timeline {
  #entries: TimelineEntry[] = [];

  /** Newest last, each step after step. */
  get entries(): readonly (readonly string[])[] {
    return this.#entries.map(({ parts }) => parts);
  }

  /** Whether it is the newest entry, or the one before: what follows is shown there, and not in a new one. */
  isRecent(entry: TimelineEntry): boolean {
    return this.#entries.slice(-2).includes(entry);
  }

  record(part: string): TimelineEntry {
    const entry = new TimelineEntry(part);
    this.#entries = [...this.#entries, entry].slice(-entriesKept);
    return entry;
  }
}

/** Keeps its position in the timeline while parts are added. */
export class TimelineEntry {
  #parts: readonly string[];
  /** The last two parts as they were added. */
  #lastReported: readonly [string, string];

  constructor(part: string) {
    this.#parts = [part];
    this.#lastReported = ['', part];
  }

  get parts(): readonly string[] {
    return this.#parts;
  }

  /** Adds what happened next. */
  add(part: string): void {
    const [beforeLast, last] = this.#lastReported;
    if (part === last) return;
    if (part === beforeLast) {
      // No response, sent again, no response, sent again: shown once.
      this.replaceLast(`${last}, and again`);
      return;
    }
    this.#lastReported = [last, part];
    // An entry that keeps growing keeps its beginning and its newest part.
    if (this.#parts.length < partsKept) this.#parts = [...this.#parts, part];
    else this.#parts = [...this.#parts.slice(0, partsKept - 2), '…', part];
  }

  /** The last part was a count of this, and it continued. */
  replaceLast(part: string): void {
    this.#parts = [...this.#parts.slice(0, -1), part];
  }
}
