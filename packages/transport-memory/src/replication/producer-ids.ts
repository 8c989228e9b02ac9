import type { Runtime } from '@sendonce/foundation';
import { type DelayRange, drawDelayMs } from '../config/delay-line.ts';
import type { RecordEvent } from '../config/events.ts';
import { scheduleQuietly } from '../config/quiet-timer.ts';

export interface ProducerIdBlock {
  readonly firstId: bigint;
  readonly size: number;
}

/** Where brokers get their blocks of producer ids from. */
export interface ProducerIdBlockSource {
  /** Calls `granted` with an exclusive block. The grant may be delayed, or lost if the controller restarts. */
  requestBlock(brokerId: number, granted: (block: ProducerIdBlock) => void, lost: () => void): void;
}

export interface ProducerIdControllerOptions {
  readonly firstId: bigint;
  readonly blockSize: number;
  readonly blockDelay: DelayRange;
  readonly runtime: Runtime;
  readonly record: RecordEvent;
}

// See rule M1.
/**
 * The controller's part in issuing producer IDs: it grants blocks of them to brokers. Blocks are persisted before they are granted, so
 * no ID is issued twice; a block lost in a restart is never used.
 */
export class ProducerIdController implements ProducerIdBlockSource {
  readonly #options: ProducerIdControllerOptions;
  #blockDelay: DelayRange;
  /** Stands for the metadata log: survives a restart. */
  #nextId: bigint;
  #incarnation = 0;

  constructor(options: ProducerIdControllerOptions) {
    this.#options = options;
    this.#blockDelay = options.blockDelay;
    this.#nextId = options.firstId;
  }

  requestBlock(brokerId: number, granted: (block: ProducerIdBlock) => void, lost: () => void): void {
    const { runtime, blockSize, record } = this.#options;
    const delayMs = drawDelayMs(this.#blockDelay, runtime);
    const block = { firstId: this.#nextId, size: blockSize };
    this.#nextId += BigInt(blockSize);
    const grant = (): void => {
      record({ type: 'producer-id-block', brokerId, ...block });
      granted(block);
    };
    if (delayMs <= 0) {
      grant();
      return;
    }
    const incarnation = this.#incarnation;
    scheduleQuietly(runtime, delayMs, () => (incarnation === this.#incarnation ? grant() : lost()));
  }

  /** Overrides the block allocation delay; null restores the configured one. */
  slowDown(blockDelay: DelayRange | null): void {
    this.#blockDelay = blockDelay ?? this.#options.blockDelay;
  }

  /** Issues no ID below this one. */
  skipTo(nextId: bigint): void {
    if (nextId > this.#nextId) this.#nextId = nextId;
  }

  /** A new cluster issues the same IDs again. */
  reformat(): void {
    this.#incarnation++;
    this.#nextId = this.#options.firstId;
  }

  restart(): void {
    this.#incarnation++;
    this.#options.record({ type: 'controller-restarted' });
  }
}

// See rule M1.
/** A broker's part in issuing producer IDs: it issues the IDs of its block in order. */
export class ProducerIdAllocator {
  readonly #brokerId: number;
  readonly #source: ProducerIdBlockSource;
  #nextId = 0n;
  #left = 0;
  #isWaiting = false;
  #incarnation = 0;

  constructor(brokerId: number, source: ProducerIdBlockSource) {
    this.#brokerId = brokerId;
    this.#source = source;
  }

  /** The next ID; null while waiting for a block. */
  next(): bigint | null {
    if (this.#left === 0) this.#request();
    if (this.#left === 0) return null;
    this.#left--;
    return this.#nextId++;
  }

  /** The rest of the block is lost on restart. */
  restart(): void {
    this.#incarnation++;
    this.#left = 0;
    this.#isWaiting = false;
  }

  #request(): void {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    const incarnation = this.#incarnation;
    this.#source.requestBlock(
      this.#brokerId,
      ({ firstId, size }) => {
        if (incarnation !== this.#incarnation) return;
        this.#isWaiting = false;
        this.#nextId = firstId;
        this.#left = size;
      },
      () => {
        if (incarnation === this.#incarnation) this.#isWaiting = false;
      },
    );
  }
}
