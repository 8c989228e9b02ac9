/**
 * After `npm run build`:
 *
 *   npm run api -w scripts                      names the declarations that differ from the newest release, and fails if any was removed or
 *                                    narrowed, or if a subpath is neither listed for users nor marked as internal
 *   npm run api -w scripts -- --diff            also prints every line that differs, in internal subpaths too
 *   npm run api -w scripts -- --record RELEASE  if the check passes, records the built API in etc/releases as the newest release
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { repositoryRoot } from '../workspaces.ts';
import { entryPoints } from './extract.ts';
import { unifiedDiff } from './files.ts';
import {
  breaksOfBuild,
  changedEntryPoints,
  currentDeclarations,
  linesOf,
  recordedRelease,
  recordRelease,
  releasedDeclarations,
} from './releases.ts';
import { importedNames } from './struck-names.ts';
import { listedSubpaths, subpathProblems } from './subpaths.ts';

const { values } = parseArgs({ options: { record: { type: 'string' }, diff: { type: 'boolean' } } });
const release = recordedRelease();
const [released, built] = [releasedDeclarations(release), currentDeclarations()];
if (values.diff) console.log(unifiedDiff(released, built));
console.log(changedEntryPoints(released, built).join('\n') || `The supported API is that of release ${release}.`);
// The kafkajs replacement has kafkajs's own declarations and subpaths.
const ownEntries = entryPoints().filter(({ folder }) => folder !== 'packages/kafkajs');
const listed = listedSubpaths(readFileSync(join(repositoryRoot, 'docs/reference/installation.md'), 'utf8'));
const problems = subpathProblems(listed, Object.keys(internalSubpaths), importedNames(ownEntries));
if (problems.length > 0) {
  console.error(problems.join('\n'));
  process.exitCode = 1;
}
const breaks = linesOf(await breaksOfBuild());
if (breaks.length > 0) {
  console.error(breaks.join('\n'));
  console.error(
    `Programs written against a release must keep working: add and deprecate instead of removing or narrowing.`,
  );
  process.exitCode = 1;
} else if (values.record !== undefined && problems.length === 0) await recordRelease(values.record);
