import { inOneLine } from '@sendonce/kafka-protocol/common';
import type { ConsumerMessage } from '../../model/message.ts';
import type { Resolution } from '../topics/dead-letters/resolutions.ts';
import { deadLetterOf, timeOf } from './entries.ts';
import { deadLetterHeader } from './filter.ts';
import { printedKey } from './printed-key.ts';
import type { CallLookup } from './surroundings.ts';

/** Turns a page of messages into output lines. Any producer can choose the messages' text, so terminal control characters are escaped. */
export type Format = (messages: readonly ConsumerMessage[], calls: Awaited<ReturnType<CallLookup>>) => string[];

/**
 * Returns the state that `list --all` shows for a dead letter. It is `resolved` if the dead letter was replayed or discarded without a
 * record in the resolutions topic, and `unknown` if that topic cannot be read or was left in another cluster.
 */
export type StateOf = (letter: ConsumerMessage) => 'open' | 'resolved' | Resolution['action'];

/** The characters that `jsonLine` escapes. `JSON.stringify` escapes only the ASCII control characters among them. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu;

/** Returns JSON on one line, with every character escaped that could control a terminal. */
export function jsonLine(value: object): string {
  return JSON.stringify(value).replace(unprintable, (character) =>
    character
      .split('')
      .map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
      .join(''),
  );
}

export const jsonLines =
  (stateOf?: StateOf): Format =>
  (messages, calls) =>
    messages.map((message, index) =>
      jsonLine({
        ...deadLetterOf(message),
        ...(stateOf && { state: stateOf(message) }),
        ...(calls[index]?.length && { calls: calls[index].map(({ json }) => json) }),
      }),
    );

/** Pads cells into columns. `widths` is updated, so that the next rows line up with these. */
export function alignedRows(rows: readonly (readonly string[])[], widths: number[] = []): string[] {
  for (const row of rows) {
    for (const [column, cell] of row.entries()) widths[column] = Math.max(cell.length, widths[column] ?? 0);
  }
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]!))
      .join('  ')
      .trimEnd(),
  );
}

/** Returns the format that prints a table. Rows are printed as they are read, so a column may widen from one page to the next. */
export function table(stateOf?: StateOf): Format {
  const widths: number[] = [];
  return (messages, calls) => {
    const rows = messages.map((each) => rowOf(each).toSpliced(1, 0, ...(stateOf ? [stateOf(each)] : [])));
    if (widths.length === 0)
      rows.unshift(`POSITION ${stateOf ? 'STATE ' : ''}TIME ORIGIN GROUP ATTEMPTS KEY CODE ERROR`.split(' '));
    const heads = rows.length - messages.length;
    return alignedRows(rows, widths).flatMap((row, index) => [
      row,
      ...(calls[index - heads] ?? []).map(({ line }) => `  ${line}`),
    ]);
  };
}

function rowOf(message: ConsumerMessage): string[] {
  const { partition, offset, timestamp, key } = message;
  const cell = (text: string | null | undefined, max = 60): string => (text ? inOneLine(text, max) : '-');
  const origin = ['topic', 'partition', 'offset'].flatMap((field) => deadLetterHeader(message, field) ?? []).join(':');
  return [
    `${partition}:${offset}`,
    cell(timeOf(timestamp)),
    cell(origin, 300),
    cell(deadLetterHeader(message, 'group')),
    cell(deadLetterHeader(message, 'attempts')),
    key?.length ? printedKey(key) : '-',
    cell(deadLetterHeader(message, 'error-code')),
    cell(deadLetterHeader(message, 'error'), 1_000),
  ];
}
