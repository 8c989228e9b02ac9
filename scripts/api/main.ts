/**
 * After `npm run build`:
 *
 *   npm run api                      checks the API reports, and that no released API was removed or narrowed
 *   npm run api -- --update          rewrites the reports; the check against releases still runs
 *   npm run api -- --record RELEASE  records the built API as that of a release, in etc/releases/RELEASE
 */
import { parseArgs } from 'node:util';
import { publishedWorkspaces } from '../workspaces.ts';
import { acceptedBreaks } from './accepted-breaks.ts';
import { breaksSince, recordedReleases, recordRelease, unaccepted } from './releases.ts';
import { staleReports } from './reports.ts';

function fail(problems: readonly string[], advice: string): void {
  if (problems.length === 0) return;
  console.error(`${problems.join('\n')}\n${advice}`);
  process.exitCode = 1;
}

const { values } = parseArgs({ options: { update: { type: 'boolean', default: false }, record: { type: 'string' } } });
if (values.record === undefined) {
  const stale = publishedWorkspaces().flatMap((workspace) => staleReports(workspace, values.update));
  fail(
    stale.map((file) => `${file} differs from what the build exports`),
    'Run "npm run api -- --update", read the difference, and commit it.',
  );
  for (const release of recordedReleases()) {
    fail(
      unaccepted(await breaksSince(release), acceptedBreaks[release] ?? {}),
      `Programs written against release ${release} must keep working: add and deprecate instead of removing or narrowing.`,
    );
  }
} else {
  await recordRelease(values.record);
}
