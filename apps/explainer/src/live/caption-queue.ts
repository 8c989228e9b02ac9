import { type Line, readingMs } from '../film/film.ts';

/** A sentence that nothing follows stays for as long. */
export const sentenceMs = 7_000;
/** Of more captions than this that wait at once, only the essential ones and the last result are shown … */
const waitingMax = 2;
/** … and of those the newest, so that the captions do not fall behind without end. */
const essentialMax = 8;

/** Shows captions one after the other, each long enough to be read, also when several fall due at once. Times are the film's. */
export class CaptionQueue {
  #waiting: Line[] = [];
  #shown: { readonly line: Line; readonly sinceMs: number } | null = null;
  /** The story's time of the newest caption that has fallen due. */
  #dueMs = Number.NEGATIVE_INFINITY;

  say(filmMs: number): string | null {
    return this.#shown !== null && filmMs - this.#shown.sinceMs < sentenceMs ? this.#shown.line.say : null;
  }

  /** How long it takes until the shown caption and the waiting ones are read. */
  unreadMs(filmMs: number): number {
    return this.#waiting.reduce((sum, { say }) => sum + readingMs(say), this.#unreadOfShownMs(filmMs));
  }

  /** Takes the lines that are due by `storyMs`, and shows the next one if the last is read. */
  advance(lines: readonly Line[], storyMs: number, filmMs: number): void {
    const due = lines.filter(({ atMs }) => this.#dueMs < atMs && atMs <= storyMs);
    this.#dueMs = due.at(-1)?.atMs ?? this.#dueMs;
    this.#waiting.push(...due);
    if (this.#waiting.length > waitingMax) {
      const kept = [this.#waiting.findLast(({ isResult }) => isResult), this.#waiting.at(-1)];
      this.#waiting = this.#waiting.filter((line) => line.isEssential || kept.includes(line)).slice(-essentialMax);
    }
    const line = this.#unreadOfShownMs(filmMs) < 1 ? this.#waiting.shift() : undefined;
    if (line !== undefined) this.#shown = { line, sinceMs: filmMs };
  }

  #unreadOfShownMs(filmMs: number): number {
    return this.#shown === null ? 0 : Math.max(0, readingMs(this.#shown.line.say) - (filmMs - this.#shown.sinceMs));
  }
}
