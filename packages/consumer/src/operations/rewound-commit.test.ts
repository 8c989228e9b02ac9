import { platformRuntime } from '@sendonce/foundation';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeMetadata, encodeCommit, heldKeysIn } from '../partition/commit-metadata.ts';
import { newReading } from '../partition/reading.ts';
import { rewoundCommit, storedOffsetIn } from './rewound-commit.ts';

test('a rewound commit never moves forward, begins a new reading, and cuts the held keys at its target', async () => {
  await fc.assert(
    fc.property(fc.nat(20), fc.nat(40), (committed, from) => {
      const reading = newReading(0, { ordinal: 3, storedTo: 7, created: null, movedBack: null }, platformRuntime);
      const keys = [0, 5].map((after) => ({ hash: after, offset: committed + after, code: 'BUG' }));
      const heldKeys = { readTo: committed + 10, leaderEpoch: 0, commitCount: null, keys };
      const before = encodeCommit({
        ...decodeMetadata(null),
        offset: committed,
        reading,
        heldKeys,
        crashes: null,
        blockage: null,
      });

      const { offset, metadata } = rewoundCommit(committed, before, from, platformRuntime);
      expect([offset, storedOffsetIn(metadata)]).toEqual([Math.min(from, committed), 7]);
      expect(decodeMetadata(metadata).reading?.id).toMatch(/_5$/);
      const held = heldKeysIn(metadata, offset);
      expect(held?.readTo ?? offset).toBe(Math.min(from, heldKeys.readTo));
      expect(held?.keys ?? []).toMatchObject(keys.filter((key) => key.offset < from));
    }),
  );
});
