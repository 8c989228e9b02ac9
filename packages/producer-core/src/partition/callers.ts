import type { RecordWatch } from '../hooks/hooks.ts';
import { type BatchAcknowledgement, RecordMetadata } from '../record/record.ts';
import { type CallSettler, notifyFailure, notifySuccess, type RejectOrIndex, type Settler } from './settler.ts';

// A caller's slots, after the first: its record's offset delta.
const settlerSlot = 1;
const rejectOrIndexSlot = 2;
const timestampSlot = 3;
const slotsPerCaller = 4;
/** The engine gets longer lists from the system, one by one. */
const expectedMax = 4_000;

/**
 * The callbacks and promises of a batch's records, in order. A record without one costs nothing here.
 *
 * One flat list, preallocated at its likely length. With 2,000 callers on Kafka, growing lists and an object per caller each
 * measured 3 to 4% slower.
 */
export class Callers {
  #slots: unknown[] = [];
  #end = 0;

  /** Before the first one is added. More may come, or fewer. */
  expect(count: number): void {
    this.#slots = new Array(Math.min(count, expectedMax) * slotsPerCaller);
  }

  add(offsetDelta: number, settler: Settler, rejectOrIndex: RejectOrIndex, timestampMs: number): void {
    if (settler === undefined) return;
    const slots = this.#slots;
    const at = this.#end;
    slots[at] = offsetDelta;
    slots[at + settlerSlot] = settler;
    slots[at + rejectOrIndexSlot] = rejectOrIndex;
    slots[at + timestampSlot] = timestampMs;
    this.#end = at + slotsPerCaller;
  }

  // See rule C11 (one action for each error code).
  /** Takes over the callers of the records at these ascending indexes of a batch that is split. */
  inherit(whole: Callers, indexes: readonly number[]): void {
    let position = 0;
    for (const [offsetDelta, ...rest] of whole.#list()) {
      while (position < indexes.length && indexes[position]! < offsetDelta) position++;
      if (indexes[position] === offsetDelta) this.add(position, ...rest);
    }
  }

  /** Visits what hooks watch among the records. */
  eachWatched(visit: (watch: RecordWatch) => void): void {
    for (let at = 0; at < this.#end; at += slotsPerCaller) {
      if (typeof this.#slots[at + rejectOrIndexSlot] !== 'number') continue;
      const { watch } = this.#slots[at + settlerSlot] as CallSettler;
      if (watch !== null) visit(watch);
    }
  }

  notifyStored(acknowledgement: BatchAcknowledgement, onCallbackError: (error: unknown) => void): void {
    const { topic, partition, baseOffset, logAppendTimeMs } = acknowledgement;
    const slots = this.#slots;
    const end = this.#end;
    this.forget();
    const hasOffset = baseOffset >= 0n;
    let offset = baseOffset;
    let offsetDelta = 0;
    for (let at = 0; at < end; at += slotsPerCaller) {
      const step = (slots[at] as number) - offsetDelta;
      offsetDelta += step;
      // BigInt(1) would cost half as much again as all the rest of a record's metadata.
      if (hasOffset && step > 0) offset += step === 1 ? 1n : BigInt(step);
      const timestamp = logAppendTimeMs < 0 ? (slots[at + timestampSlot] as number) : logAppendTimeMs;
      notifySuccess(
        slots[at + settlerSlot] as Settler,
        slots[at + rejectOrIndexSlot] as RejectOrIndex,
        new RecordMetadata(topic, partition, offset, timestamp),
        onCallbackError,
      );
    }
  }

  /** Returns how many records had a listener. */
  notifyFailed(error: Error, onCallbackError: (error: unknown) => void): number {
    const callers = this.#list();
    this.forget();
    let reported = 0;
    for (const [, settler, rejectOrIndex] of callers) {
      if (notifyFailure(settler, rejectOrIndex, error, onCallbackError)) reported++;
    }
    return reported;
  }

  /**
   * Each caller is notified once. An attempt or hook may keep a completed batch alive, and must not retain thousands of promises
   * with their async contexts.
   */
  forget(): void {
    this.#slots = [];
    this.#end = 0;
  }

  /** For where time doesn't matter. */
  #list(): Caller[] {
    const callers: Caller[] = [];
    for (let at = 0; at < this.#end; at += slotsPerCaller) {
      callers.push(this.#slots.slice(at, at + slotsPerCaller) as Caller);
    }
    return callers;
  }
}

type Caller = [offsetDelta: number, settler: Settler, rejectOrIndex: RejectOrIndex, timestampMs: number];
