import { lastRelease } from '@sendonce/test-services/releases';
import { internalSubpaths } from '../bundle-internal-subpaths.ts';
import { findBreaks } from './compare-modules.ts';
import type { Break } from './compare-types.ts';
import { entryPoints } from './entry-points.ts';
import { type Names, type Offer, offerOfBuild, offerOfRelease } from './offer.ts';

/**
 * Release 0.5.0, the last one whose internal subpaths are compared. What those subpaths have gained since is not offered to users, and may
 * change: see "What may change" in docs/internals/conventions.md.
 */
const lastWithInternals = 'b5440984';

/** What the build no longer offers to programs written against a release. The last stands for all, since each was checked against the one before. */
export function breaksOfBuild(): Break[] {
  const built = offerOfBuild();
  const { root, names } = offerOfRelease(lastRelease);
  const supported = Object.fromEntries(Object.entries(names).filter(([name]) => !(name in internalSubpaths)));
  return [offerOfRelease(lastWithInternals), { root, names: supported }].flatMap((each) => breaksBetween(each, built));
}

function breaksBetween(released: Offer, built: Offer): Break[] {
  const current = new Map(entryPoints(built.root).map(({ specifier, declarations }) => [specifier, declarations]));
  const modules = entryPoints(released.root).flatMap(({ specifier: name, declarations }) => {
    const [values, now] = [released.names[name], current.get(name)];
    if (values === undefined || now === undefined) return [];
    return { name, released: declarations, current: now, values, isInternal: name in internalSubpaths };
  });
  return [...removedNames(released.names, built.names), ...findBreaks(modules)];
}

export function removedNames(released: Names, current: Names): Break[] {
  return Object.entries(released).flatMap(([group, names]) => {
    const kept = current[group];
    const removed = kept ? names.filter((name) => !kept.includes(name)).map((name) => `${group} ${name}`) : [group];
    return removed.map((at) => ({ at, problem: 'was removed' }));
  });
}

export const linesOf = (breaks: readonly Break[]): string[] => [
  ...new Set(breaks.map(({ at, problem }) => `${at} ${problem}`)),
];
