/**
 * After `npm run build`:
 *
 *   npm run api                      prints how the API differs from the newest release, and fails if any was removed or narrowed,
 *                                    or if a subpath is neither listed for users nor marked as internal
 *   npm run api -- --record RELEASE  if the check passes, replaces etc/releases with the built API
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { repositoryRoot } from '../workspaces.ts';
import { entryPoints } from './extract.ts';
import { breaksSince, differenceFrom, linesOf, recordedRelease, recordRelease } from './releases.ts';
import { importedNames } from './struck-names.ts';
import { listedSubpaths, subpathProblems } from './subpaths.ts';

const { values } = parseArgs({ options: { record: { type: 'string' } } });
const release = recordedRelease();
console.log(differenceFrom(release) || `The declarations are those of release ${release}.`);
// The kafkajs replacement has kafkajs's own declarations and subpaths.
const ownEntries = entryPoints().filter(({ folder }) => folder !== 'packages/kafkajs');
const listed = listedSubpaths(readFileSync(join(repositoryRoot, 'docs/reference/installation.md'), 'utf8'));
const problems = subpathProblems(listed, Object.keys(internalSubpaths), importedNames(ownEntries));
if (problems.length > 0) {
  console.error(problems.join('\n'));
  process.exitCode = 1;
}
const breaks = linesOf(await breaksSince(release));
if (breaks.length > 0) {
  console.error(breaks.join('\n'));
  console.error(
    `Programs written against release ${release} must keep working: add and deprecate instead of removing or narrowing.`,
  );
  process.exitCode = 1;
} else if (values.record !== undefined && problems.length === 0) await recordRelease(values.record);
