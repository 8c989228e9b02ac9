/**
 * `npm run api -w scripts` fails if the last release's listings, examples or demo do not compile with this build. Run it after
 * `npm run build`, in a clone with its history.
 */
import { lastRelease, MissingReleaseError } from '@sendonce/test-services/releases';
import { errorsInProgramsOf } from './released-programs.ts';

function fail(...lines: readonly string[]): void {
  console.error(lines.join('\n'));
  process.exitCode = 1;
}

try {
  const errors = errorsInProgramsOf(lastRelease);
  if (errors.length === 0) console.log(`The programs of release ${lastRelease} compile with this build.`);
  else
    fail(
      ...errors,
      `These files of release ${lastRelease} do not compile with this build. See "What may change" in docs/internals/conventions.md.`,
    );
} catch (error) {
  if (!(error instanceof MissingReleaseError)) throw error;
  fail(error.message);
}
