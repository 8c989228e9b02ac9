import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { nestPackages, newProject, rightReport, root, useService } from './layouts.testkit.ts';

const olderVersions = ['10.4.22', '11.2.12'];
const reportOf = useService();
const run = promisify(execFile);

async function installNest(version: string, cwd: string): Promise<void> {
  const nest = nestPackages.map((name) => `${name}@${version}`);
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--legacy-peer-deps', '--prefix', cwd];
  await run('npm', ['install', ...flags, ...nest, 'reflect-metadata@0.2', 'rxjs@7', 'kafkajs@2'], { cwd });
}

// Nest's packages load each other by name, so another version needs a project of its own.
test.each(olderVersions)('the tests beside the source pass with Nest %s', { timeout: 600_000 }, async (version) => {
  const cwd = mkdtempSync(join(tmpdir(), 'sendonce-nestjs-'));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  await installNest(version, cwd);
  for (const name of ['@sendonce', '@electric-sql', 'pg', 'vitest'])
    symlinkSync(join(root, 'node_modules', name), join(cwd, 'node_modules', name), 'junction');
  cpSync(join(import.meta.dirname, '../src'), join(cwd, 'src'), { recursive: true });
  const config = {
    ssr: { resolve: { conditions: ['@sendonce/source'] } },
    test: { testTimeout: 120_000, hookTimeout: 120_000 },
  };
  writeFileSync(join(cwd, 'vitest.config.js'), `export default ${JSON.stringify(config)};`);

  const { stdout } = await run(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', '--no-color'], { cwd });
  expect(stdout).toMatch(/Tests +\d+ passed/);
});

test.each(olderVersions)(
  'a service on Nest %s gets the same results while sendonce imports the workspace’s Nest',
  { timeout: 600_000 },
  async (version) => {
    const project = newProject();
    await installNest(version, project);

    for (const main of ['main.cjs', 'main.mjs'])
      for (const variables of [{}, { WRAP: 'later' }])
        expect(await reportOf(join(project, main), variables)).toEqual(rightReport);
  },
);
