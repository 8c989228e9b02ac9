/** Commit metadata as it is stored. Never change these texts: add one for each new format. */
import { expect, it } from 'vitest';
import {
  decodeMetadata,
  dueTimesIn,
  encodeCommit,
  pauseMarkIn,
  pauseRequestIn,
  storeIdOfCommit,
} from './commit-metadata.ts';
import { blockageIn } from './metadata/blockage.ts';
import { heldKeysIn } from './metadata/held-keys.ts';
import { encodeSkips, skipsIn } from './metadata/skips.ts';

it('reads a commit’s store (format 7) and its waits (format 8)', () => {
  const stored =
    'sendonce reading ffffffffffffffffffff2gosa7pa2gvzzstore0123456789abzzextzz7z1zaz5z1z0z0z1z2z13891whur9z2ez0za_3 stored 7; sendonce partitions 2; sendonce blocked 7 1767225600000 waiting 1767254400000';
  expect(storeIdOfCommit(stored)).toBe('0123456789ab');
  expect(decodeMetadata(stored)).toMatchObject({ reading: { storedTo: 7 }, initialCount: 2, topicTag: 'f'.repeat(20) });
  expect(heldKeysIn(stored, 7)).toMatchObject({ readTo: 12, keys: [{ hash: 1, offset: 7, code: 'NOT_YET' }] });
  expect(blockageIn(stored)).toEqual({ offset: 7, sinceMs: 1767225600000, cause: 'waiting', code: '1767254400000' });
});

it('reads and writes skips in formats 1 to 3', () => {
  const stored = 'sendonce skips 4:1767225600000:1767254400000 5:-9:1767254400001 6:1767225600002:1767254400002r';
  const skips = [
    { offset: 4, timestamp: 1767225600000, skippedAtMs: 1767254400000 },
    { offset: 5, timestamp: -9, skippedAtMs: 1767254400001 },
    { offset: 6, timestamp: 1767225600002, skippedAtMs: 1767254400002, isRewound: true },
  ] as const;
  expect(skipsIn(stored)).toEqual(skips);
  expect(encodeSkips(skips)).toBe(stored);
});

it('reads and writes a pause request after the skips (format 4)', () => {
  const stored = 'sendonce skips 4:1767225600000:1767254400000 9007199254740991:3:1767254400001';
  const request = { isPaused: true, isForGroup: true, atMs: 1767254400001 };
  const skips = [{ offset: 4, timestamp: 1767225600000, skippedAtMs: 1767254400000 }];
  expect([skipsIn(stored), pauseRequestIn(stored)]).toEqual([skips, request]);
  expect(encodeSkips(skips, request)).toBe(stored);
});

it('reads a commit’s pause and due times (format 9)', () => {
  const stored = 'sendonce topic ffffffffffffffffffff; sendonce zzextzz7z3z2zrgdwt8vpz1z4z5zrgdwt8vpz0z0z2za';
  const atMs = Number.parseInt('rgdwt8vp', 35);
  expect(pauseMarkIn(stored, 7)).toEqual({ atMs, isOfRetryTopic: true });
  expect(Object.fromEntries(dueTimesIn(stored, 7))).toEqual({ 7: atMs, 9: atMs + 10 });
});

it('leaves out due times rather than exceed the brokers’ usual limit', () => {
  const keys = Array.from({ length: 200 }, (_, at) => ({ hash: 2 ** 35 + at, offset: at * 1e6, code: 'NOT_YET' }));
  const heldKeys = { readTo: 2e8, leaderEpoch: 0, commitCount: null, keys };
  const dueTimes = keys.map(({ offset }) => ({ offset, untilMs: 1767225600000 + offset }));
  const bare = { offset: 0, reading: null, initialCount: null, topicTag: null, blockage: null, crashes: null };
  const stored = encodeCommit({ ...bare, heldKeys, dueTimes });
  expect(stored.length).toBeLessThanOrEqual(4_096);
  expect(heldKeysIn(stored, 0)!.keys).toHaveLength(200);
  expect(dueTimesIn(stored, 0).get(1e6)).toBe(1767226600000);
});
