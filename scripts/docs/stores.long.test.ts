import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { startMariadb } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { expect, it } from 'vitest';
import { extractExamples } from './extracted.ts';
import { run } from './run-example.testkit.ts';

const schema = listings.mysqlSchema();
const extracted = extractExamples('docs-stores');
const [store, suite] = [listings.mysqlStore(), listings.mysqlConformance()].map((code) =>
  extracted.find(({ example }) => example.code.includes(code)),
);

/** Runs the page's conformance test on this source of the store, and returns its report. */
async function reportOf(source: string): Promise<string> {
  await using mariadb = await startMariadb(schema);
  writeFileSync(join(dirname(store!.file), 'mysql-store.ts'), source);
  const env = { MYSQL_URL: mariadb.url, NODE_OPTIONS: '--test-reporter=tap' };
  const { stdout, stderr } = await run(suite!.file, env).catch((failed) => failed);
  return stdout + stderr;
}

it('the manual’s store passes the conformance suite', async () => {
  expect(await reportOf(readFileSync(store!.file, 'utf8'))).toMatch(
    /^ok .*own transaction.*^# fail 0\n# cancelled 0/ms,
  );
});

it('D3: the suite fails that store if a handler’s BEGIN can commit the key', async () => {
  const plain = readFileSync(store!.file, 'utf8')
    .replace('XA START ?', 'BEGIN')
    .replaceAll('XA END ?', 'DO 0')
    .replace('XA ROLLBACK ?', 'ROLLBACK')
    .replace('XA COMMIT ? ONE PHASE', 'COMMIT');
  expect((await reportOf(plain)).match(/^not ok.*/gm)).toEqual([
    expect.stringContaining('own transaction'),
    expect.stringContaining('without a BEGIN'),
  ]);
});
