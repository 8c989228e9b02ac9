import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findPrograms, installCommand, packageFolders } from './programs.ts';

function machineWith(folders: Record<string, readonly string[]>): string {
  const root = mkdtempSync(join(tmpdir(), 'sendonce-programs-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [folder, names] of Object.entries(folders)) {
    mkdirSync(join(root, folder), { recursive: true });
    for (const name of names) for (const ending of ['', '.exe']) writeFileSync(join(root, folder, name + ending), '');
  }
  return root;
}

const server = ['initdb', 'postgres'];

test.each([
  'usr/lib/postgresql/15/bin',
  'usr/pgsql-17/bin',
  'usr/lib/postgresql16/bin',
  'usr/libexec/postgresql17',
  'opt/homebrew/opt/postgresql@18/bin',
  'Applications/Postgres.app/Contents/Versions/18/bin',
  'Program Files/PostgreSQL/17/bin',
])('a server in /%s is found', (folder) => {
  const root = machineWith({ [folder]: server });
  expect(findPrograms(packageFolders(root))).toBe(join(root, folder));
});

test('the newest version that has a server is chosen', () => {
  const root = machineWith({
    'usr/pgsql-9/bin': server,
    'usr/pgsql-16/bin': server,
    'usr/pgsql-18/bin': ['initdb', 'psql'],
  });
  expect(findPrograms(packageFolders(root))).toBe(join(root, 'usr/pgsql-16/bin'));
  expect(findPrograms(packageFolders(machineWith({})))).toBeNull();
});

test.each([
  ['linux', 'VERSION_ID=42\nID=fedora', 'sudo dnf install postgresql-server postgresql-contrib'],
  ['linux', 'ID="rocky"\nID_LIKE="rhel centos fedora"', 'sudo dnf install postgresql-server postgresql-contrib'],
  ['linux', 'ID_LIKE="fedora"\nID="amzn"', 'sudo dnf install postgresql15-server postgresql15-contrib'],
  ['linux', 'ID=linuxmint\nID_LIKE="ubuntu debian"', 'sudo apt install postgresql'],
  ['linux', 'ID="opensuse-leap"\nID_LIKE="suse opensuse"', 'sudo zypper install postgresql-server postgresql-contrib'],
  ['linux', 'ID=alpine', 'apk add postgresql postgresql-contrib'],
  ['darwin', '', 'brew install postgresql@18'],
  ['linux', 'ID=nixos', null],
  ['linux', '', null],
])('the install command on %s with %j is %s', (platform, osRelease, command) => {
  expect(installCommand(platform, osRelease)).toBe(command);
});
