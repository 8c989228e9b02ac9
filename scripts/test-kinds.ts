import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from './workspaces.ts';

/** A test file's ending says when it runs. `npm test` runs a file with none of these endings, before a commit. */
const testEndings = {
  /** `npm run test:ci` runs it, on each push. */
  ci: '.ci.test.ts',
  /** `npm run test:long` runs it, nightly. */
  long: '.long.test.ts',
  /** `npm run test:weekly` runs it, weekly and before a release. */
  weekly: '.weekly.test.ts',
} as const;

type TestKind = keyof typeof testEndings;

/** Returns the pattern of the kind's files, from the repository's root. */
export const patternOf = (kind: TestKind): string => `{packages,apps,tests,scripts,bench}/**/*${testEndings[kind]}`;

export const isOfKind = (file: string, ...kinds: readonly TestKind[]): boolean =>
  kinds.some((kind) => file.endsWith(testEndings[kind]));

/** Whether a test file replaces or reloads modules, or says in a line `// Own process: REASON` that it cannot share a worker. */
export const needsOwnProcess = (file: string): boolean =>
  /\bvi\.(mock|doMock|resetModules)\(|^\/\/ Own process: /m.test(readFileSync(join(repositoryRoot, file), 'utf8'));
