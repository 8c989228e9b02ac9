/** The throwaway server on other machines, which scripts around the installed programs imitate. */
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PGlite } from '@electric-sql/pglite';
import { pg_trgm } from '@electric-sql/pglite/contrib/pg_trgm';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed } from '../src/index.ts';
import { findPrograms } from '../src/local-postgres/programs.ts';
import { startServer } from '../src/server.ts';

const installed = findPrograms();

/** Each script finds the real program in `$real`. The bed's folders go into `temporary`. */
function machineWith(scripts: { readonly initdb?: string; readonly postgres?: string }) {
  const programs = mkdtempSync(join(tmpdir(), 'sendonce-machine-'));
  const temporary = join(programs, 'tmp');
  mkdirSync(temporary);
  for (const folder of [programs, temporary]) chmodSync(folder, 0o777);
  for (const name of ['initdb', 'postgres'] as const) {
    const script = `#!/bin/sh\nreal='${installed}/${name}'\n${scripts[name] ?? 'exec "$real" "$@"'}\n`;
    writeFileSync(join(programs, name), script, { mode: 0o755 });
  }
  vi.stubEnv('TMPDIR', temporary);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(programs, { recursive: true });
  });
  return { programs, temporary };
}

function databaseOn(programs: string) {
  const bed = createTestBed({ postgres: { programs } });
  onTestFinished(bed.close);
  return bed.database();
}

const configuring = (line: string): string => `"$real" "$@" && echo "${line}" >> data/postgresql.conf`;
const refusing = (pattern: string): string => `case "$*" in ${pattern}) exit 1;; esac; exec "$real" "$@"`;

test.each(['logging_collector = on', "log_destination = 'syslog'", 'log_min_messages = panic'])(
  'a server whose package sets %s starts',
  async (line) => {
    const pool = await databaseOn(machineWith({ initdb: configuring(line) }).programs);
    expect((await pool.query('SELECT 1 n')).rows).toEqual([{ n: 1 }]);
  },
);

test('a server that fails gives its reason, although its package logs to a file', async () => {
  const postgres = 'echo nonsense > data/pg_hba.conf; exec "$real" "$@"';
  const { programs, temporary } = machineWith({ initdb: configuring('logging_collector = on'), postgres });
  await expect(databaseOn(programs)).rejects.toThrow(/did not start.*could not load.*pg_hba.conf/s);
  expect(readdirSync(temporary)).toEqual([]);
});

test('a program that cannot be run is named', async () => {
  const { programs } = machineWith({ initdb: 'true' });
  chmodSync(join(programs, 'postgres'), 0o644);
  await expect(databaseOn(programs)).rejects.toThrow(/did not start.*postgres EACCES/s);
});

test.each(['initdb', 'postgres'])('if %s hangs, the start fails, and leaves no process or folder', async (name) => {
  const { programs, temporary } = machineWith({ initdb: 'true', [name]: 'echo $$ > "$0.pid"; exec sleep 600' });
  await expect(startServer(programs, 3_000)).rejects.toMatchObject({
    code: 'CONFIG',
    message: expect.stringContaining('was not ready after 3 seconds'),
  });
  expect(() => process.kill(Number(readFileSync(join(programs, `${name}.pid`), 'utf8')), 0)).toThrow('ESRCH');
  expect(readdirSync(temporary)).toEqual([]);
});

describe('text search finds words beside other characters than ASCII', () => {
  const searches = `SELECT to_tsvector('english', 'The customer’s “refund” is late') @@ plainto_tsquery('english', 'refund') quoted,
    to_tsvector('english', 'Épicerie fine') @@ plainto_tsquery('english', 'épicerie') accented, 'Иванов' % 'Иванова' cyrillic`;
  const found = [{ quoted: true, accented: true, cyrillic: true }];

  test.each([
    ['with ICU', {}],
    ['without ICU', { initdb: refusing('*icu*') }],
  ])('on a server %s', async (_, scripts) => {
    const pool = await databaseOn(machineWith(scripts).programs);
    await pool.query('CREATE EXTENSION pg_trgm');
    expect((await pool.query(searches)).rows).toEqual(found);
  });

  test('in PGlite', async () => {
    class WithTrigrams extends PGlite {
      constructor() {
        super({ extensions: { pg_trgm } });
      }
    }
    const bed = createTestBed({ postgres: WithTrigrams });
    onTestFinished(bed.close);
    const db = await bed.database();
    await db.exec('CREATE EXTENSION pg_trgm');
    expect((await db.query(searches)).rows).toEqual(found);
  });
});

test('a machine without a UTF-8 locale still gets a server', async () => {
  const pool = await databaseOn(machineWith({ initdb: refusing('*lc-ctype*') }).programs);
  const { rows } = await pool.query('SELECT datctype FROM pg_database WHERE datname = current_database()');
  expect(rows).toEqual([{ datctype: 'C' }]);
});

test('row security applies only after SET LOCAL ROLE, and a reset keeps the role', async () => {
  const bed = createTestBed();
  onTestFinished(bed.close);
  const pool = await bed.database();
  await pool.query('CREATE TABLE t AS SELECT 1 n; ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY');
  await bed.reset();
  await pool.query('CREATE ROLE app; GRANT SELECT ON t TO app');
  await bed.reset();
  const results = [await pool.query('TABLE t; SET LOCAL ROLE app; TABLE t')].flat();
  expect(results.map(({ rowCount }) => rowCount)).toEqual([1, null, 0]);
});
