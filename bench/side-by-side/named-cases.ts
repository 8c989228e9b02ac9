/** Returns the cases that `--cases` names, which is `all` or a list with commas. */
export function namedCases<Case>(cases: Readonly<Record<string, Case>>, names: string): Case[] {
  if (names === 'all') return Object.values(cases);
  return names.split(',').map((name) => {
    const found = cases[name];
    if (found === undefined) throw new Error(`There is no case ${name}. Use all, or ${Object.keys(cases).join(',')}.`);
    return found;
  });
}
