import {
  installPrograms,
  mayInstall,
  missingPrograms,
  type Program,
  whatIsMissing,
} from '@sendonce/test-services/programs';

/**
 * What the tests start and this machine lacks: installed where that may be done without asking (as root on Debian or Ubuntu), elsewhere listed,
 * and nothing is changed. Returns what is still missing.
 */
export function setUpMachine(withLong: boolean): readonly Program[] {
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
  return missing;
}
