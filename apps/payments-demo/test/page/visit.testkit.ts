import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { type ShownSystem, showSystem } from './page.testkit.ts';

/** One system for a test file, and its page anew for each test. */
export class Visit {
  shown!: ShownSystem;
  page!: Page;

  constructor() {
    let browser: Browser;
    beforeAll(async () => {
      const executablePath = provideProgram(programs.chromium);
      [this.shown, browser] = await Promise.all([
        showSystem(),
        chromium.launch({ executablePath, args: chromiumArguments }),
      ]);
    });
    afterAll(async () => {
      await browser?.close();
      await this.shown?.system.close();
    });
    beforeEach(async () => {
      this.page = await browser.newPage({ viewport: { width: 1_280, height: 800 } });
      this.page.setDefaultTimeout(45_000);
      await this.page.goto(this.shown.url);
      await this.page.locator('.sprite').first().waitFor({ state: 'attached' });
    });
    afterEach(() => this.page.close());
  }

  says(text: string): Promise<void> {
    return this.page.locator('#say').filter({ hasText: text }).waitFor();
  }

  /** Presses a button of the sheet, as soon as it is enabled. */
  async breaks(action: string): Promise<void> {
    await this.page.locator('#faults').click();
    await this.page.getByRole('button', { name: 'More' }).click();
    await this.page.locator(`[data-action="${action}"]`).click();
  }
}
