/** Decides which code of ours a client's process loads. Two versions always run in the same form, because bundling changes the speed. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { withPackagesOf } from './turns.ts';

export interface Builds {
  /** A clone whose built package is measured instead of this clone's sources. */
  readonly package?: string | undefined;
  /** Another clone, which is measured beside the current code. */
  readonly before?: string | undefined;
}

export interface Client {
  /** The name in the tables. */
  readonly name: string;
  /** The name in the benchmark's `subjects`. */
  readonly subject: string;
  readonly nodeFlags: readonly string[];
}

export const buildOptions = { package: { type: 'string' }, before: { type: 'string' } } as const;

const quiet = '--disable-warning=TimeoutNegativeWarning';
export const sourceFlags: readonly string[] = [quiet, '--conditions=@sendonce/source'];

function flagsOf(clone: string | undefined, builds: Builds): readonly string[] {
  if (clone === undefined) return sourceFlags;
  if (builds.package === undefined) return [...sourceFlags, ...withPackagesOf(clone)];
  if (!existsSync(join(clone, 'dist/index.js')))
    throw new Error(`${clone} has no built package. Run "npm run prepare" there.`);
  return [quiet, ...withPackagesOf(clone, 'bundled')];
}

/** Returns a client for each subject. With `before`, the other clone runs each of sendonce's own subjects too, or else the plain one. */
export function clientsOf(subjects: readonly string[], builds: Builds): Client[] {
  const current = subjects.map((name) => ({ name, subject: name, nodeFlags: flagsOf(builds.package, builds) }));
  if (builds.before === undefined) return current;
  const own = subjects.filter((subject) => /^sendonce(,|$)/.test(subject));
  const earlier = (own.length > 0 ? own : ['sendonce']).map((subject) => ({
    name: subject.replace('sendonce', 'before'),
    subject,
    nodeFlags: flagsOf(builds.before, builds),
  }));
  return [...earlier, ...current];
}

export const formOf = (builds: Builds): string =>
  `sendonce's ${builds.package === undefined ? 'sources' : 'built package'}`;
