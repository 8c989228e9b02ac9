/** Tests of the stores' conformance suite itself: it passes a correct store that is unlike ours, and names each bug that is planted in it. */
import { describe, expect, it } from 'vitest';
import { type ConformanceEnvironment, conformanceCases } from '../src/testing/index.ts';
import { type Quirks, sqliteEnvironment } from './environments/sqlite.ts';

/** Runs the applicable cases whose names match, one after another, and returns the name and message of each failure. */
async function failuresOf(environment: ConformanceEnvironment, only: RegExp | string = ''): Promise<string[]> {
  const failures: string[] = [];
  for (const { name, applies, run } of conformanceCases)
    if (applies(environment) && name.match(only))
      await run(environment).catch(({ message }) => failures.push(`${name}: ${message}`));
  return failures;
}

describe('the suite passes an SQLite store', () => {
  it('that has no bug', async () => {
    expect(await failuresOf(sqliteEnvironment())).toEqual([]);
  });

  it('that rounds waitMs up to whole seconds, and whose environment has no failAtCommit', async () => {
    const environment = sqliteEnvironment({ waitMs: (ms) => Math.ceil(ms / 1000) * 1000 });
    delete environment.handlerStatements!.failAtCommit;
    expect(await failuresOf(environment)).toEqual([]);
  });
});

describe('the suite fails an SQLite store', () => {
  it.each<[string, string, Quirks]>([
    ['folds the case of keys', 'keys that differ', { key: (key) => key.toLowerCase() }],
    ['cuts keys at 64 bytes', 'keys that differ', { key: (key) => key.slice(0, 64) }],
    ['cuts keys at 199 bytes', 'keys that differ', { key: (key) => key.slice(0, 199) }],
    ['trims the start of keys', 'keys that differ', { key: (key) => key.trimStart() }],
    ['trims the end of keys', 'keys that differ', { key: (key) => key.trimEnd() }],
    ['ends keys at a NUL', 'keys keep every byte', { key: (key) => key.split('\0')[0]! }],
    ['ignores the namespace', 'another namespace', { namespace: () => '' }],
    ['swallows an error of its commit', 'whose commit fails', { swallowsCommitError: true }],
    ['lets a handler COMMIT', 'without a BEGIN', { unguarded: 'COMMIT' }],
    ['lets a handler ROLLBACK', 'without a BEGIN', { unguarded: 'ROLLBACK' }],
    ['commits after a failure', 'a handler that failed', { sql: [/^ROLLBACK$/, 'COMMIT'] }],
    ['keeps the key of a failed event', 'one poison message', { sql: ['DELETE FROM', 'SELECT 1 FROM'] }],
    ['does not roll back to a savepoint', 'marks messages as done', { sql: ['ROLLBACK TO', 'RELEASE'] }],
    ['drops results', 'with what result', { sql: ['result = ?', 'result = ? + NULL'] }],
    ['expires keys early', 'for its retention', { sql: ['at_ms <', '0 <'] }],
    ['never advances an offset', 'moved it last', { sql: ['REPLACE', 'INSERT OR IGNORE'] }],
    ['never waits for a claimed key', 'a concurrent duplicate waits', { waitMs: () => 0 }],
  ])('that %s, in the case "%s"', async (_, name, quirks) => {
    expect(await failuresOf(sqliteEnvironment(quirks), name)).toEqual([expect.stringContaining(name)]);
  });

  it.each<[string, RegExp, Quirks]>([
    ['ignores waitMs', /bounds the wait: the store still waits/, { waitMs: () => Number.POSITIVE_INFINITY }],
    ['ends a wait with its own error', /bounds the wait: the outcome is failed/, { waitError: Error }],
  ])(
    'that %s, and still passes the next case',
    async (_, failure, quirks) => {
      const failures = await failuresOf(sqliteEnvironment(quirks), /bounds the wait|same moment/);
      expect(failures).toEqual([expect.stringMatching(failure)]);
    },
    60_000,
  );

  it('that cannot claim a key, instead of waiting for its handler', async () => {
    const environment = sqliteEnvironment({ sql: ['INTO keys', 'INTO missing'] });
    expect(await failuresOf(environment, 'bounds the wait')).toEqual([expect.stringContaining('no such table')]);
  });
});
