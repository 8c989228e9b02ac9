/** Uses the test bed from the tarball, in a project that has installed it with `pg` and `knex`. */
import { execFile } from 'node:child_process';
import { chmodSync, copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

export function itUsesTestBed(project: string, node: string, env: NodeJS.ProcessEnv): void {
  function run(example: string, name: string, args: string[], account = {}) {
    copyFileSync(join(import.meta.dirname, example), join(project, name));
    chmodSync(project, 0o755);
    return promisify(execFile)(node, [...args, name], { cwd: project, env, ...account });
  }
  const nobody = { uid: 65534, gid: 65534 };
  const accounts = [['this user', {}] as const, ...(process.getuid?.() === 0 ? [['nobody', nobody] as const] : [])];

  it.each(accounts)('runs a test bed from an ES module under node:test, as %s', async (_, account) => {
    const { stdout } = await run('test-bed-example.mjs', 'bed.mjs', ['--test-reporter=tap'], account);
    expect(stdout).toContain('# pass 3\n# fail 0');
  });

  it('runs a test bed from CommonJS under Jest, with no flag', async () => {
    const jest = fileURLToPath(import.meta.resolve('jest/bin/jest'));
    const config = { transform: {}, testMatch: ['**/bed.cjs'], cacheDirectory: join(project, '.jest') };
    const args = [jest, '--no-watchman', '--detectOpenHandles', '--config', JSON.stringify(config)];
    const { stderr } = await run('test-bed-example.cjs', 'bed.cjs', args);
    expect(stderr).toContain('3 passed, 3 total');
    expect(stderr).not.toContain('open handle');
  });

  const dist = join(project, 'node_modules/sendonce/dist');
  const loadedBy = (entries: readonly string[]): string => {
    const files = new Set(entries.map((entry) => join(dist, entry)));
    for (const file of files)
      for (const [path] of readFileSync(file, 'utf8').matchAll(
        /(?<=(?:from |import |require\(|import\()["'])\.[^"']+\.c?js/g,
      ))
        files.add(join(dirname(file), path));
    return Array.from(files, (file) => readFileSync(file, 'utf8')).join('');
  };

  it.each(['js', 'cjs'])('loads the test bed through no other .%s entry point', (extension) => {
    const isEntry = (file: string) => file.endsWith(`.${extension}`) && !/^(chunks\/|packages\/|testing\.)/.test(file);
    const production = loadedBy(readdirSync(dist, { recursive: true, encoding: 'utf8' }).filter(isEntry));
    const testing = loadedBy([`testing.${extension}`]);
    expect([production, testing].map((code) => code.includes('function createClient('))).toEqual([true, true]);
    expect([production, testing].map((code) => code.includes('packages/testing/'))).toEqual([false, true]);
  });

  it('loads none of the test bed in the command, apart from the code that they share', () => {
    const shared = loadedBy(['packages/cli/dist/program/main.js', 'packages/cli/dist/keeper/main.js']).match(
      /(?<=packages\/testing\/dist\/)[\w-]+/g,
    );
    expect(new Set(shared)).toEqual(new Set(['local-postgres', 'variables', 'workspace']));
  });
}
