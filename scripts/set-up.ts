import {
  howToGet,
  installPrograms,
  mayInstall,
  missingPrograms,
  whatIsMissing,
} from '@sendonce/test-services/programs';

/**
 * What the tests start and this machine lacks: installed where that may be done without asking (as root on Debian or Ubuntu), elsewhere listed,
 * and nothing is changed. Returns the names of what is still missing; the tests that need it fail and say so.
 */
export function setUpMachine(withLong: boolean): string[] {
  let missing = missingPrograms(withLong);
  if (missing.length === 0) return [];
  console.log(['This machine lacks what some tests start:', ...missing.map(whatIsMissing)].join('\n  '));
  if (mayInstall()) {
    console.log('Installing it, by apt-get …');
    installPrograms(missing);
    missing = missingPrograms(withLong);
    if (missing.length === 0) return [];
    console.log(['Could not be installed:', ...missing.map(whatIsMissing)].join('\n  '));
  }
  console.log(
    `To get it:\n${howToGet(missing).replaceAll(/^/gm, '  ')}\nThe tests that need it will fail; all others run.\n`,
  );
  return missing.map(({ names }) => names[0]!);
}
