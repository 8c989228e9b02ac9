// Packs `sendonce`, and each package on its own, into `tarballs/`. Plain JavaScript, because it runs before the pinned Node is installed.
import { execSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';

const run = (command) => execSync(command, { stdio: ['ignore', 'ignore', 'inherit'] });

console.log('Building the packages…');
if (!existsSync('node_modules/.bin/turbo')) run('npm ci --include=dev');
execSync('npm run prepare', { stdio: 'inherit' });
rmSync('tarballs', { recursive: true, force: true });
mkdirSync('tarballs');
run(
  'npm pack --workspace packages --include-workspace-root --ignore-scripts --loglevel=error --pack-destination tarballs',
);
for (const file of readdirSync('tarballs')) console.log(resolve('tarballs', file));
