import { platformRuntime } from '@sendonce/foundation';
import { expect, test } from 'vitest';
import {
  adoptedCommit,
  type Commit,
  decodeMetadata,
  encodeCommit,
  storeIdOfCommit,
} from '../partition/commit-metadata.ts';
import { isOfReading, newReading, readerOf } from '../partition/reading.ts';
import { rewoundCommit } from './rewound-commit.ts';

const [former, next] = ['0123456789ab', 'ba9876543210'];
const topicTag = 'f'.repeat(20);
const state = {
  ordinal: 3,
  storedTo: 7,
  created: { offset: 0, atMs: 1, namespace: 'abc' },
  movedBack: { from: 2, to: 9, storedBy: 3, atMs: 1 },
};
const parts = {
  offset: 7,
  topicTag,
  initialCount: 2,
  heldKeys: { readTo: 12, leaderEpoch: 0, commitCount: null, keys: [{ hash: 1, offset: 7, code: 'BUG' }] },
  crashes: { starts: 2, byOffset: new Map([[7, 1]]) },
  blockage: { cause: 'failing', code: 'BUG', offset: 7, sinceMs: 5 },
} satisfies Omit<Commit, 'reading'>;

test.each([former, null])('an adopted commit of store %s loses only `created`, and matches its row', (storeId) => {
  const reading = newReading(0, state, platformRuntime, topicTag, storeId);
  const before = encodeCommit({ ...parts, reading });
  expect(storeIdOfCommit(before)).toBe(storeId);

  const adopted = adoptedCommit(before, next);
  expect(storeIdOfCommit(adopted)).toBe(next);
  expect(adopted.replace(`zzstore${next}`, '')).toBe(
    before.replace(`zzstore${former}`, '').replace(' created 0 1 abc', ''),
  );
  const row = { topic: 'orders', partition: 0, topicId: null, nextOffset: 7n, reader: readerOf(reading, 'billing', 4) };
  expect(isOfReading(row, decodeMetadata(adopted).reading!, 'billing')).toBe(true);
  expect(storeIdOfCommit(rewoundCommit(7, adopted, 3, platformRuntime).metadata)).toBe(next);
});

test.each(['', 'of another client', `sendonce topic ${topicTag}`])('the commit "%s" names no store', (metadata) => {
  expect([storeIdOfCommit(metadata), adoptedCommit(metadata, next)]).toEqual([null, metadata]);
});
