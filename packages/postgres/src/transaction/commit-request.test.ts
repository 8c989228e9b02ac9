import { expect, test } from 'vitest';
import { outcomeOfCommit, statementsToCommit } from './commit-request.ts';

const named = (sql: string) => ({ sql, explain: () => sql });
const request = {
  settling: [named('settle')],
  writing: [named('offsets'), named('events')],
  restoring: [named('restore')],
  discarding: [named('discard')],
  following: [named('next')],
};
const results = statementsToCommit(request).map(({ sql }) => [{ sql }]);

test('a request that ends before its COMMIT has succeeded blames only the statement that failed', () => {
  const blamed = [null, ...request.writing, ...request.restoring, null, null, null];
  expect(blamed.map((_, succeeded) => outcomeOfCommit(request, results.slice(0, succeeded)))).toEqual(
    blamed.map((failed) => ({ isCommitted: false, failed })),
  );
});

test('a request has committed whether or not the statements after its COMMIT succeed', () => {
  const committed = { isCommitted: true, restoring: [[{ sql: 'restore' }]], discarding: [[{ sql: 'discard' }]] };
  expect(outcomeOfCommit(request, results)).toEqual({ ...committed, following: [[{ sql: 'next' }]] });
  expect(outcomeOfCommit(request, results.slice(0, -1))).toEqual({ ...committed, following: [] });
});

test('O1: deferred triggers, our rows and restored settings precede the COMMIT, and only discarding follows the guard', () => {
  expect(statementsToCommit(request).map(({ sql }) => sql.split(' ')[0])).toEqual([
    'settle',
    'offsets',
    'events',
    'restore',
    'CLOSE',
    'discard',
    'COMMIT',
    'next',
  ]);
});
