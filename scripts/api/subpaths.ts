/** An export, as a user who imports it from one subpath sees it. */
export interface ImportedName {
  /** Such as `@sendonce/consumer/internal`. */
  readonly specifier: string;
  readonly name: string;
  /** Equal for all exports of one declaration. */
  readonly declaration: string | number;
  /** Why an editor strikes the name through: for a tag in an internal subpath, for another tag, or not at all. */
  readonly struckAs: 'internal' | 'deprecated' | null;
}

const page = 'docs/reference/installation.md';
const table = 'scripts/bundle-internal-subpaths.ts';

/** The subpaths in the first column of the page's tables, under the names of the separate packages. */
export function listedSubpaths(installationPage: string): string[] {
  const rows = installationPage.matchAll(/^\| `sendonce(?:\/([\w/-]+))?`/gm);
  return [...rows].map(([, subpath = 'client']) => `@sendonce/${subpath}`);
}

/** Every subpath must be either listed for users or marked as internal, and a mark must not show in a listed subpath. */
export function subpathProblems(
  listed: readonly string[],
  internal: readonly string[],
  names: readonly ImportedName[],
): string[] {
  const problems: string[] = [];
  const existing = new Set(names.map(({ specifier }) => specifier));
  for (const specifier of new Set([...existing, ...listed, ...internal])) {
    if (!existing.has(specifier)) problems.push(`${specifier} is in ${page} or ${table}, but no package exports it`);
    else if (listed.includes(specifier) === internal.includes(specifier))
      problems.push(`${specifier} must be in exactly one of ${page} and ${table}`);
  }
  const supported = new Set(
    names.filter(({ specifier }) => listed.includes(specifier)).map(({ declaration }) => declaration),
  );
  for (const { specifier, name, declaration, struckAs } of names) {
    if (struckAs === 'internal' && listed.includes(specifier))
      problems.push(`${specifier} ${name} is supported, but marked as internal; leave it unmarked in ${table}`);
    if (struckAs === null && internal.includes(specifier) && !supported.has(declaration))
      problems.push(`${specifier} ${name} is in no supported subpath, but is not marked as internal; see ${table}`);
  }
  return problems;
}
