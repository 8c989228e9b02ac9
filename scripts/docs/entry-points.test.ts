import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../workspaces.ts';
import { examplesOf } from './examples.ts';

const patterns = ['README.md', 'docs/{guide,reference}/*.md', '{packages,examples}/*/README.md', 'examples/*/src/*.ts'];

// Under PM2, the channel to the supervisor keeps a process alive. example-servers.long.test.ts runs the servers that way.
test('every example and listing that handles SIGTERM ends its process', () => {
  const programs = globSync(patterns, { cwd: repositoryRoot }).flatMap((path) => {
    const text = readFileSync(join(repositoryRoot, path), 'utf8');
    return (path.endsWith('.md') ? examplesOf(text) : [{ code: text }]).map(({ code }) => ({ path, code }));
  });
  const handling = programs.filter(({ code }) => code.includes(".on('SIGTERM'"));

  expect(handling.map(({ path }) => path)).toEqual(expect.arrayContaining(['README.md', 'docs/guide/deploying.md']));
  expect(handling.filter(({ code }) => !code.includes('process.exit()')).map(({ path }) => path)).toEqual([]);
});
