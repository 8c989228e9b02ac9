import type { FetchedBatch } from './fetched-batch.ts';
import type { MemoryAccount, MemoryBudget } from './memory-budget.ts';

/** The approximate memory of a batch's JavaScript objects, in addition to its bytes. It matters for batches of one small record. */
const batchOverheadBytes = 256;

/** Memory that returns to the budget once each message before `nextOffset` has finished, or belongs to a held key. */
interface MemoryCharge {
  readonly nextOffset: number;
  readonly bytes: number;
}

/** Queues a partition's fetched batches, and charges their size to the memory budget until their messages are handled. */
export class BatchBuffer {
  readonly budget: MemoryBudget;
  readonly account: MemoryAccount;
  #batches: FetchedBatch[] = [];
  /** The index of the next batch in `#batches`. An index avoids `shift()`, which takes linear time on a long array. */
  #at = 0;
  #unreadBytes = 0;
  /** The memory of fetched batches, with one entry per fetch response, because a response's batches share one allocation. */
  #fetched: MemoryCharge[] = [];
  #decompressed: MemoryCharge[] = [];
  #pinned: MemoryCharge[] = [];
  /** A lower bound on the decompressed size of the next batch, learned when it did not fit in that many bytes. */
  #exceedsBytes = 0;

  constructor(budget: MemoryBudget, wake: () => void) {
    this.budget = budget;
    this.account = budget.open(wake);
  }

  get next(): FetchedBatch | undefined {
    return this.#batches[this.#at];
  }

  /** The total size of the batches that the worker has not begun to decode. */
  get unreadBytes(): number {
    return this.#unreadBytes;
  }

  /** How many bytes the next batch may take when decompressed, or 0 if the batch is already known not to fit. */
  get decompressionRoom(): number {
    const room = this.budget.decompressionRoomOf(this.account);
    if (room === Number.POSITIVE_INFINITY) this.budget.stopWaiting(this.account);
    return room > this.#exceedsBytes ? room : 0;
  }

  /** Records that the next batch did not fit in `room` bytes when decompressed. */
  exceeds(room: number): void {
    this.#exceedsBytes = Math.max(this.#exceedsBytes, room);
  }

  /** Returns the next batches that together fit in `maxBytes`. The first batch is included even if it is larger. */
  peek(maxBytes: number): readonly FetchedBatch[] {
    let end = this.#at;
    for (let bytes = 0; end < this.#batches.length; end++) {
      bytes += this.#batches[end]!.bytes.length;
      if (bytes > maxBytes && end > this.#at) break;
    }
    return this.#batches.slice(this.#at, end);
  }

  /** Appends the batches of one fetch response. */
  add(batches: readonly FetchedBatch[]): void {
    const last = batches.at(-1);
    if (last === undefined) return;
    this.#batches = this.#batches.slice(this.#at).concat(batches);
    this.#at = 0;
    let bytes = 0;
    for (const batch of batches) bytes += batch.bytes.length;
    this.#unreadBytes += bytes;
    // The batches are views of one allocation, so all of it is charged. It exceeds their size if the response ended in a partial batch.
    bytes = Math.max(bytes, last.bytes.buffer.byteLength) + (batches.length - 1) * batchOverheadBytes;
    this.#fetched.push({ nextOffset: last.nextOffset, bytes });
    this.budget.change(this.account, bytes);
  }

  /** Removes the next batch once the worker has begun to decode it, and charges its decompressed size to the budget. */
  shift(decompressedBytes: number): void {
    const { bytes, nextOffset } = this.#batches[this.#at++]!;
    this.#unreadBytes -= bytes.length;
    this.#exceedsBytes = 0;
    if (decompressedBytes > 0) this.#decompressed.push({ nextOffset, bytes: decompressedBytes });
    this.budget.change(this.account, 0, decompressedBytes);
  }

  /** Charges `bytes` to the budget until the messages before `nextOffset` are handled, for memory they use outside the buffered batches. */
  pin(nextOffset: number, bytes: number): void {
    this.#pinned.push({ nextOffset, bytes });
    this.budget.change(this.account, bytes);
  }

  /** Returns to the budget the memory that only the messages before `offset` needed. */
  release(offset: number): void {
    const fetchedBytes = releaseFrom(this.#fetched, offset);
    if (fetchedBytes > 0) {
      this.#batches = this.#batches.slice(this.#at);
      this.#at = 0;
    }
    const pinnedBytes = releaseFrom(this.#pinned, offset);
    this.budget.change(this.account, -fetchedBytes - pinnedBytes, -releaseFrom(this.#decompressed, offset));
  }

  clear(): void {
    this.#at = this.#batches.length;
    this.#unreadBytes = 0;
    this.#exceedsBytes = 0;
    this.budget.stopWaiting(this.account);
    this.release(Number.POSITIVE_INFINITY);
  }
}

function releaseFrom(charges: MemoryCharge[], offset: number): number {
  let bytes = 0;
  while (charges.length > 0 && charges[0]!.nextOffset <= offset) bytes += charges.shift()!.bytes;
  return bytes;
}
