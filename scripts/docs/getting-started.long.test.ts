import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listings } from '@sendonce/test-services/manual';
import { compileCache } from '@sendonce/test-services/node-processes';
import { expect, it, onTestFinished, vi } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { examplesOf, nameOf, withWorkspaceImports } from './examples.ts';
import { flags, result, slowMs } from './run-example.testkit.ts';

const page = listings.gettingStartedPage();

it('a reader kills billing and finds each invoice once, sends an event that fails, fixes the handler and sees it handled', async () => {
  const top = mkdtempSync(join(tmpdir(), 'sendonce-started-'));
  const cwd = join(top, 'project');
  mkdirSync(cwd);
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(repositoryRoot, 'node_modules'), join(cwd, 'node_modules'));
  for (const { code } of examplesOf(page).filter((each) => nameOf(each.code) !== undefined))
    writeFileSync(join(cwd, nameOf(code)!), withWorkspaceImports(code));
  const stops: (() => Promise<unknown>)[] = [];
  onTestFinished(async () => {
    await Promise.all(stops.map((stop) => stop()));
    rmSync(top, { recursive: true, force: true });
  });

  /** Runs the page's command that contains `part`. The reader has no `pg`, and so no Postgres. */
  function type(part: string) {
    const node = `"$NODE" ${flags.join(' ')}`;
    const line = page
      .match(/^npx sendonce .*/gm)!
      .find((each) => each.includes(part))!
      .replace(' dev ', ' dev --no-postgres ')
      .replace(' node ', ` ${node} `)
      .replace('npx sendonce', `exec ${node} "$MAIN"`);
    const MAIN = join(repositoryRoot, 'packages/cli/src/program/main.ts');
    const env = {
      ...compileCache,
      PATH: process.env.PATH,
      XDG_STATE_HOME: join(top, 'state'),
      NODE: process.execPath,
      MAIN,
    };
    const child = spawn('sh', ['-c', line], { cwd, env, detached: true });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
    const ended = once(child, 'close').then(() => output);
    stops.push(() => (child.kill('SIGTERM') ? ended : Promise.resolve()));
    const prints = (text: string) =>
      vi.waitFor(() => expect(output).toContain(text), { timeout: slowMs, interval: 10 });
    return { child, ended, prints };
  }

  await type('shop.ts').prints('shop is running');
  const first = type('billing.ts');
  await first.prints('order-5 ');
  process.kill(-first.child.pid!, 'SIGKILL');
  await first.ended;
  const billing = type('billing.ts');
  await billing.prints(result);

  await type(' send ').ended;
  await billing.prints('invalid input syntax for type integer');
  expect(await type(' tail ').ended).toMatch(
    /order-30 +billing: unknown\n.*order-31 +billing: waiting\n.*invalid input syntax/,
  );

  const [, mistake, fix] = /replace `(.+?)` with `(.+?)`, and save/.exec(page)!;
  const file = join(cwd, 'billing.ts');
  writeFileSync(file, readFileSync(file, 'utf8').replace(mistake!, fix!));
  await billing.prints('order-31 { invoices: 31, orders: 31 }');
  billing.child.kill('SIGINT');
  expect(await billing.ended).not.toContain('order-1 ');
}, 300_000);
