import { expect, test } from 'vitest';
import type { GroupProgress } from '../kafka/group-progress.ts';
import { skipRefusalOf } from './skippable.ts';

const record = { position: { topic: 'orders', partition: 0, offset: '7' }, key: null };
const plain: GroupProgress = { committed: 7, unreadFrom: 7, held: null, waiting: [], crashes: null };
const keys = [{ hash: 0, offset: 7, code: 'NO_RATE' }];
const holding: GroupProgress = { ...plain, held: { readTo: 9, leaderEpoch: 0, commitCount: null, keys } };

test.for([
  ['a failure', plain, 'error', 'NO_RATE', null],
  ['a handler that has not returned', plain, 'handler', null, 'not reported as failed'],
  ['a pause', plain, 'paused', null, 'is paused'],
  ['a fetch error', plain, 'error', 'FETCH', 'no failure of this event'],
  ['a full partition', plain, 'error', 'HELD_KEYS_FULL', 'a waiting key instead'],
  ['a full partition, with its key waiting', holding, 'error', 'HELD_KEYS_FULL', null],
  ['a missing dead-letter topic', holding, 'error', 'NOT_PARKED', 'dead-letter topic too'],
] as const)('a skip at the position of %s', ([, progress, cause, code, refusal]) => {
  expect(skipRefusalOf(record, progress, { cause, code, offset: 7, sinceMs: 0 })).toEqual(
    refusal && expect.stringContaining(refusal),
  );
});
