import type { Reader } from './narration/reader.ts';
import type { Printer, Result, ScriptItem, WalkthroughSummary } from './narration/script.ts';
import { type Chapter, streamScene } from './scenes/stage.ts';

export interface WalkthroughOptions {
  readonly chapters: readonly Chapter[];
  readonly seed: number;
  readonly printer: Printer;
  readonly reader: Reader;
}

/** Collects the checks and results of what is shown. */
export class CheckTally {
  #checks = 0;
  readonly #failed: string[] = [];
  readonly #results: Result[] = [];

  note(item: ScriptItem): void {
    if (item.type === 'result') this.#results.push({ text: item.text, isBad: item.isBad });
    if (item.type !== 'check') return;
    this.#checks += 1;
    if (!item.held) this.#failed.push(item.claim);
  }

  /** A walkthrough without a check has shown nothing, and so has failed. */
  get summary(): WalkthroughSummary {
    const failedChecks = this.#checks === 0 ? ['something was checked'] : [...this.#failed];
    return { checks: this.#checks, failedChecks, results: [...this.#results] };
  }
}

/** Plays the chapters one after the other, as fast as the reader reads. */
export async function runWalkthrough({
  chapters,
  seed,
  printer,
  reader,
}: WalkthroughOptions): Promise<WalkthroughSummary> {
  const tally = new CheckTally();
  for (const [index, chapter] of chapters.entries()) {
    if (index > 0) await reader.turnPage(chapter.title);
    printer.chapterStarts(chapter);
    for await (const item of streamScene(chapter, seed)) {
      tally.note(item);
      if (item.type === 'result') continue;
      printer.item(item);
      await reader.read(item);
    }
  }
  printer.end(tally.summary);
  return tally.summary;
}
