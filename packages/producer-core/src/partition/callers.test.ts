import { describe, expect, it } from 'vitest';
import type { RecordMetadata } from '../record/record.ts';
import { Callers } from './callers.ts';

/** Of a batch of ten records. A record's timestamp is its index. */
function listeningAt(...indexes: number[]) {
  const told: string[] = [];
  const onSettled = (error: Error | null, metadata: RecordMetadata | null): void => {
    told.push(error?.message ?? `${metadata!.timestamp} at ${metadata!.offset}`);
  };
  const callers = new Callers();
  for (let index = 0; index < 10; index++)
    callers.add(index, indexes.includes(index) ? onSettled : undefined, null, index);
  return { callers, told };
}

function store(callers: Callers, baseOffset: bigint): void {
  callers.notifyStored({ topic: 't', partition: 0, baseOffset, logAppendTimeMs: -1 }, () => {});
}

describe('a batch of whose records only some are listened for', () => {
  it('tells each caller its own offset, once', () => {
    const { callers, told } = listeningAt(2, 3, 9);
    store(callers, 100n);
    store(callers, 200n);
    expect(told).toEqual(['2 at 102', '3 at 103', '9 at 109']);
  });

  it('tells all of them -1 where no answer said where it is', () => {
    const { callers, told } = listeningAt(0, 1, 5);
    store(callers, -1n);
    expect(told).toEqual(['0 at -1', '1 at -1', '5 at -1']);
  });

  it('counts offsets from each half after it was split', () => {
    const { callers, told } = listeningAt(1, 4, 5, 8);
    for (const from of [0, 5]) {
      const half = new Callers();
      half.inherit(
        callers,
        [0, 1, 2, 3, 4].map((index) => from + index),
      );
      store(half, BigInt(from * 100));
    }
    expect(told).toEqual(['1 at 1', '4 at 4', '5 at 500', '8 at 503']);
  });

  it('says how many heard of its failure', () => {
    const { callers, told } = listeningAt(2, 7);
    expect(callers.notifyFailed(new Error('late'), () => {})).toBe(2);
    expect(told).toEqual(['late', 'late']);
  });
});
