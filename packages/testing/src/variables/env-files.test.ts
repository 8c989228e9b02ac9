import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readEnvFiles } from './env-files.ts';

function folderWith(files: Record<string, string | Buffer>): string {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-env-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  return folder;
}

test.each([
  ['package.json', '{ "workspaces": ["apps/*"] }'],
  ['pnpm-workspace.yaml', ''],
  ['.git', ''],
])('files are read up to a root that has %s, the likeliest first', (marker, content) => {
  const names = ['apps/api/.env.test', 'apps/api/.env', '.env', 'apps/api/prisma/.env', 'apps/api/.env.ci'];
  const files = Object.fromEntries(names.map((name) => [`root/${name}`, `FILE=${name}`]));
  const others = { '.env': 'FILE=above', 'root/apps/web/.env': 'FILE=sibling', 'root/apps/api/.env.d/a': '' };
  const folder = folderWith({ ...files, ...others, [`root/${marker}`]: content });
  expect(readEnvFiles(join(folder, 'root/apps/api'), 'test', {}).map(({ FILE }) => FILE)).toEqual(names);
});

test.each([
  ['package.json', '{ "workspaces": ["apps/*", "libs/**", "!apps/old"] }', []],
  ['package.json', '{ "workspaces": { "packages": ["./apps/*/", "libs/*/*"] } }', ['apps/old/.env']],
  ['pnpm-workspace.yaml', '', ['apps/old/.env']],
  ['.git', '', ['apps/old/.env']],
])('at a root that has %s %s, the packages’ files follow the root’s', (marker, content, old) => {
  const names = ['.env', '.env.ci', 'apps/api/.env', 'apps/api/prisma/.env', ...old, 'libs/a/db/.env'];
  const ignored = ['apps/old/.env', 'apps/notes/.env', 'libs/a/db/node_modules/x/.env', 'node_modules/x/.env'];
  const manifests = ['apps/api', 'apps/old', 'libs/a/db/node_modules/x', 'node_modules/x'].map(
    (each) => `${each}/package.json`,
  );
  const folder = folderWith({
    ...Object.fromEntries([...names, ...ignored].map((name) => [name, `FILE=${name}`])),
    ...Object.fromEntries([...manifests, 'libs/a/db/project.json'].map((name) => [name, '{}'])),
    [marker]: content,
  });
  const filesFrom = (path: string) => readEnvFiles(join(folder, path), 'test', {}).map(({ FILE }) => FILE);
  expect(filesFrom('.')).toEqual(names);
  expect(filesFrom('libs')).toEqual(['.env', '.env.ci', 'libs/a/db/.env']);
});

test('a template gives only its URLs', () => {
  const folder = folderWith({ '.env.example': 'DB_HOST=localhost\nSHOP_DB=postgres://localhost/shop' });
  expect(readEnvFiles(folder, 'test', {})).toEqual([{ SHOP_DB: 'postgres://localhost/shop' }]);
});

test('outside a workspace, the folders below belong to other projects', () => {
  expect(readEnvFiles(folderWith({ 'shop/package.json': '{}', 'shop/.env': 'A=1' }), 'test', {})).toEqual([]);
});

test('stray white space, quotes, references and UTF-16 hide no variable', () => {
  const text = `  \r\n  # note\r\nEMPTY= \r\nexport A = "postgres://h/a b" # note\r\nNAME=shop\nB=postgres://\${HOST}:\${PORT:-1}/$NAME\nC=\${B}\n`;
  const folder = folderWith({ '.git': '', '.env': text, 'db.env': Buffer.from(`\uFEFF${text}`, 'utf16le') });
  const expected = {
    EMPTY: '',
    A: 'postgres://h/a b',
    NAME: 'shop',
    B: 'postgres://h:1/shop',
    C: 'postgres://h:1/shop',
  };
  expect(readEnvFiles(folder, 'test', { HOST: 'h' })).toEqual([expected, expected]);
});

test.each([
  ['UTF-16 after UTF-8', [Buffer.from('A=1\r\n'), Buffer.from('B=2\r\n', 'utf16le')]],
  ['UTF-8 after UTF-16', [Buffer.from('\uFEFFA=1\r\n', 'utf16le'), Buffer.from('B=2\n')]],
])('a line of %s is refused in a file that services load by default', (_, parts) => {
  const folder = folderWith({ '.git': '', '.env.local': Buffer.concat(parts) });
  expect(() => readEnvFiles(folder, 'test', {})).toThrow(`Line 2 of ${join(folder, '.env.local')} is in an unreadable`);
});

test('shell commands, Windows-1252, an encrypted file and an editor’s swap file stop no test', () => {
  const folder = folderWith({
    '.git': '',
    '.env.local': '\0GITCRYPT\0\x01\n\x02',
    '.env': Buffer.from('set -a\nNAME=Café\nA: 1\n', 'latin1'),
    '.env.swp': 'b0VIM\0\0\nB=2\n\0',
  });
  expect(readEnvFiles(folder, 'test', {})).toEqual([{}, { NAME: 'Caf\uFFFD', A: '1' }, { B: '2' }]);
});
