import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RunningItems } from './running-items.ts';

test('has the items of a Set in its order, also if one is removed twice', async () => {
  await fc.assert(
    fc.property(fc.array(fc.option(fc.nat(20)), { maxLength: 60 }), (steps) => {
      const items = new RunningItems();
      const expected = new Set();
      const removers = [];
      for (const removed of steps) {
        if (removed === null || removed >= removers.length) {
          expected.add(removers.length);
          removers.push(items.add(removers.length));
        } else {
          expected.delete(removed);
          removers[removed]!();
        }
        expect([...items]).toEqual([...expected]);
      }
    }),
  );
});
