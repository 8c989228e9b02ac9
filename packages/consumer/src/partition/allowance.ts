/**
 * A full pool counts as full until its use has fallen to this fraction. Otherwise each finished message would wake every partition, and a
 * blocked one would be reported again and again.
 */
const resumeAt = 7 / 8;

/**
 * A limit on memory that a consumer's partitions share. One partition may use all of it. Once it is full, only the partitions with about an
 * equal share or more must stop reading, so that they cannot hold up the others. The total therefore stays below about twice the limit.
 */
export class AllowancePool {
  readonly #limitBytes: number;
  readonly #members = new Set<Allowance>();
  #bytes = 0;
  #isFull = false;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  join(member: Allowance): void {
    this.#members.add(member);
  }

  leave(member: Allowance): void {
    // With one partition fewer, the equal share of each is larger, so a stopped partition may be able to go on.
    if (this.#members.delete(member) && this.#isFull) this.#wakeAll();
  }

  change(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes >= this.#limitBytes) this.#isFull = true;
    else if (this.#isFull && this.#bytes < resumeAt * this.#limitBytes) {
      this.#isFull = false;
      this.#wakeAll();
    }
  }

  /** Returns whether a partition that uses `ownBytes` must stop reading, assuming that `freedBytes` of the pool are freed first. */
  stops(ownBytes: number, freedBytes = 0): boolean {
    const resumeBytes = resumeAt * this.#limitBytes;
    return this.#isFull && this.#bytes - freedBytes >= resumeBytes && ownBytes * this.#members.size >= resumeBytes;
  }

  #wakeAll(): void {
    for (const { wake } of this.#members) wake();
  }
}

/** One partition's use of an {@link AllowancePool}. */
export class Allowance {
  /** Wakes the partition's worker, which may have stopped reading, when the pool ceases to be full or a partition leaves the full pool. */
  readonly wake: () => void;
  #pool: AllowancePool | null;
  #bytes = 0;

  constructor(pool: AllowancePool, wake: () => void) {
    this.wake = wake;
    this.#pool = pool;
    pool.join(this);
  }

  set(bytes: number): void {
    this.#pool?.change(bytes - this.#bytes);
    this.#bytes = bytes;
  }

  /** Returns whether the partition must stop reading, assuming that it first frees `freedBytes` of its memory. */
  isUsedUp(freedBytes = 0): boolean {
    return this.#pool?.stops(this.#bytes - freedBytes, freedBytes) === true;
  }

  /** Returns whether the pool is full, and `partBytes` of the partition's memory would by themselves make it stop reading. */
  isUsedUpBy(partBytes: number): boolean {
    return this.#pool?.stops(partBytes) === true;
  }

  close(): void {
    this.set(0);
    this.#pool?.leave(this);
    this.#pool = null;
  }
}
