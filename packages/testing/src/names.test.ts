import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { isAbandoned, newName } from './names.ts';

const now = 1_800_000_000;
const day = 24 * 60 * 60;
const own = newName(now);
const ended = own.replace(`_${process.pid}_`, `_${spawnSync(process.execPath, ['--version']).pid}_`);
const elsewhere = ended.replace(/(?<=^sendonce_test_)\w{12}/, '0'.repeat(12));

test('a name is new each time, and Postgres does not shorten it', () => {
  expect(newName(now)).not.toBe(own);
  expect(own.replace(`_${process.pid}_`, '_4294967295_').length).toBeLessThan(64);
});

test('what this machine has created is abandoned when its process has ended, whatever its age', () => {
  expect(isAbandoned(own, now + 9 * day)).toBe(false);
  expect(isAbandoned(ended, now)).toBe(true);
});

test('what another machine has created is abandoned only after a day', () => {
  expect(isAbandoned(elsewhere, now + day)).toBe(false);
  expect(isAbandoned(elsewhere, now + day + 1)).toBe(true);
});

test.each([
  ['the prefix alone', 'sendonce_test'],
  ["a developer's name with the prefix", 'sendonce_test_1a2b3c4d'],
  ['a copy with a suffix', `${ended}_copy`],
  ['a copy with a prefix', `old_${ended}`],
])('%s is never abandoned', (_, name) => {
  expect(isAbandoned(name, now + 999 * day)).toBe(false);
});
