import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';

const root = join(import.meta.dirname, '../../..');
const run = promisify(execFile);

// Nest's packages load each other by name, so another version needs a project of its own.
test.each(['10.4.22', '11.2.12'])('the unit tests pass with Nest %s', { timeout: 600_000 }, async (version) => {
  const cwd = mkdtempSync(join(tmpdir(), 'sendonce-nestjs-'));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }');
  const nest = ['common', 'core', 'microservices'].map((name) => `@nestjs/${name}@${version}`);
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--legacy-peer-deps', '--prefix', cwd];
  await run('npm', ['install', ...flags, ...nest, 'reflect-metadata@0.2', 'rxjs@7', 'kafkajs@2'], { cwd });
  for (const name of ['@sendonce', '@electric-sql', 'vitest'])
    symlinkSync(join(root, 'node_modules', name), join(cwd, 'node_modules', name), 'junction');
  cpSync(join(import.meta.dirname, '../src'), join(cwd, 'src'), { recursive: true });
  const config = { ssr: { resolve: { conditions: ['@sendonce/source'] } }, test: { testTimeout: 120_000 } };
  writeFileSync(join(cwd, 'vitest.config.js'), `export default ${JSON.stringify(config)};`);

  const { stdout } = await run(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', '--no-color'], { cwd });
  expect(stdout).toMatch(/Tests +\d+ passed/);
});
