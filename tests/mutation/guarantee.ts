/**
 * The architecture page's map of the files that carry the guarantee. Each of its rows is an area, so the page names exactly the tests
 * and the floor that are measured.
 */

import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';

const folder = 'docs/internals';

export interface MapRow {
  /** The file's package and name, such as `outbox-relay`. */
  readonly name: string;
  readonly source: string;
  readonly tests: readonly string[];
  /** The score, in percent, below which a run fails. */
  readonly floor: number;
}

export function rowsOfMap(): MapRow[] {
  const page = readFileSync(join(import.meta.dirname, '../..', folder, 'architecture.md'), 'utf8');
  const [, section] = page.split(/^## /m);
  return section!.match(/^\| \[.*/gm)!.map((row) => {
    const [, file, , tests, floor] = row.split('|');
    const source = pathsIn(file!)[0]!;
    const name = `${source.split('/')[1]}-${posix.basename(source, '.ts')}`;
    return { name, source, tests: pathsIn(tests!), floor: Number.parseInt(floor!, 10) };
  });
}

/** The targets of a cell's links, from the repository's root. */
function pathsIn(cell: string): string[] {
  return [...cell.matchAll(/\]\(([^)]+)\)/g)].map(([, target]) => posix.join(folder, target!));
}
