/**
 * When a message that threw a `NotYetError` is due, which a section of the commit metadata records for `sendonce status`. The section has
 * the earliest due time, and then two numbers for each message: its offset minus the previous one's, and its due time minus the earliest.
 */
import { extensionIn, packNumbers } from './sections.ts';

export interface DueTime {
  readonly offset: number;
  /** In milliseconds since 1970. */
  readonly untilMs: number;
}

/** Encodes as many of the oldest messages' due times as fit in `maxLength` characters. Returns `undefined` if none does. */
export function encodeDueTimes(all: readonly DueTime[], committed: number, maxLength: number): number[] | undefined {
  const times = all
    .map(({ offset, untilMs }) => ({ offset, untilMs: Math.floor(untilMs) }))
    .filter(({ offset, untilMs }) => offset >= committed && untilMs >= 0 && Number.isSafeInteger(untilMs))
    .sort((one, other) => one.offset - other.offset);
  const earliestMs = Math.min(...times.map(({ untilMs }) => untilMs));
  const numbers = [earliestMs];
  let { length } = packNumbers(numbers);
  for (const [index, { offset, untilMs }] of times.entries()) {
    const pair = [offset - (times[index - 1]?.offset ?? committed), untilMs - earliestMs];
    length += 1 + packNumbers(pair).length;
    if (length > maxLength) break;
    numbers.push(...pair);
  }
  return numbers.length > 1 ? numbers : undefined;
}

/** Parses the due times, by offset, from the metadata of the commit at offset `committed`. */
export function dueTimesIn(metadata: string | null | undefined, committed: number): Map<number, number> {
  const [earliestMs = 0, ...pairs] = extensionIn(metadata, committed).dueTimes ?? [];
  const times = new Map<number, number>();
  for (let at = 0, offset = committed; at + 1 < pairs.length; at += 2) {
    offset += pairs[at]!;
    times.set(offset, earliestMs + pairs[at + 1]!);
  }
  return times;
}
