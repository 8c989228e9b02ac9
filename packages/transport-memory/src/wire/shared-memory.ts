import { ReadyBuffer } from './ready-buffer.ts';

/** A connection's memory usage. */
export interface MemoryHolder {
  readonly heldBytes: number;
  refuse(reason: string): void;
}

/**
 * Bounds the total memory of all connections, which per-connection limits cannot do. The largest holder is
 * disconnected, so that a stalled partial request cannot starve the others.
 */
export class SharedMemory {
  /** One for all, so that idle connections hold none. */
  readonly ready = new ReadyBuffer();
  readonly #bytesMax: number;
  readonly #held = new Map<MemoryHolder, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Updates the connection's usage and enforces the limit. */
  update(holder: MemoryHolder): void {
    const { heldBytes } = holder;
    this.#bytes += heldBytes - (this.#held.get(holder) ?? 0);
    this.#held.set(holder, heldBytes);
    while (this.#bytes > this.#bytesMax) this.#endLargest();
  }

  forget(holder: MemoryHolder): void {
    this.#bytes -= this.#held.get(holder) ?? 0;
    this.#held.delete(holder);
  }

  #endLargest(): void {
    const [largest, bytes] = [...this.#held].reduce((one, other) => (other[1] > one[1] ? other : one));
    this.forget(largest);
    largest.refuse(
      `the clients' shared memory limit of ${this.#bytesMax} bytes was exceeded, and this one held the most (${bytes} bytes)`,
    );
  }
}
