import { describe, expect, test } from 'vitest';
import { BoundedLabel } from './bounded-label.ts';
import { Tally } from './tally.ts';

function seriesOf(tally: Tally) {
  const series: [unknown, number][] = [];
  tally.observe({ observe: (value, attributes) => void series.push([attributes, value]) });
  return series;
}

describe('metric labels and their cardinality limits', () => {
  test('topics beyond the limit on distinct topic labels all get the label _other', () => {
    const topics = new BoundedLabel(2);
    expect(['a', 'b', 'c', 'a', 'd'].map((topic) => topics.of(topic))).toEqual(['a', 'b', '_other', 'a', '_other']);
  });

  test('a topic limit of 0 labels every topic _other', () => {
    expect(new BoundedLabel(0).of('a')).toBe('_other');
  });

  test('a counter sums values by label set, and treats an undefined label as omitted', () => {
    const tally = new Tally(['topic', 'error.type'], (attributes) => attributes);
    tally.add(1, ['a']);
    tally.add(2, ['a', undefined]);
    tally.add(3, ['a', 'TIMEOUT']);
    tally.add(4, ['a']);
    expect(seriesOf(tally)).toEqual([
      [{ topic: 'a' }, 7],
      [{ topic: 'a', 'error.type': 'TIMEOUT' }, 3],
    ]);
  });

  test('a counter stays below the SDK’s series limit, and adds the excess to an overflow series', () => {
    const tally = new Tally(['topic'], (attributes) => attributes);
    for (let index = 0; index < 5_000; index++) tally.add(1, [`topic-${index}`]);
    const series = seriesOf(tally);
    expect(series.length).toBeLessThan(2_000);
    expect(series.reduce((sum, [, value]) => sum + value, 0)).toBe(5_000);
    expect(series.at(-1)).toEqual([{ 'otel.metric.overflow': true }, 3_100]);
  });
});
