import { expect, test } from 'vitest';
import { createWorkspace, idle } from './workspace.testkit.ts';

test('the shell’s PGSERVICE is removed, since libpq refuses an empty one, and a file’s names no service', {
  timeout: 120_000,
}, async () => {
  const { dev, write, careless } = await createWorkspace();
  write('mail/.env', 'PGSERVICE=production');
  const run = (name: string) =>
    dev(['--no-postgres', '--', ...idle], name, { ...careless, PGSERVICE: 'production' }).ready();
  const [shop, mail] = await Promise.all([run('shop'), run('mail')]);
  expect([shop.PGSERVICE, mail.PGSERVICE]).toEqual([undefined, 'remove-PGSERVICE-from-the-env-file']);
});
