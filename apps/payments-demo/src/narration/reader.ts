import { setTimeout as sleep } from 'node:timers/promises';
import { styleText } from 'node:util';
import type { ScriptItem } from './script.ts';

/** The walkthrough's audience, which sets its pace. */
export interface Reader {
  /** Resolves when an item has been read. */
  read(item: ScriptItem): Promise<void>;
  /** Resolves when the reader wants the next scene. */
  turnPage(nextTitle: string): Promise<void>;
}

/** A pipe, a file, a test: it waits for nothing. */
export const nobody: Reader = { read: async () => {}, turnPage: async () => {} };

const characterMs = 40;
const shortestMs = 800;
/** A screen that stands still for longer looks broken, and the text stays there to be read. */
const longestMs = 5_000;
const rowMs = 500;

/** How long somebody takes to read an item. */
export function readingTimeMs(item: ScriptItem): number {
  const neededMs =
    'rows' in item ? rowMs * item.rows.length : characterMs * (item.type === 'check' ? item.claim : item.text).length;
  return Math.min(longestMs, Math.max(shortestMs, neededMs));
}

/** Somebody at a terminal. Enter shows the rest of a scene at once, and after it the next one. */
export class TerminalReader implements Reader {
  readonly #input: NodeJS.ReadableStream;
  readonly #output: NodeJS.WritableStream;
  #enter = Promise.withResolvers<void>();
  #hurries = false;
  /** Ctrl-D: no key will come any more. */
  #isInputOver = false;

  constructor(input: NodeJS.ReadableStream, output: NodeJS.WritableStream) {
    this.#input = input;
    this.#output = output;
    input.on('data', this.#wake);
    input.once('end', () => {
      this.#isInputOver = true;
      this.#wake();
    });
  }

  async read(item: ScriptItem): Promise<void> {
    if (this.#hurries) return;
    const timer = new AbortController();
    const time = sleep(readingTimeMs(item), false, { signal: timer.signal });
    const isHurried = await Promise.race([time, this.#enter.promise.then(() => true)]);
    timer.abort();
    this.#hurries = isHurried && !this.#isInputOver;
  }

  async turnPage(nextTitle: string): Promise<void> {
    this.#hurries = false;
    if (this.#isInputOver) return;
    const pressed = this.#enter.promise;
    this.#output.write(`\n${styleText('dim', `Press Enter to continue: ${nextTitle}`, { stream: this.#output })} `);
    await pressed;
  }

  /** Lets go of the keyboard, so that the process can end. */
  close(): void {
    this.#input.off('data', this.#wake);
    this.#input.pause();
  }

  readonly #wake = (): void => {
    this.#enter.resolve();
    this.#enter = Promise.withResolvers();
  };
}
