import type { Manifest } from '../workspaces.ts';

export interface Changeset {
  readonly summary: string;
}

const itemOf = (text: string): string => `- ${text.replaceAll(/\n(?=.)/g, '\n  ')}`;

export interface Release {
  readonly version: string;
  readonly date: Date;
  readonly changesets: readonly Changeset[];
}

/** The sections of a release, in order. */
const sections = ['Upgrade', 'Rollback', 'Security', 'Changed', 'Added', 'Fixed'] as const;

/** A changeset begins with its section's name and a colon. With a subheading, it begins as in `Upgrade (Removed names):`. */
const beginning = new RegExp(String.raw`^(${sections.join('|')})(?: \((.+?)\))?:\s*`);

interface Entry {
  readonly section: string;
  readonly subheading: string | undefined;
  readonly text: string;
}

/** A changeset that names no section counts as changed behaviour, so that a reader cannot miss it. */
function entryOf({ summary }: Changeset): Entry {
  const [start = '', section = 'Changed', subheading] = beginning.exec(summary) ?? [];
  return { section, subheading, text: summary.slice(start.length) };
}

/** Entries without a subheading form a list, which comes first. The others keep their Markdown, so that they can be steps or tables. */
function blocksOf(entries: readonly Entry[]): string[] {
  const groups = Map.groupBy(entries, ({ subheading }) => subheading);
  const list = groups.get(undefined)?.map(({ text }) => itemOf(text));
  const subsections = [...groups].flatMap(([subheading, own]) =>
    subheading === undefined ? [] : [`#### ${subheading}`, ...own.map(({ text }) => text)],
  );
  return list === undefined ? subsections : [list.join('\n'), ...subsections];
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
    const own = entries.filter(({ section }) => section === name);
    return own.length === 0 ? [] : [`### ${name}`, ...blocksOf(own)];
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
