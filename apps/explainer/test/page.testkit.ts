import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { buildPage } from '../build.ts';
import { visibilityProblems } from './sight.testkit.ts';

export interface BuiltPage extends AsyncDisposable {
  readonly html: string;
  /** A `course.html` beside it has it in a frame. */
  readonly url: string;
  /** With a clock of its own: the film continues only while a test waits for something, and then as fast as it can be drawn. */
  open(address: string, options?: BrowserContextOptions): Promise<ShownPage>;
  openInRealTime(address: string, options?: BrowserContextOptions): Promise<ShownPage>;
  /** What a visitor would not see, or could not read, in any moment of the film at an address. */
  visibilityProblemsOf(address: string, size: { readonly width: number; readonly height: number }): Promise<string[]>;
  /** Errors of scripts and of the console since the last call. */
  takeProblems(): readonly string[];
}

/** Builds the page into a folder of its own, and opens it from there as a file. */
export async function openFromDisk(): Promise<BuiltPage> {
  const folder = await mkdtemp(join(tmpdir(), 'sendonce-page-'));
  const html = await buildPage();
  await writeFile(join(folder, 'index.html'), html);
  await writeFile(join(folder, 'course.html'), '<iframe src="index.html#break-it" width="700" height="500"></iframe>');
  const browser = await chromium.launch({ executablePath: provideProgram(programs.chromium), args: chromiumArguments });
  const url = pathToFileURL(join(folder, 'index.html')).href;
  const problems: string[] = [];
  const open = async (address: string, options: BrowserContextOptions, isReal: boolean): Promise<ShownPage> => {
    const context = await browser.newContext(options);
    context.setDefaultTimeout(60_000);
    if (!isReal) {
      await context.clock.install({ time: 0 });
      await context.clock.pauseAt(1_000);
    }
    const page = await context.newPage();
    page.on('pageerror', (error) => problems.push(String(error)));
    page.on('console', (message) => {
      if (message.type() === 'error') problems.push(message.text());
    });
    const shown = new ShownPage(page, url);
    await shown.goTo(address);
    return shown;
  };
  /** One page for all scenes. */
  let looked: Promise<ShownPage> | null = null;
  return {
    html,
    url,
    takeProblems: () => problems.splice(0),
    open: (address, options = {}) => open(address, options, false),
    openInRealTime: (address, options = {}) => open(address, options, true),
    async visibilityProblemsOf(address, size) {
      looked ??= open('', {}, true);
      const { page } = await looked;
      await page.setViewportSize(size);
      await page.evaluate(hasTakenSize, size.width);
      return page.evaluate(visibilityProblems, address);
    },
    async [Symbol.asyncDispose]() {
      await browser.close();
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** The stage learns its new size with the first frame that has it, and is drawn in the next. */
async function hasTakenSize(width: number): Promise<void> {
  const frame = () => new Promise(requestAnimationFrame);
  while (innerWidth !== width) await frame();
  await frame();
  await frame();
}

/** Shorter than any sentence stands there. */
const stepMs = 300;
const filmMsMax = 60_000;

/** The page, as a person sees and breaks it. */
export class ShownPage implements AsyncDisposable {
  readonly page: Page;
  readonly #url: string;

  constructor(page: Page, url: string) {
    this.page = page;
    this.#url = url;
  }

  /** Loads the page anew: it has forgotten what was done before. */
  async goTo(address: string): Promise<void> {
    // What differs in the part behind `#` alone is no new page.
    await this.page.goto('about:blank');
    await this.page.goto(this.#url + address);
    await this.page.locator('.sprite').first().waitFor();
  }

  /** Read in the page: `page.url()` follows `history.replaceState` only when the browser's event has arrived. */
  address(): Promise<string> {
    return this.page.evaluate(() => location.hash);
  }

  /** Stops the film at a time of its own clock. */
  async stopAt(filmMs: number): Promise<void> {
    await this.page.evaluate((ms) => {
      const time = document.querySelector<HTMLInputElement>('#time')!;
      time.value = String(ms);
      time.dispatchEvent(new Event('input'));
    }, filmMs);
  }

  /** Stops the film when something of that look is on the stage: in the middle of its way, or so long after its beginning. */
  async stopWith(looks: string, afterMs = 300): Promise<void> {
    await this.page.evaluate(
      ([selector, after]) => {
        const time = document.querySelector<HTMLInputElement>('#time')!;
        for (let ms = 0; ms <= Number(time.max); ms += 50) {
          time.value = String(ms);
          time.dispatchEvent(new Event('input'));
          if (ms > 400 && document.querySelector(selector) !== null) {
            time.value = String(ms + after);
            time.dispatchEvent(new Event('input'));
            return;
          }
        }
        throw new Error(`There never was ${selector}.`);
      },
      [looks, afterMs] as const,
    );
  }

  /** Waits until the address says that these were broken, and nothing else. */
  async hasBroken(...faults: readonly string[]): Promise<void> {
    const words = faults.map((fault) => `${fault}@\\d+`);
    await this.page.waitForURL(({ hash }) => new RegExp(`\\?${words.join('&')}$`).test(hash));
  }

  async says(text: string | RegExp): Promise<void> {
    await this.shows(this.page.locator('#say').filter({ hasText: text }));
  }

  /** Lets the film run until that is to be seen. */
  async shows(wanted: Locator): Promise<void> {
    for (let ms = 0; ms < filmMsMax; ms += stepMs) {
      if (await wanted.first().isVisible()) return;
      await this.page.clock.runFor(stepMs);
    }
    throw new Error(`The film went on for ${filmMsMax} ms without ${wanted}.`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.page.context().close();
  }
}
