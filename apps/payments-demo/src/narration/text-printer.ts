import { styleText } from 'node:util';
import type { ChapterHeading, PictureRow, Printer, ScriptItem, WalkthroughSummary } from './script.ts';
import { squeezed, tableLines, wrap } from './text-layout.ts';
import { waterfallLines } from './waterfall-layout.ts';

type Style = Parameters<typeof styleText>[0];

/** Where text goes: a terminal, a pipe, or a test. Colours appear only where the stream has them (`NO_COLOR` and `FORCE_COLOR` count). */
export type TextStream = NodeJS.WritableStream & { readonly columns?: number };

const widestText = 100;
const widestPicture = 68;
/** As on the page. */
const styles = { way: 'cyan', trouble: 'red', notebook: 'green', money: 'bold' } as const;

export class TextPrinter implements Printer {
  readonly #stream: TextStream;
  #previous: ScriptItem['type'] | null = null;

  constructor(stream: TextStream) {
    this.#stream = stream;
  }

  chapterStarts({ number, title }: ChapterHeading): void {
    const lines = wrap(`Chapter ${number} · ${title}`, this.#width - 1);
    const rule = '═'.repeat(Math.max(...lines.map((line) => line.length)));
    this.#write(`\n${this.#paint(['bold', 'cyan'], lines.join('\n'))}\n${this.#paint('cyan', rule)}\n`);
  }

  item(item: ScriptItem): void {
    // What begins with an empty line needs none after a table.
    const isTight = item.type === 'event' || item.type === 'check';
    this.#write(`${this.#previous === 'table' && isTight ? '\n' : ''}${this.#textOf(item)}`);
    this.#previous = item.type;
  }

  end({ checks, failedChecks, results }: WalkthroughSummary): void {
    if (results.length > 0) this.#write(`\n${this.#paint(['bold', 'cyan'], 'The main result')}\n`);
    for (const { text, isBad } of results) this.#write(this.#outcome(text, isBad));
    if (failedChecks.length === 0) {
      const verdict = checks === 1 ? 'The check held.' : `All ${checks} checks held.`;
      this.#write(`\n${this.#paint(['bold', 'green'], verdict)}\n`);
    } else {
      this.#write(`\n${this.#paint(['bold', 'red'], `${failedChecks.length} of ${checks} checks FAILED:`)}\n`);
      for (const claim of failedChecks) this.#write(`  ${claim}\n`);
    }
  }

  #textOf(item: ScriptItem): string {
    switch (item.type) {
      case 'say':
        return `\n${this.#indented(item.text, '')}\n`;
      case 'event':
        return `${this.#paint('yellow', this.#indented(item.text, '  » '))}\n`;
      case 'table': {
        const [names, ...rows] = tableLines(item);
        const body = rows.length === 0 ? ['(empty)'] : rows;
        const heading = `\n  ${this.#paint('bold', item.title)}\n  ${this.#paint('dim', names!)}\n`;
        return `${heading}${body.map((row) => `  ${row}\n`).join('')}`;
      }
      case 'picture':
        return this.#picture(item.rows);
      case 'waterfall': {
        const lines = waterfallLines(item.rows, this.#width - 3);
        const painted = lines.map(({ text, hasFailed }) => `  ${hasFailed ? this.#paint('red', text) : text}\n`);
        return `\n${painted.join('')}\n`;
      }
      case 'check': {
        if (item.held) return this.#outcome(item.claim, item.isBad === true);
        const words = item.detail === undefined ? item.claim : `${item.claim}: ${item.detail}`;
        return `${this.#paint(['bold', 'red'], this.#indented(words, '  ! CHECK FAILED '))}\n`;
      }
      case 'result':
        // The summary has the results, and `end` prints them.
        return '';
    }
  }

  #outcome(text: string, isBad: boolean): string {
    return `${this.#paint(isBad ? 'red' : 'green', this.#indented(text, isBad ? '  ✗ ' : '  ✓ '))}\n`;
  }

  /** On a narrow terminal the columns move together. */
  #picture(rows: readonly PictureRow[]): string {
    const painted = ({ tone }: PictureRow, text: string) => (tone === 'plain' ? text : this.#paint(styles[tone], text));
    const isNarrow = this.#width < widestPicture;
    const inColumns = isNarrow ? rows.filter(({ tone, text }) => tone !== 'trouble' && text.includes('  ')) : [];
    const tight = squeezed(inColumns.map(({ text }) => text));
    return rows.map((row) => `  ${painted(row, tight[inColumns.indexOf(row)] ?? row.text)}\n`).join('');
  }

  /** Some terminals say 0 when they don't know. */
  get #width(): number {
    return Math.min(widestText, this.#stream.columns || widestText);
  }

  #indented(text: string, mark: string): string {
    const width = this.#width - mark.length - 1;
    return wrap(text, Math.max(20, width))
      .map((line, index) => (index === 0 ? mark : ' '.repeat(mark.length)) + line)
      .join('\n');
  }

  #paint(style: Style, text: string): string {
    return styleText(style, text, { stream: this.#stream });
  }

  #write(text: string): void {
    this.#stream.write(text);
  }
}
