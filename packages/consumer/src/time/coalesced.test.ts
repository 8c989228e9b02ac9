import { expect, test } from 'vitest';
import { coalesced } from './coalesced.ts';

test('a change of 10,000 partitions causes one pass, and a later change another', async () => {
  let passes = 0;
  const onChange = coalesced(() => passes++);
  for (const expected of [1, 2]) {
    for (let partition = 0; partition < 10_000; partition++) onChange();
    await Promise.resolve();
    expect(passes).toBe(expected);
  }
});
