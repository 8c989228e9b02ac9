import type { ConsumerMessage } from '@sendonce/consumer';
import type { Resolution } from '@sendonce/consumer/operations';
import { escapeJson, inOneLine } from '@sendonce/foundation';
import type { CallLookup } from '../command-line/surroundings.ts';
import type { FirstLetter } from '../records/copies.ts';
import { deadLetterOf, timeOf } from '../records/entries.ts';
import { maxTypeLength } from '../records/event-type.ts';
import { deadLetterHeader, originTextOf } from '../records/filter.ts';
import { printedKey } from '../records/printed-key.ts';

/** A dead letter, with what the command has found out about it. */
export interface Listed {
  readonly letter: ConsumerMessage;
  /** Absent if the list shows no states. */
  readonly state: ReturnType<StateOf> | undefined;
  readonly calls: Awaited<ReturnType<CallLookup>>[number];
  readonly type: string | null;
  readonly copyOf: FirstLetter | null;
}

/** Turns a page of messages into output lines. Any producer can choose the messages' text, so terminal control characters are escaped. */
export type Format = (page: readonly Listed[]) => string[];

/**
 * Returns the state that `list --all` shows for a dead letter. It is `resolved` if the dead letter was replayed or discarded without a
 * record in the resolutions topic, and `unknown` if that topic cannot be read or was left in another cluster.
 */
export type StateOf = (letter: ConsumerMessage) => 'open' | 'resolved' | Resolution['action'];

/** The characters that `jsonLine` escapes. `JSON.stringify` escapes only the ASCII control characters among them. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu;

/** Returns JSON on one line, with every character escaped that could control a terminal. */
export function jsonLine(value: object): string {
  return escapeJson(JSON.stringify(value), unprintable);
}

export const jsonLines: Format = (page) =>
  page.map(({ letter, state, calls, type, copyOf }) =>
    jsonLine({
      ...deadLetterOf(letter),
      ...(state && { state }),
      ...(calls.length > 0 && { calls: calls.map(({ json }) => json) }),
      ...{ type, copyOf },
    }),
  );

/**
 * Pads cells into columns. `widths` is updated, so that the next rows line up with these. A cell that is longer than its column's entry in
 * `maxWidths` is printed whole, but does not widen the column.
 */
export function alignedRows(
  rows: readonly (readonly string[])[],
  widths: number[] = [],
  maxWidths: Readonly<Record<number, number>> = {},
): string[] {
  for (const row of rows) {
    for (const [column, { length }] of row.entries())
      widths[column] = Math.max(length > (maxWidths[column] ?? length) ? 0 : length, widths[column] ?? 0);
  }
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]!))
      .join('  ')
      .trimEnd(),
  );
}

/** A longer error shifts the rest of its own row only. */
const maxErrorWidth = 80;

/**
 * Returns the format that prints a table. Rows are printed as they are read, so a column may widen from one page to the next. The columns
 * `TYPE` and `COPY` come last, since scripts count columns, and appear with the first page that has a type or a copy.
 */
export function table(): Format {
  const widths: number[] = [];
  let lastColumns = 0;
  return (page) => {
    if (page.some(({ copyOf }) => copyOf !== null)) lastColumns = 2;
    else if (page.some(({ type }) => type !== null)) lastColumns ||= 1;
    const rows = page.map(({ letter, state, type, copyOf }) => [
      ...rowOf(letter).toSpliced(1, 0, ...(state ? [state] : [])),
      type === null ? '-' : inOneLine(type, maxTypeLength),
      copyOf === null ? '-' : `copy of ${copyOf.partition}:${copyOf.offset}`,
    ]);
    if (widths.length === 0)
      rows.unshift(
        `POSITION ${page[0]?.state ? 'STATE ' : ''}TIME ORIGIN GROUP ATTEMPTS KEY CODE ERROR TYPE COPY`.split(' '),
      );
    const errorColumn = rows[0]!.length - 3;
    const shown = rows.map((row) => row.slice(0, errorColumn + 1 + lastColumns));
    const heads = rows.length - page.length;
    return alignedRows(shown, widths, { [errorColumn]: maxErrorWidth }).flatMap((row, index) => [
      row,
      ...(page[index - heads]?.calls ?? []).map(({ line }) => `  ${line}`),
    ]);
  };
}

function rowOf(message: ConsumerMessage): string[] {
  const { partition, offset, timestamp, key } = message;
  const cell = (text: string | null | undefined, max = 60): string => (text ? inOneLine(text, max) : '-');
  return [
    `${partition}:${offset}`,
    cell(timeOf(timestamp)),
    cell(originTextOf(message), 300),
    cell(deadLetterHeader(message, 'group')),
    cell(deadLetterHeader(message, 'attempts')),
    key?.length ? printedKey(key) : '-',
    cell(deadLetterHeader(message, 'error-code')),
    cell(deadLetterHeader(message, 'error'), 1_000),
  ];
}
