import { ReadyBuffer } from './ready-buffer.ts';

/** A connection, as far as its memory goes. */
export interface MemoryHolder {
  readonly heldBytes: number;
  refuse(reason: string): void;
}

/**
 * Bounds what many connections hold together. Each alone may be within its limits, and a thousand of them more than the machine has. Who
 * holds most then has to go: half a request that never goes on can't keep the others out.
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

  /** The connection holds more than before, or less. */
  look(holder: MemoryHolder): void {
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
    largest.refuse(`it held ${bytes} bytes, the most of all clients, and together they may hold ${this.#bytesMax}`);
  }
}
