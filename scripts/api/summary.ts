/** A top-level statement of a declaration file, up to the name that it declares or passes on. */
const statement =
  /^(?:export \{ (?:\w+ as )?(?=[\w$]+ \}$)|(?:export )?(?:declare (?:abstract )?\w+|interface|type) )([\w$]+)/m;

/** The text of each declaration by its name. Overloads are one declaration, and imports are none. */
function declarationsOf(file: string): Map<string, string> {
  const declarations = new Map<string, string>();
  for (const text of file.split(/^(?=export |declare |import |interface |type )/m)) {
    const name = statement.exec(text)?.[1];
    if (name !== undefined) declarations.set(name, `${declarations.get(name) ?? ''}${text}`);
  }
  return declarations;
}

/** Names the offered declarations that were added, changed or removed. Returns `null` if there are none. */
export function summaryOf(released: string, built: string, isOffered: (name: string) => boolean): string | null {
  const [before, after] = [declarationsOf(released), declarationsOf(built)];
  const differing = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => isOffered(name) && before.get(name) !== after.get(name),
  );
  const kindOf = (name: string): string => {
    if (!before.has(name)) return 'added';
    return after.has(name) ? 'changed' : 'removed';
  };
  const parts = [...Map.groupBy(differing, kindOf)].map(([kind, names]) => `${kind} ${names.join(', ')}`);
  return parts.length === 0 ? null : parts.sort().join('; ');
}
