/** Runs the same code in a plain `pg` transaction and in ours, and compares what it sees and what it commits. */
import { outside } from '@sendonce/client';
import type pg from 'pg';
import Cursor from 'pg-cursor';
import { expect, onTestFinished, vi } from 'vitest';
import { start } from '../../../packages/client/test/databases.testkit.ts';

type Program = (client: pg.PoolClient, other: pg.Pool) => Promise<unknown>;
type Work = (client: pg.PoolClient) => Promise<void>;

const insert = 'INSERT INTO seats VALUES ($1) RETURNING n';
const count = 'SELECT count(*)::int FROM seats';
const lock = 'LOCK seats IN ACCESS SHARE MODE';
const failure = ({ code, message }: pg.DatabaseError) => ({ failed: code ?? message });
/** Another session commits a row, which shows whether the transaction has a snapshot yet. */
const otherCommits = Symbol();

/** Continues after a failure. */
const steps =
  (...all: unknown[]): Program =>
  async (client, other) => {
    const seen = [];
    for (const step of all) {
      if (step === otherCommits) await outside(() => other.query(insert, [99]));
      else
        seen.push(
          await client
            .query(...([step].flat() as [string]))
            .then(
              (result) => [result].flat().map(({ command, rowCount, rows }) => ({ command, rowCount, rows })),
              failure,
            ),
        );
    }
    return seen;
  };

export const statements: Record<string, Program> = {
  'a write': steps([insert, [1]]),
  'values of many types': steps([
    'SELECT $1::int a, $2::text b, $3::bool c, $4::int[] d, $5::text e',
    [7, 'é', true, [1, 2], null],
  ]),
  'rows as arrays': steps({ text: insert, values: [1], rowMode: 'array' }),
  'own parsers': steps({ text: insert, values: [1], types: { getTypeParser: () => (text: string) => `<${text}>` } }),
  'a callback': (client) => new Promise((resolve) => client.query(insert, [1], (_, result) => resolve(result?.rows))),
  'a script': steps(`INSERT INTO seats VALUES (1); ${count}`),
  'no statement': steps('', '-- nothing'),
  'a violation that is thrown': (client) => client.query(insert, [0]),
  'a violation that is caught': steps([insert, [0]], [insert, [1]]),
  'a syntax error': (client) => client.query('SELEKT $1', [1]),
  'values that are no array': steps([insert, 'x'], [insert, [1]]),
  'a value that cannot be serialized': steps(['SELECT $1::jsonb', [{ total: 1n }]], [insert, [1]]),
  'a savepoint that recovers': steps('SAVEPOINT a', [insert, [0]], 'ROLLBACK TO a', [insert, [1]]),
  'a rollback to a savepoint at the end': steps('SAVEPOINT a', [insert, [1]], 'ROLLBACK TO a'),
  'a rollback to a later savepoint': steps(lock, [insert, [1]], 'SAVEPOINT a', [insert, [2]], 'ROLLBACK TO a', count),
  'a pause before a read': steps(otherCommits, count),
  'a lock before a read': steps(lock, otherCommits, count),
  'settings before a read': steps("/* a */ set local lock_timeout = '9s'", 'SHOW lock_timeout', otherCommits, count),
  'a script that locks and reads': steps(`${lock}; ${count}`, otherCommits, count),
  'a lock that fails': steps('LOCK missing', count),
  'a lock that fails in a savepoint': steps('SAVEPOINT a', 'LOCK missing', count, 'ROLLBACK TO a', otherCommits, count),
  'only a lock': steps(lock),
};

export const cursors: Record<string, Program> = {
  'a cursor': (client) => client.query(new Cursor(count)).read(5),
  'a cursor that is closed unread': async (client) => {
    await client.query(new Cursor(count)).close();
    return (await client.query(insert, [1])).rows;
  },
};

async function plainTransaction(pool: pg.Pool, work: Work): Promise<void> {
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    await work(client);
    // Where pg's COMMIT silently rolls back, ours rejects.
    const { command } = await client.query('COMMIT');
    if (command === 'ROLLBACK') throw new Error('TRANSACTION_ENDED');
  } catch (error) {
    await client.query('ROLLBACK');
    throw error;
  } finally {
    client.release();
  }
}

/** `other` is a direct pool to the same database. */
export async function expectLikePg(
  programs: Record<string, Program>,
  { ours, plain = ours, other }: { ours: pg.Pool; plain?: pg.Pool; other: pg.Pool },
): Promise<void> {
  await other.query('CREATE TABLE seats (n int PRIMARY KEY); INSERT INTO seats VALUES (0)');
  const { sendonce } = await start(ours, { relay: false });
  // BEGIN travels with the first statement only on a connection that has just responded.
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const publishing = (work: Work) =>
    sendonce.transaction((context) =>
      work(context.client as pg.PoolClient).then(() => context.publish({ topic: 'orders', value: 'v' })),
    );
  for (const [name, program] of Object.entries(programs)) {
    for (const position of ['later', 'first', 'first on an idle connection']) {
      if (position.includes('idle')) nowMs += 2_000;
      const observe = async (transaction: (work: Work) => Promise<unknown>) => {
        let seen: unknown;
        const outcome = await transaction(async (client) => {
          if (position === 'later') await client.query('SELECT 1');
          seen = await program(client, other);
        }).then(() => 'committed', failure);
        const { rows } = await other.query('DELETE FROM seats WHERE n > 0 RETURNING n');
        return { seen, outcome, rows: rows.map(({ n }) => n).sort() };
      };
      const expected = await observe((work) => plainTransaction(plain, work));
      expect.soft(await observe(publishing), `${name}, ${position}`).toEqual(expected);
    }
  }
}
