/**
 * After `npm run build`:
 *
 *   npm run api                      checks the API reports, and that no released API was removed or narrowed
 *   npm run api -- --update          rewrites the reports; the check against the release still runs
 *   npm run api -- --record RELEASE  if the checks pass, replaces etc/releases with the built API
 */
import { parseArgs } from 'node:util';
import { publishedWorkspaces } from '../workspaces.ts';
import { breaksSince, linesOf, recordedRelease, recordRelease } from './releases.ts';
import { staleReports } from './reports.ts';

function fail(problems: readonly string[], advice: string): void {
  if (problems.length === 0) return;
  console.error(`${problems.join('\n')}\n${advice}`);
  process.exitCode = 1;
}

const { values } = parseArgs({ options: { update: { type: 'boolean', default: false }, record: { type: 'string' } } });
const stale = publishedWorkspaces().flatMap((workspace) => staleReports(workspace, values.update));
fail(
  stale.map((file) => `${file} differs from what the build exports`),
  'Run "npm run api -- --update", read the difference, and commit it.',
);
const release = recordedRelease();
fail(
  linesOf(await breaksSince(release)),
  `Programs written against release ${release} must keep working: add and deprecate instead of removing or narrowing.`,
);
if (values.record !== undefined && process.exitCode !== 1) await recordRelease(values.record);
