import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { extractExamples } from './extracted.ts';
import { flags, gettingStarted, result, run } from './run-example.testkit.ts';

const service = extractExamples('docs-started').find(({ markdown }) => markdown === gettingStarted);

it('the first service invoices each order once on the broker and PGlite, although it is killed or its database is replaced', async () => {
  const command = join(repositoryRoot, 'packages/cli/src/program/main.ts');
  const broker = spawn(process.execPath, [...flags, command, 'broker', '--port', '0']);
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-started-'));
  onTestFinished(() => {
    broker.kill();
    rmSync(folder, { recursive: true, force: true });
  });
  const [line] = await once(createInterface(broker.stdout), 'line');
  const env = { KAFKA_BROKERS: line.split(' ').at(-1) };

  const first = run(service!.file, env, folder);
  let printed = 0;
  createInterface(first.child.stdout!).on('line', () => ++printed === 5 && first.child.kill('SIGKILL'));
  await expect(first).rejects.toMatchObject({ signal: 'SIGKILL' });
  const { stdout } = await run(service!.file, env, folder);
  expect(stdout).toContain(result);
  expect(stdout.match(/invoicing/g)!.length).toBeLessThan(30);

  // The broker still has the events of the first database, and the service publishes them again.
  rmSync(join(folder, 'data'), { recursive: true });
  expect((await run(service!.file, env, folder)).stdout).toContain(result);
}, 300_000);
