export interface MemoryLimits {
  readonly fetchAheadBytes: number;
  readonly maxDecompressedBytes: number;
}

/** What one partition holds. Only its budget changes this. */
export interface MemoryAccount {
  /** Fetched and not yet handled, or reserved for a response. */
  fetchedBytes: number;
  /** Decompressed and not yet handled. */
  decompressedBytes: number;
  /** Called when it is this partition's turn to decompress. */
  readonly wake: () => void;
}

/** The part of `fetchAheadBytes` that is divided equally, once for fetched and once for decompressed records. */
const sharedEqually = 1 / 8;
/** The part of `fetchAheadBytes` that prefetching may borrow. */
const forPrefetch = 3 / 8;
/** How full the pool may be when a partition borrows. Work that frees memory comes first. */
const fetchUntil = 3 / 4;
const decompressUntil = 7 / 8;
/** More than prefetching takes, and less than `fetchUntil`. */
const tightFrom = 5 / 8;
/** The part of the pool that fetching and decompression each have even when the other fills it. */
const guaranteed = 1 / 8;
/** One partition counts for no more than this, so that a single huge message does not stop the others. */
const countedAtMost = 1 / 2;

/**
 * One budget for all fetched, decompressed and waiting records (rule H7): the larger of the two limits. Each partition has a
 * share that no other can take, and borrows the rest from a pool. A batch's size is known only once it is there, so the batch
 * that exhausts the pool may exceed it.
 */
export class MemoryBudget {
  readonly #fetchAheadBytes: number;
  readonly #poolBytes: number;
  readonly #accounts = new Set<MemoryAccount>();
  /** Partitions that wait for the pool to decompress a batch, in order of arrival. */
  readonly #queue = new Set<MemoryAccount>();
  readonly #onFreed: () => void;
  /** `null` after the shares have changed: it is counted again when next needed, not for each assigned partition. */
  #borrowed: { fetched: number; decompressed: number } | null = null;
  #holders = 0;

  constructor({ fetchAheadBytes, maxDecompressedBytes }: MemoryLimits, onFreed: () => void = () => {}) {
    this.#fetchAheadBytes = fetchAheadBytes;
    this.#poolBytes = Math.max(fetchAheadBytes, maxDecompressedBytes) - 2 * sharedEqually * fetchAheadBytes;
    this.#onFreed = onFreed;
  }

  get shareBytes(): number {
    return Math.floor((sharedEqually * this.#fetchAheadBytes) / Math.max(1, this.#accounts.size));
  }

  /** What all partitions together may prefetch beyond their shares. */
  get prefetchBytes(): number {
    return Math.floor(forPrefetch * this.#fetchAheadBytes);
  }

  /** Whether a partition that holds nothing may fetch one batch of any size. */
  get canFetchBatch(): boolean {
    const { fetched, decompressed } = this.#count();
    return fetched + decompressed < fetchUntil * this.#poolBytes || fetched < guaranteed * this.#poolBytes;
  }

  /** The rest of the pool must not be pinned by messages that may get stuck. */
  get isTight(): boolean {
    const { fetched, decompressed } = this.#count();
    return fetched + decompressed >= tightFrom * this.#poolBytes;
  }

  get isAnyWaitingToDecompress(): boolean {
    return this.#queue.size > 0;
  }

  open(wake: () => void): MemoryAccount {
    const account = { fetchedBytes: 0, decompressedBytes: 0, wake };
    this.#accounts.add(account);
    this.#borrowed = null;
    return account;
  }

  close(account: MemoryAccount): void {
    this.stopWaiting(account);
    this.change(account, -account.fetchedBytes, -account.decompressedBytes);
    this.#accounts.delete(account);
    this.#borrowed = null;
  }

  /** Adds to what a partition holds; negative amounts free memory. */
  change(account: MemoryAccount, fetchedBytes: number, decompressedBytes = 0): void {
    if ((fetchedBytes === 0 && decompressedBytes === 0) || !this.#accounts.has(account)) return;
    this.#tally(account, -1);
    account.fetchedBytes += fetchedBytes;
    account.decompressedBytes += decompressedBytes;
    this.#tally(account, 1);
    if (decompressedBytes > 0) this.#queue.delete(account);
    if (fetchedBytes < 0 || decompressedBytes < 0) this.#onFreed();
    this.#wakeNext();
  }

  /** How many bytes a partition may fetch before it needs them. */
  prefetchRoomOf(account: MemoryAccount): number {
    const { fetched, decompressed } = this.#count();
    const inPool = Math.min(this.prefetchBytes - fetched, fetchUntil * this.#poolBytes - fetched - decompressed);
    return Math.max(0, this.shareBytes - account.fetchedBytes) + Math.max(0, Math.floor(inPool));
  }

  /** The size that a partition's next batch may have when decompressed; infinite if it may borrow. */
  decompressionRoomOf(account: MemoryAccount): number {
    const [first = account] = this.#queue;
    const isWithinFairPart = account.decompressedBytes * Math.max(1, this.#holders) < this.#poolBytes / 2;
    if (first === account && isWithinFairPart && this.#canDecompress) return Number.POSITIVE_INFINITY;
    return Math.max(0, this.shareBytes - account.decompressedBytes);
  }

  /** Queues a partition whose next batch did not fit. One that has messages in progress waits for those instead. */
  waitToDecompress(account: MemoryAccount): void {
    if (account.decompressedBytes === 0 && this.#accounts.has(account)) this.#queue.add(account);
  }

  isWaitingToDecompress(account: MemoryAccount): boolean {
    return this.#queue.has(account);
  }

  stopWaiting(account: MemoryAccount): void {
    if (this.#queue.delete(account)) this.#wakeNext();
  }

  get #canDecompress(): boolean {
    const { fetched, decompressed } = this.#count();
    return fetched + decompressed < decompressUntil * this.#poolBytes || decompressed < guaranteed * this.#poolBytes;
  }

  #wakeNext(): void {
    if (this.#queue.size === 0) return;
    const [first] = this.#queue;
    // Counting now would cost a pass over all partitions for each one that is revoked.
    if (this.#borrowed === null || this.#canDecompress) first!.wake();
  }

  #count(): { readonly fetched: number; readonly decompressed: number } {
    if (this.#borrowed === null) {
      this.#borrowed = { fetched: 0, decompressed: 0 };
      this.#holders = 0;
      for (const account of this.#accounts) this.#tally(account, 1);
    }
    return this.#borrowed;
  }

  #tally({ fetchedBytes, decompressedBytes }: MemoryAccount, sign: 1 | -1): void {
    if (this.#borrowed === null) return;
    const { shareBytes } = this;
    const mostBytes = Math.ceil(countedAtMost * this.#poolBytes);
    this.#borrowed.fetched += sign * Math.min(mostBytes, Math.max(0, fetchedBytes - shareBytes));
    this.#borrowed.decompressed += sign * Math.min(mostBytes, Math.max(0, decompressedBytes - shareBytes));
    if (fetchedBytes + decompressedBytes > 0) this.#holders += sign;
  }
}
