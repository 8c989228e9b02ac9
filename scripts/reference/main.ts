import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import { isTestCode } from '../boundaries/rules.ts';
import { listFiles, publishedWorkspaces, repositoryRoot } from '../workspaces.ts';
import { codeProblemsIn, listedCodes } from './codes.ts';
import { declarationsOf, uncommentedIn } from './declarations.ts';
import { catalogueMetrics, readDefaults } from './evaluated.ts';
import { literalsOf } from './literals.ts';
import { parse } from './sources.ts';
import { compareTables } from './tables.ts';

/**
 * `npm run reference -w scripts`: every option, error code, warning, event and metric of the sources has a row in docs/reference, and every row is
 * in the sources. Types, defaults, event fields and metric descriptions are generated: `--update` rewrites those cells.
 * The sets in `commented.ts` have docstrings instead.
 */
const read = (path: string): string => readFileSync(join(repositoryRoot, path), 'utf8');

const files = publishedWorkspaces().flatMap(({ folder, manifest }) => {
  const entryPoints = Object.values(manifest.exports ?? {}).map((target) =>
    posix.join(folder, typeof target === 'string' ? target : (target['@sendonce/source'] ?? '')),
  );
  return listFiles(folder, 'src/**/*.ts')
    .filter((path) => !isTestCode(posix.relative(folder, path)))
    .map((path) =>
      parse({ packageName: basename(folder), path, text: read(path), isEntryPoint: entryPoints.includes(path) }),
    );
});
const inventory = new Map([
  ...declarationsOf(files, readDefaults()),
  ...listedCodes(files),
  ...literalsOf(files),
  ...catalogueMetrics(),
]);
const pages = new Map(listFiles('docs/reference', '*.md').map((path) => [path, read(path)]));
const { problems, outdated, updated } = compareTables(inventory, pages);

const isUpdate = process.argv.includes('--update');
if (isUpdate)
  for (const [path, page] of updated) if (page !== pages.get(path)) writeFileSync(join(repositoryRoot, path), page);

const failures = [...problems, ...codeProblemsIn(files), ...uncommentedIn(files), ...(isUpdate ? [] : outdated)];
for (const failure of failures) console.error(failure);
if (failures.length === 0) {
  console.log(`the reference has all ${[...inventory.values()].reduce((sum, { size }) => sum + size, 0)} entries`);
} else {
  console.error(
    'Write rows in docs/reference; "npm run reference -w scripts -- --update" fills in the generated cells.',
  );
  process.exitCode = 1;
}
