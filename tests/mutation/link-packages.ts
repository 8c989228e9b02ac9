/**
 * Runs in Stryker's sandbox. Its node_modules leads to the original packages, so a test would miss the mutants of any package but its own.
 * These links are nearer to the importing files, and lead to the sandbox's copies.
 */

import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';

const packages = readdirSync('packages');
for (const importers of ['packages', 'tests']) {
  const scope = join(importers, 'node_modules', '@sendonce');
  mkdirSync(scope, { recursive: true });
  for (const name of packages) symlinkSync(resolve('packages', name), join(scope, name), 'junction');
}
