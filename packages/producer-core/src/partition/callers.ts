import type { RecordWatch } from '../hooks/hooks.ts';
import { type BatchAcknowledgement, RecordMetadata } from '../record.ts';
import { type CallSettler, type RejectOrIndex, type Settler, tellFailure, tellSuccess } from './settler.ts';

class Caller {
  /** Of its record, in the batch. */
  readonly offsetDelta: number = 0;
  readonly settler: Settler;
  readonly rejectOrIndex: RejectOrIndex;
  readonly timestampMs: number;
  next: Caller | null = null;

  constructor(offsetDelta: number, settler: Settler, rejectOrIndex: RejectOrIndex, timestampMs: number) {
    this.offsetDelta = offsetDelta;
    this.settler = settler;
    this.rejectOrIndex = rejectOrIndex;
    this.timestampMs = timestampMs;
  }
}

/**
 * Who hears of a batch's records, in their order. A record that nobody listens for costs nothing here.
 * A chain, since arrays are copied again and again while they grow to thousands.
 */
export class Callers {
  #first: Caller | null = null;
  #last: Caller | null = null;

  add(offsetDelta: number, settler: Settler, rejectOrIndex: RejectOrIndex, timestampMs: number): void {
    if (settler === undefined) return;
    const caller = new Caller(offsetDelta, settler, rejectOrIndex, timestampMs);
    if (this.#last === null) this.#first = caller;
    else this.#last.next = caller;
    this.#last = caller;
  }

  /** Takes over the callers of the records `[from, to)` of a batch that is split (C11, MESSAGE_TOO_LARGE). */
  inherit(whole: Callers, from: number, to: number): void {
    for (let caller = whole.#first; caller !== null && caller.offsetDelta < to; caller = caller.next) {
      const { offsetDelta, settler, rejectOrIndex, timestampMs } = caller;
      if (offsetDelta >= from) this.add(offsetDelta - from, settler, rejectOrIndex, timestampMs);
    }
  }

  /** Visits what hooks watch among the records. */
  eachWatched(visit: (watch: RecordWatch) => void): void {
    for (let caller = this.#first; caller !== null; caller = caller.next) {
      if (typeof caller.rejectOrIndex !== 'number') continue;
      const { watch } = caller.settler as CallSettler;
      if (watch !== null) visit(watch);
    }
  }

  tellStored(acknowledgement: BatchAcknowledgement, onCallbackError: (error: unknown) => void): void {
    const { topic, partition, baseOffset, logAppendTimeMs } = acknowledgement;
    const isPlaced = baseOffset >= 0n;
    let offset = baseOffset;
    let offsetDelta = 0;
    for (let caller = this.#take(); caller !== null; caller = caller.next) {
      const step = caller.offsetDelta - offsetDelta;
      offsetDelta = caller.offsetDelta;
      // BigInt(1) would cost half as much again as all the rest of a record's metadata.
      if (isPlaced && step > 0) offset += step === 1 ? 1n : BigInt(step);
      const timestamp = logAppendTimeMs < 0 ? caller.timestampMs : logAppendTimeMs;
      const metadata = new RecordMetadata(topic, partition, offset, timestamp);
      tellSuccess(caller.settler, caller.rejectOrIndex, metadata, onCallbackError);
    }
  }

  /** Returns how many of them heard it. */
  tellFailed(error: Error, onCallbackError: (error: unknown) => void): number {
    let heard = 0;
    for (let caller = this.#take(); caller !== null; caller = caller.next) {
      if (tellFailure(caller.settler, caller.rejectOrIndex, error, onCallbackError)) heard++;
    }
    return heard;
  }

  /**
   * Each is told once. And a batch may be looked at for some time after it was settled, by an attempt or a hook:
   * thousands of promises with their callers' contexts must not live as long.
   */
  forget(): void {
    this.#first = null;
    this.#last = null;
  }

  #take(): Caller | null {
    const first = this.#first;
    this.forget();
    return first;
  }
}
