/**
 * After `npm run build`:
 *
 *   npm run api                      prints how the API differs from the newest release, and fails if any was removed or narrowed
 *   npm run api -- --record RELEASE  if the check passes, replaces etc/releases with the built API
 */
import { parseArgs } from 'node:util';
import { breaksSince, differenceFrom, linesOf, recordedRelease, recordRelease } from './releases.ts';

const { values } = parseArgs({ options: { record: { type: 'string' } } });
const release = recordedRelease();
console.log(differenceFrom(release) || `The declarations are those of release ${release}.`);
const breaks = linesOf(await breaksSince(release));
if (breaks.length > 0) {
  console.error(breaks.join('\n'));
  console.error(
    `Programs written against release ${release} must keep working: add and deprecate instead of removing or narrowing.`,
  );
  process.exitCode = 1;
} else if (values.record !== undefined) await recordRelease(values.record);
