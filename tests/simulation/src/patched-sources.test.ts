import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { brokenProducers } from './broken-producers.ts';
import { brokenTransports } from './broken-transports.ts';
import { brokenConsumers } from './consuming/broken-consumers.ts';
import { pinnedSeeds } from './consuming/pinned-seeds.ts';
import { type Patch, patchSource } from './patched-sources.ts';
import { brokenPaths } from './path/broken-paths.ts';
import { brokenHoldings } from './path/holding/broken-holdings.ts';
import { brokenPayouts } from './path/payouts/broken-payouts.ts';
import { brokenTransactions } from './transactions/broken-transactions.ts';

const repositoryRoot = join(import.meta.dirname, '../../..');

function sourceOf({ file }: Patch): string {
  const path = ['packages', 'tests'].map((folder) => join(repositoryRoot, folder, file)).find(existsSync);
  if (path === undefined) throw new Error(`${file} is not there`);
  return readFileSync(path, 'utf8');
}

// Whether the simulation notices each of them is seen by `npm run test:weekly`; whoever changes a line they patch learns of it here.
test.each([
  ...brokenProducers,
  ...brokenTransports,
  ...brokenTransactions,
  ...brokenConsumers,
  ...brokenPaths,
  ...brokenHoldings,
  ...brokenPayouts,
  ...pinnedSeeds,
])('the patches fit: $name', ({ name, patches, ...more }) => {
  const patched = new Map<string, string>();
  for (const patch of [...('given' in more ? more.given : []), ...patches])
    patched.set(patch.file, patchSource(name, patched.get(patch.file) ?? sourceOf(patch), patch));
  expect(patched.size).toBeGreaterThan(0);
});

test('a patch that no longer fits its file is an error', () => {
  const stale: Patch = { file: 'producer-core/src/record/record.ts', find: 'text that is not there', replace: '' };
  expect(() => patchSource('stale', sourceOf(stale), stale)).toThrow(
    '"stale" no longer fits producer-core/src/record/record.ts: 0 places read "text that is not there"',
  );
});
