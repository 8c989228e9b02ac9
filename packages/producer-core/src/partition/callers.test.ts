import { describe, expect, it } from 'vitest';
import type { RecordMetadata } from '../record/record.ts';
import { Callers } from './callers.ts';

/** Builds a batch of ten records, with callbacks at these indexes. A record's timestamp is its index. */
function listeningAt(...indexes: number[]) {
  const reported: string[] = [];
  const onSettled = (error: Error | null, metadata: RecordMetadata | null): void => {
    reported.push(error?.message ?? `${metadata!.timestamp} at ${metadata!.offset}`);
  };
  const callers = new Callers();
  for (let index = 0; index < 10; index++)
    callers.add(index, indexes.includes(index) ? onSettled : undefined, null, index);
  return { callers, reported };
}

function store(callers: Callers, baseOffset: bigint): void {
  callers.notifyStored({ topic: 't', partition: 0, baseOffset, logAppendTimeMs: -1 }, () => {});
}

describe('a batch in which only some records have callbacks', () => {
  it('calls each callback once, with the offset of its record', () => {
    const { callers, reported } = listeningAt(2, 3, 9);
    store(callers, 100n);
    store(callers, 200n);
    expect(reported).toEqual(['2 at 102', '3 at 103', '9 at 109']);
  });

  it('gives every callback the offset -1 if the broker returned no base offset', () => {
    const { callers, reported } = listeningAt(0, 1, 5);
    store(callers, -1n);
    expect(reported).toEqual(['0 at -1', '1 at -1', '5 at -1']);
  });

  it('after the batch is split in two, each callback gets its record’s offset, computed from the new batch’s base offset', () => {
    const { callers, reported } = listeningAt(1, 4, 5, 8);
    for (const from of [0, 5]) {
      const half = new Callers();
      half.inherit(
        callers,
        [0, 1, 2, 3, 4].map((index) => from + index),
      );
      store(half, BigInt(from * 100));
    }
    expect(reported).toEqual(['1 at 1', '4 at 4', '5 at 500', '8 at 503']);
  });

  it('when the batch fails, notifyFailed passes the error to each callback, and returns the number of callbacks', () => {
    const { callers, reported } = listeningAt(2, 7);
    expect(callers.notifyFailed(new Error('late'), () => {})).toBe(2);
    expect(reported).toEqual(['late', 'late']);
  });
});
