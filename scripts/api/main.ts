/**
 * After `npm run build`, in a clone with its history:
 *
 *   npm run api -w scripts            names the declarations that differ from the last release. Fails if any was removed or narrowed, if
 *                                     that release's programs no longer compile, or if a subpath is neither listed nor marked as internal.
 *   npm run api -w scripts -- --diff  also prints every line that differs, in internal declarations too.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { lastRelease, MissingReleaseError } from '@sendonce/test-services/releases';
import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { repositoryRoot } from '../workspaces.ts';
import { changedPackages, declarationsIn } from './changes.ts';
import { entryPoints } from './entry-points.ts';
import { unifiedDiff } from './files.ts';
import { offerOfRelease } from './offer.ts';
import { errorsInProgramsOf } from './released-programs.ts';
import { breaksOfBuild, linesOf } from './releases.ts';
import { importedNames } from './struck-names.ts';
import { listedSubpaths, subpathProblems } from './subpaths.ts';

const { values } = parseArgs({ options: { diff: { type: 'boolean' } } });

function report(problems: readonly string[], ...advice: string[]): void {
  if (problems.length === 0) return;
  console.error([...problems, ...advice].join('\n'));
  process.exitCode = 1;
}

function printChanges(): void {
  const [released, built] = [declarationsIn(offerOfRelease(lastRelease).root), declarationsIn(repositoryRoot)];
  if (values.diff) console.log(unifiedDiff(released, built));
  console.log(changedPackages(released, built).join('\n') || `The supported API is that of release ${lastRelease}.`);
}

function checkSubpaths(): void {
  // The kafkajs replacement has kafkajs's own declarations and subpaths.
  const ownEntries = entryPoints().filter(({ folder }) => folder !== 'packages/kafkajs');
  const listed = listedSubpaths(readFileSync(join(repositoryRoot, 'docs/reference/installation.md'), 'utf8'));
  report(subpathProblems(listed, Object.keys(internalSubpaths), importedNames(ownEntries)));
}

try {
  printChanges();
  checkSubpaths();
  const promise =
    'Programs written against a release must keep working: add and deprecate instead of removing or narrowing.';
  report(linesOf(breaksOfBuild()), promise);
  report(
    errorsInProgramsOf(lastRelease),
    `These files of release ${lastRelease} do not compile with this build.`,
    promise,
  );
} catch (error) {
  if (!(error instanceof MissingReleaseError)) throw error;
  report([error.message]);
}
