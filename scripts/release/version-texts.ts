import type { Manifest } from '../workspaces.ts';

export interface Changeset {
  readonly summary: string;
}

const itemOf = ({ summary }: Changeset): string => `- ${summary.replaceAll(/\n(?=.)/g, '\n  ')}`;

export interface Release {
  readonly version: string;
  readonly date: Date;
  readonly changesets: readonly Changeset[];
}

/** The sections of a release, in order. A changeset chooses one by beginning with its name and a colon. */
const sections = ['Upgrade', 'Rollback', 'Security', 'Changed', 'Added', 'Fixed'] as const;

/** A changeset that names no section counts as changed behaviour, so that a reader cannot miss it. */
function entryOf({ summary }: Changeset): { readonly section: string; readonly item: string } {
  const section = sections.find((name) => summary.startsWith(`${name}:`));
  if (section === undefined) return { section: 'Changed', item: itemOf({ summary }) };
  return { section, item: itemOf({ summary: summary.slice(section.length + 1).trimStart() }) };
}

/** The changelog of `sendonce` with a new first release, dated in UTC. */
export function withRelease(changelog: string, { version, date, changesets }: Release): string {
  return withFirstVersion(changelog, `## ${version} (${date.toISOString().slice(0, 10)})`, changesets);
}

/** The changelog with the changes that `main` has beyond the last release, since users install `main` too. */
export function withUnreleased(changelog: string, changesets: readonly Changeset[]): string {
  const released = changelog.replace(/^## Unreleased\n.*?(?=^## )/ms, '');
  return changesets.length === 0 ? released : withFirstVersion(released, '## Unreleased', changesets);
}

/** Each change appears once, whatever packages it names. */
function withFirstVersion(changelog: string, heading: string, changesets: readonly Changeset[]): string {
  const entries = changesets.map(entryOf);
  const blocks = sections.flatMap((name) => {
    const items = entries.filter(({ section }) => section === name).map(({ item }) => item);
    return items.length === 0 ? [] : [`### ${name}`, items.join('\n')];
  });
  return changelog.replace(/^(?=## )/m, () => `${[heading, ...blocks].join('\n\n')}\n\n`);
}

/** A page that names the package's tarball at its version, alone or in a shell's list such as `sendonce-{outbox,postgres}-0.5.0.tgz`. */
export function withTarballOf(markdown: string, { name, version }: Manifest): string {
  const own = name.replace('@', '').replace('/', '-');
  return markdown.replaceAll(/(?<=\/)(sendonce[\w{},-]*)-\d+\.\d+\.\d+(?=\.tgz)/g, (whole, names: string) =>
    withoutBraces(names).includes(own) ? `${names}-${version}` : whole,
  );
}

/** Expands a word's one list in braces, as a shell does. */
export function withoutBraces(word: string): string[] {
  const [list, items] = /\{(.*)\}/.exec(word) ?? [];
  return list === undefined ? [word] : items!.split(',').map((item) => word.replace(list, item));
}
