import type { ChapterHeading, Printer, ScriptItem, WalkthroughSummary } from './script.ts';

/** One JSON object a line; BigInts as text. */
export class JsonPrinter implements Printer {
  readonly #stream: NodeJS.WritableStream;
  #heading: ChapterHeading | null = null;

  constructor(stream: NodeJS.WritableStream) {
    this.#stream = stream;
  }

  chapterStarts(heading: ChapterHeading): void {
    this.#heading = heading;
    this.#write({ type: 'scene', title: heading.title });
  }

  item(item: ScriptItem): void {
    this.#write(item);
  }

  end(summary: WalkthroughSummary): void {
    this.#heading = null;
    this.#write({ type: 'end', ...summary });
  }

  #write(object: object): void {
    const plain = (_name: string, value: unknown) => (typeof value === 'bigint' ? String(value) : value);
    this.#stream.write(`${JSON.stringify({ chapter: this.#heading?.number ?? null, ...object }, plain)}\n`);
  }
}
