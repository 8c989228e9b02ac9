import type { Manifest } from '../workspaces.ts';

export interface Changeset {
  readonly summary: string;
  readonly releases: readonly { readonly type: string }[];
}

const itemOf = ({ summary }: Changeset): string => `- ${summary.replaceAll(/\n(?=.)/g, '\n  ')}`;

/** For Changesets. A package's changelog has no commit hashes, and no list of the packages that share its version. */
export default { getReleaseLine: itemOf, getDependencyReleaseLine: (): string => '' };

/** The changelog of `sendonce` with a new first section. Each change appears once, whatever packages it names, and features come first. */
export function withRelease(changelog: string, version: string, changesets: readonly Changeset[]): string {
  const isPatch = ({ releases }: Changeset): number => Number(releases.every(({ type }) => type === 'patch'));
  const items = changesets.toSorted((a, b) => isPatch(a) - isPatch(b)).map(itemOf);
  return changelog.replace(/^(?=## )/m, () => `## ${version}\n\n${items.join('\n')}\n\n`);
}

/** A page that names the package's tarball at its version. */
export function withTarballOf(markdown: string, { name, version }: Manifest): string {
  const prefix = name.replace('@', '').replace('/', '-');
  return markdown.replaceAll(new RegExp(`(?<=/${prefix}-)\\d+\\.\\d+\\.\\d+(?=\\.tgz)`, 'g'), version);
}
