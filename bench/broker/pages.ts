/** Puts a table between its two marks in a page, in place of the one that is there. */
export function withTable(page: string, mark: string, table: string): string {
  const [begin, end] = [`<!-- ${mark} -->\n`, `\n<!-- /${mark} -->`];
  const from = page.indexOf(begin);
  const to = page.indexOf(end, from);
  if (from < 0 || to < 0) throw new Error(`The page has no section marked "${mark}".`);
  return `${page.slice(0, from + begin.length)}\n${table}\n${page.slice(to)}`;
}
