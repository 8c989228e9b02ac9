import type { HandoverPlan } from './plan.ts';

/** With a database, an event starts with its transaction. Its handler follows within this time, even after a seek or pause. */
export const transactionLeadMs = 20;

interface Entry {
  readonly key: string;
  isFinished: boolean;
  /** The database transaction in which the record's handler last succeeded. */
  transaction?: object | undefined;
  failuresLeft: number;
}

interface Run {
  readonly member: string;
  readonly offsets: readonly number[];
}

/** Knows which records of one partition the group still has to handle, given all seeks, and checks each handler call against that. */
export class HandoverLedger {
  readonly partition: number;
  readonly #plan: HandoverPlan;
  readonly #nowMs: () => number;
  readonly #report: (property: string, message: string) => void;
  readonly #entries: Entry[] = [];
  readonly #running = new Set<Run>();
  #lastSeek = { to: 0, atMs: Number.NEGATIVE_INFINITY };
  /** The offsets that a seek has passed over, and that no later seek has returned to. */
  readonly #skipped = new Set<number>();

  constructor(
    partition: number,
    plan: HandoverPlan,
    nowMs: () => number,
    report: (property: string, message: string) => void,
  ) {
    this.partition = partition;
    this.#plan = plan;
    this.#nowMs = nowMs;
    this.#report = (property, message) => report(property, `partition ${partition}: ${message}`);
  }

  get endOffset(): number {
    return this.#entries.length;
  }

  /** The offsets that the group still has to handle. */
  get due(): number[] {
    const due: number[] = [];
    for (let offset = this.#lastSeek.to; offset < this.endOffset; offset++)
      if (!this.#entries[offset]!.isFinished) due.push(offset);
    return due;
  }

  /** Adds a record whose first `failures` attempts fail, and returns its offset. */
  append(key: string, failures: number): number {
    return this.#entries.push({ key, isFinished: false, failuresLeft: failures }) - 1;
  }

  seeks(to: number): void {
    for (const offset of this.due) this.#skipped.add(offset);
    this.#lastSeek = { to, atMs: this.#nowMs() };
    for (let offset = to; offset < this.endOffset; offset++) {
      this.#skipped.delete(offset);
      // A deduplicator skips what has finished. Without one, a seek back repeats it.
      if (!this.#plan.storesOffsets) this.#entries[offset]!.isFinished = false;
    }
  }

  /** Checks the start of a handler call. The returned function ends the call, and says whether it succeeds. */
  begins(member: string, offsets: readonly number[], transaction: object | undefined): () => boolean {
    const run = { member, offsets };
    const seek = this.#lastSeek;
    const { storesOffsets } = this.#plan;
    this.#checkAlone(run);
    if (!storesOffsets || this.#nowMs() - seek.atMs > transactionLeadMs) this.#checkDue(run);
    this.#running.add(run);
    return () => {
      this.#running.delete(run);
      const entries = offsets.map((offset) => this.#entries[offset]!);
      const failing = entries.find(({ failuresLeft }) => failuresLeft > 0);
      if (failing !== undefined) {
        failing.failuresLeft--;
        if (transaction !== undefined) this.#rollsBack(transaction);
      } else if (storesOffsets || seek === this.#lastSeek)
        for (const entry of entries) Object.assign(entry, { isFinished: true, transaction });
      return failing === undefined;
    };
  }

  /** A failure also undoes the earlier records of a shared transaction. They are due again, unless a seek has passed over them. */
  #rollsBack(transaction: object): void {
    for (const [offset, entry] of this.#entries.entries()) {
      if (entry.transaction !== transaction) continue;
      entry.isFinished = false;
      if (offset < this.#lastSeek.to) this.#skipped.add(offset);
    }
  }

  /** Stops counting the member's running handlers as overlaps, after a drain timeout that the manual allows. */
  abandons(member: string): void {
    for (const run of this.#running) if (run.member === member) this.#running.delete(run);
  }

  effectOf(offset: number): string {
    return `${this.partition}:${offset}`;
  }

  checkEffects(effects: readonly string[]): void {
    const counts = new Map<string, number>();
    for (const effect of effects) counts.set(effect, (counts.get(effect) ?? 0) + 1);
    for (const offset of this.#entries.keys()) {
      const count = counts.get(this.effectOf(offset)) ?? 0;
      if (count > 1 || (count === 0 && !this.#skipped.has(offset)))
        this.#report('each event has one effect', `offset ${offset} has ${count}`);
    }
  }

  #checkAlone({ member, offsets }: Run): void {
    for (const other of this.#running)
      if (other.offsets.some((one) => offsets.some((offset) => this.#hasSameKey(one, offset))))
        this.#report(
          'a record key runs in one handler at a time',
          `${member} starts ${offsets} while ${other.member} runs ${other.offsets}`,
        );
  }

  #checkDue({ member, offsets }: Run): void {
    const { delivery, storesOffsets } = this.#plan;
    const offset = offsets[0]!;
    const what = `${member} starts ${offset}`;
    if (offset < this.#lastSeek.to)
      this.#report('no event before a seek’s position starts', `${what} after a seek to ${this.#lastSeek.to}`);
    // With a database, `checkEffects` finds the repeats that matter.
    else if (this.#entries[offset]!.isFinished && !storesOffsets)
      this.#report('a graceful handover repeats no event', what);
    const isByKey = delivery === 'concurrency' || delivery === 'holdKeys';
    const overtaken = this.due.find((each) => each < offset && (!isByKey || this.#hasSameKey(each, offset)));
    if (overtaken !== undefined) this.#report('events start in order', `${what} before ${overtaken} has finished`);
  }

  #hasSameKey(one: number, other: number): boolean {
    return this.#entries[one]!.key === this.#entries[other]!.key;
  }
}
