import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createWorkspace, idle, node, startStandIn } from './workspace.testkit.ts';

const query = (sql: string): string[] => [
  ...node,
  '--eval',
  `new (require('pg').Pool)({ allowExitOnIdle: true }).query(${JSON.stringify(sql)}).then(({ rows }) => console.log(rows))`,
];

test('--reset deletes topics and rows together, but not while another dev runs', async () => {
  const { dev, service, sendonce, root } = await createWorkspace();
  const files = readdirSync(root);
  const shop = service('shop', 'first');
  const before = await shop.ready();
  await dev(['--', ...query('CREATE TABLE kept AS SELECT 1 AS one')]).result();
  expect(await dev(['--reset', '--', 'true'], 'mail').result()).toMatchObject({
    code: 2,
    all: 'Error: Stop every other "sendonce dev" of this workspace before --reset.\n',
  });
  await shop.stop();
  expect((await dev(['--', ...query('TABLE kept')]).result()).out).toBe('[ { one: 1 } ]\n');

  const after = await dev(['--reset', '--', ...idle]).ready();
  expect((await dev(['--', ...query('TABLE kept')]).result()).all).toContain('relation "kept" does not exist');
  expect(await sendonce(['tail', 'orders'])).toMatchObject({ code: 3, all: expect.stringContaining('not exist') });
  // The prefix of the keys in Redis comes from this ID.
  expect(JSON.parse(after.SENDONCE_DEV!).clusterId).not.toBe(JSON.parse(before.SENDONCE_DEV!).clusterId);
  expect([readdirSync(root), readdirSync(join(root, 'shop'))]).toEqual([files, ['.env', 'package.json']]);
});

test.for(['kafka.journal', 'settings.json'])(
  'a damaged %s is named and left alone, and --reset starts again',
  async (name) => {
    const { dev, folder } = await createWorkspace();
    await dev(['--no-postgres', '--', 'true']).result();
    const file = join(folder, 'data', name);
    const damaged = readFileSync(file).fill(0, 0, 40);
    writeFileSync(file, damaged);
    const { code, all } = await dev(['--no-postgres', '--', 'true']).result();
    expect([code, all]).toEqual([1, expect.stringMatching(/^Error: .*--reset.*\n$/)]);
    expect(all).toContain(file);
    expect(readFileSync(file)).toEqual(damaged);
    expect((await dev(['--no-postgres', '--reset', '--', 'true']).result()).code).toBe(0);
  },
);

test('servers whose ports are taken get new ones, keep their data, and leave the ports’ owners alone', async () => {
  const { service } = await createWorkspace();
  const shop = service('shop', 'first');
  const { KAFKA_BROKERS, PGPORT } = await shop.ready();
  await shop.prints('handled placed one');
  const ports = [KAFKA_BROKERS!.split(':')[1], PGPORT, /127.0.0.1:(\d+)/.exec(shop.all)![1]];
  await shop.stop();
  const owners = await Promise.all(ports.map((port) => startStandIn(Number(port))));
  await service('mail').prints('handled placed one');
  expect(owners.map(({ contacts }) => contacts)).toEqual([0, 0, 0]);
});

test('without Postgres’s programs, dev says so, makes the URLs lead nowhere and goes on', async () => {
  const { dev, write, careless, folder } = await createWorkspace();
  write(
    'shop/hide.cjs',
    `const fs = require('node:fs');
    const { existsSync } = fs;
    fs.existsSync = (path) => !String(path).endsWith('initdb') && existsSync(path);
    require('node:module').syncBuiltinESMExports();`,
  );
  const terminal = dev(['--', ...idle], 'shop', { ...careless, NODE_OPTIONS: '--require ./hide.cjs' });
  const nowhere = 'postgres://nobody@%2Fthere-is-no-throwaway-postgres:0/nowhere';
  expect(await terminal.ready()).toMatchObject({ DATABASE_URL: nowhere, SHOP_DB: nowhere });
  expect(terminal.all).toMatch(/^Postgres {2}none, since its programs were not found\. .*--postgres URL\.$/m);
  expect(existsSync(join(folder, 'data/postgres'))).toBe(false);

  // A service that joins later still gets one.
  expect((await dev(['--', ...query('SELECT 1 AS one')], 'mail').result()).out).toBe('[ { one: 1 } ]\n');
});
