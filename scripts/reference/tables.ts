/** The cells of one row that are generated from the source, by column heading. */
export type Cells = Readonly<Record<string, string>>;

/** Everything that must be documented: by set (`codes`, `consumer/ConsumerOptions`), the entries by name. */
export type Inventory = ReadonlyMap<string, ReadonlyMap<string, Cells>>;

/** Markdown by path. */
export type Pages = ReadonlyMap<string, string>;

export interface Comparison {
  /** What needs writing or deleting by hand. */
  readonly problems: readonly string[];
  /** Generated cells that differ from the source. */
  readonly outdated: readonly string[];
  /** The pages with those cells corrected. */
  readonly updated: Pages;
}

/** A comment that names sets of the inventory, and the table below it. */
const markedTable = /^<!-- reference: (.+) -->\n+\|(.+)\|\n.+\n((?:\|.+\|\n)*)/gm;
/** Columns that are blank where there is nothing to say. */
const optionalColumns = ['Java', 'KafkaJS', 'Broker setting'];

export const code = (text: string): string => `\`${text}\``;

const cellsOf = (row: string): string[] => row.split(/(?<!\\)\|/).map((cell) => cell.trim());
const rowOf = (cells: readonly string[]): string =>
  `|${cells.map((cell) => (cell === '' ? ' ' : ` ${cell} `)).join('|')}|\n`;

/** Compares the marked tables with the inventory, in both directions. A set may span several tables, and a row may name several entries. */
export function compareTables(inventory: Inventory, pages: Pages): Comparison {
  const problems: string[] = [];
  const outdated: string[] = [];
  const documented = new Map<string, Set<string>>();

  function compareRow(path: string, sets: readonly string[], columns: readonly string[], row: string): string {
    const cells = cellsOf(row).slice(1, -1);
    const generated = new Map<string, string>();
    for (const name of cells[0]!.replaceAll('`', '').split(', ')) {
      const owners = sets.filter((set) => inventory.get(set)?.has(name));
      if (owners.length === 0) problems.push(`${path}: ${name} is no longer in ${sets.join(' or ')}; remove its row`);
      for (const set of owners) {
        documented.get(set)!.add(name);
        for (const [column, value] of Object.entries(inventory.get(set)!.get(name)!)) {
          const at = columns.indexOf(column);
          if (at === -1) problems.push(`${path}: the table of ${name} needs the column ${column}`);
          else if ((generated.get(column) ?? value) !== value)
            problems.push(`${path}: ${name} differs in ${column} from the others in its row; give it its own`);
          else if (cells[at] !== value) {
            outdated.push(`${path}: ${column} of ${name} is "${value}" in the source, not "${cells[at]}"`);
            cells[at] = value;
          }
          if (!generated.has(column)) generated.set(column, value);
        }
      }
    }
    const blank = columns.filter((column, at) => !cells[at] && !optionalColumns.includes(column));
    if (blank.length > 0) problems.push(`${path}: ${cells[0]} has no ${blank.join(' and ')}`);
    return rowOf(cells);
  }

  const updated = new Map<string, string>();
  for (const [path, page] of pages) {
    const text = page.replaceAll(markedTable, (table, marker: string, heading: string, body: string) => {
      const sets = marker.split(' ');
      for (const set of sets) {
        if (!inventory.has(set)) problems.push(`${path}: ${set} is no longer in the source; remove its table`);
        if (!documented.has(set)) documented.set(set, new Set());
      }
      const rows = body.split('\n').slice(0, -1);
      const head = table.slice(0, table.length - body.length);
      return head + rows.map((row) => compareRow(path, sets, cellsOf(heading), row)).join('');
    });
    updated.set(path, text);
  }

  for (const [set, entries] of inventory) {
    const names = documented.get(set);
    if (names === undefined) problems.push(`${set} has no table; add one below <!-- reference: ${set} -->`);
    else
      for (const name of entries.keys()) if (!names.has(name)) problems.push(`${name} of ${set} has no row; add one`);
  }
  return { problems, outdated, updated };
}
