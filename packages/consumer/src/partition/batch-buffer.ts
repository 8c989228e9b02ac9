import type { FetchedBatch } from './fetched-batch.ts';
import type { MemoryAccount, MemoryBudget } from './memory-budget.ts';

/** About what a batch's objects take beside its bytes. It matters for batches of one small record. */
const batchOverheadBytes = 256;

/** Memory that is freed once the messages before `nextOffset` are handled. */
interface Held {
  readonly nextOffset: number;
  readonly bytes: number;
}

/** A partition's fetched batches, and what they hold of the memory budget until their messages are handled. */
export class BatchBuffer {
  readonly budget: MemoryBudget;
  readonly account: MemoryAccount;
  #batches: FetchedBatch[] = [];
  /** The index of the next batch: shifting a long array costs a pass over it. */
  #at = 0;
  #unreadBytes = 0;
  /** By response: its batches share one allocation. */
  #fetched: Held[] = [];
  #decompressed: Held[] = [];
  #pinned: Held[] = [];
  /** The next batch is known to be larger than this when decompressed. */
  #exceedsBytes = 0;

  constructor(budget: MemoryBudget, wake: () => void) {
    this.budget = budget;
    this.account = budget.open(wake);
  }

  get next(): FetchedBatch | undefined {
    return this.#batches[this.#at];
  }

  /** The size of the batches that are not opened yet. */
  get unreadBytes(): number {
    return this.#unreadBytes;
  }

  /** How large the next batch may be when decompressed; 0 if there is no point in trying. */
  get decompressionRoom(): number {
    const room = this.budget.decompressionRoomOf(this.account);
    if (room === Number.POSITIVE_INFINITY) this.budget.stopWaiting(this.account);
    return room > this.#exceedsBytes ? room : 0;
  }

  /** The next batch did not fit in `room` when decompressed. */
  exceeds(room: number): void {
    this.#exceedsBytes = Math.max(this.#exceedsBytes, room);
  }

  /** The next batches that fit in `maxBytes`, or the first alone. */
  peek(maxBytes: number): readonly FetchedBatch[] {
    let end = this.#at;
    for (let bytes = 0; end < this.#batches.length; end++) {
      bytes += this.#batches[end]!.bytes.length;
      if (bytes > maxBytes && end > this.#at) break;
    }
    return this.#batches.slice(this.#at, end);
  }

  /** Adds the batches of one response. */
  add(batches: readonly FetchedBatch[]): void {
    const last = batches.at(-1);
    if (last === undefined) return;
    this.#batches = this.#batches.slice(this.#at).concat(batches);
    this.#at = 0;
    let bytes = 0;
    for (const batch of batches) bytes += batch.bytes.length;
    this.#unreadBytes += bytes;
    // The allocation may also hold a partial batch.
    bytes = Math.max(bytes, last.bytes.buffer.byteLength) + (batches.length - 1) * batchOverheadBytes;
    this.#fetched.push({ nextOffset: last.nextOffset, bytes });
    this.budget.change(this.account, bytes);
  }

  /** Removes the next batch, which has been opened. */
  shift(decompressedBytes: number): void {
    const { bytes, nextOffset } = this.#batches[this.#at++]!;
    this.#unreadBytes -= bytes.length;
    this.#exceedsBytes = 0;
    if (decompressedBytes > 0) this.#decompressed.push({ nextOffset, bytes: decompressedBytes });
    this.budget.change(this.account, 0, decompressedBytes);
  }

  /** Counts memory that the messages before `nextOffset` hold apart from the buffered batches. */
  pin(nextOffset: number, bytes: number): void {
    this.#pinned.push({ nextOffset, bytes });
    this.budget.change(this.account, bytes);
  }

  /** Frees what only messages before `offset` needed. */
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

function releaseFrom(held: Held[], offset: number): number {
  let bytes = 0;
  while (held.length > 0 && held[0]!.nextOffset <= offset) bytes += held.shift()!.bytes;
  return bytes;
}
