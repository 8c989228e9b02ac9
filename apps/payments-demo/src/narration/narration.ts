import { isDeepStrictEqual } from 'node:util';
import type { Check, PictureRow, Result, ScriptItem, Table, WaterfallRow } from './script.ts';

/** What a scene shows the reader, item by item. */
export class Narration {
  readonly #show: (item: ScriptItem) => void;

  constructor(show: (item: ScriptItem) => void) {
    this.#show = show;
  }

  say(text: string): void {
    this.#show({ type: 'say', text });
  }

  event(text: string): void {
    this.#show({ type: 'event', text });
  }

  table(table: Table): void {
    this.#show({ type: 'table', ...table });
  }

  /** A picture without a line is not shown. */
  picture(rows: readonly PictureRow[]): void {
    if (rows.length > 0) this.#show({ type: 'picture', rows });
  }

  waterfall(rows: readonly WaterfallRow[]): void {
    this.#show({ type: 'waterfall', rows });
  }

  check(claim: string, held: boolean, detail?: string): void {
    this.#show({ type: 'check', claim, held, ...(detail === undefined ? {} : { detail }) });
  }

  /** Checks a value against what the text claims; both are shown when they differ. */
  checkEqual(claim: string, actual: unknown, expected: unknown): void {
    this.#show({ type: 'check', ...compared(claim, actual, expected) });
  }

  /** Like `checkEqual`, for damage that the scene causes on purpose. The reader sees it marked as a bad outcome. */
  checkBadOutcome(claim: string, actual: unknown, expected: unknown): void {
    this.#show({ type: 'check', ...compared(claim, actual, expected), isBad: true });
  }

  /** Adds a line to the main result, with which the walkthrough ends. */
  result(result: Result): void {
    this.#show({ type: 'result', ...result });
  }
}

const compared = (claim: string, actual: unknown, expected: unknown): Check => ({
  claim,
  held: isDeepStrictEqual(actual, expected),
  detail: `expected ${shown(expected)}, saw ${shown(actual)}`,
});

const shown = (value: unknown): string =>
  JSON.stringify(value, (_name, field) => (typeof field === 'bigint' ? String(field) : field)) ?? 'nothing';
