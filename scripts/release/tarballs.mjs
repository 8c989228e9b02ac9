// Packs `sendonce`, and each package on its own, into `tarballs/`. It imports only Node's modules, because it may run before `npm ci`.
import { execSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const run = (command) => execSync(command, { stdio: ['ignore', 'ignore', 'inherit'] });

console.log('Building the packages…');
if (!existsSync('node_modules/.bin/turbo')) run('npm ci --include=dev');
execSync('npm run prepare', { stdio: 'inherit' });
rmSync('tarballs', { recursive: true, force: true });
mkdirSync('tarballs');
run('npm pack --workspace packages --ignore-scripts --loglevel=error --pack-destination tarballs');

// Packed from a copy, because npm warns about the root's prepare script, which only an install from git needs.
const copy = mkdtempSync(join(tmpdir(), 'sendonce-'));
const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
for (const name of [...manifest.files, 'README.md', 'LICENSE']) cpSync(name, join(copy, name), { recursive: true });
for (const field of ['scripts', 'workspaces', 'devDependencies', 'devEngines', 'overrides', 'allowScripts'])
  delete manifest[field];
writeFileSync(join(copy, 'package.json'), JSON.stringify(manifest, null, 2));
run(`npm pack "${copy}" --loglevel=error --pack-destination tarballs`);
rmSync(copy, { recursive: true });
for (const file of readdirSync('tarballs')) console.log(resolve('tarballs', file));
