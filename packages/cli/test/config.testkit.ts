import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { compileCache } from '@sendonce/test-services/node-processes';
import { onTestFinished } from 'vitest';

export const repository = join(import.meta.dirname, '..', '..', '..');

/** Writes a module that can import the repository's dependencies, and returns its path. */
export function writeConfig(name: string, source: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-config-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  symlinkSync(join(repository, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, name), source);
  return join(folder, name);
}

/** Returns the flag for a module that defines a topic with these event types, so that the command shows them. */
export function definitionFlag(topic: string, ...types: string[]): string {
  const source = `import { defineTopic } from '@sendonce/client';
    const any = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } };
    export const topic = defineTopic('${topic}', { events: { ${types.map((type) => `${type}: any`)} } });`;
  return `--config=${writeConfig('topic.mjs', source)}`;
}

/** Runs the command in a process of its own, where Node loads the module and not Vitest. */
export function startCommand(args: readonly string[], env: Record<string, string> = {}) {
  const main = join(import.meta.dirname, '../src/program/main.ts');
  const program = spawn(process.execPath, ['--conditions=@sendonce/source', main, ...args], {
    env: { ...compileCache, ...env },
  });
  onTestFinished(() => void program.kill('SIGKILL'));
  const ended = Promise.all([once(program, 'exit'), text(program.stdout), text(program.stderr)]);
  return { program, ended: ended.then(([[code], out, err]) => ({ code, out, err })) };
}
