import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createWorkspace } from '../dev/workspace.testkit.ts';
import { openPage, startDeadLetters } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

let browser: Browser;
beforeAll(async () => {
  browser = await launchBrowser();
});
afterAll(() => browser?.close());

const testOptions = { timeout: 400_000 };

/** The page's clock stands still between the steps of a test, so a slow machine makes no double click slow. */
async function open(url: string, width: number) {
  const page = await openPage(browser, url, { viewport: { width, height: 800 }, hasTouch: true });
  const changes: string[] = [];
  page.on('request', (request) => request.method() === 'POST' && changes.push(request.postData() || request.url()));
  let nowMs = Date.now();
  const pause = (): Promise<void> => {
    nowMs += 2_000;
    return page.clock.setFixedTime(nowMs);
  };
  await pause();
  return { page, changes, pause };
}

/** Clicks where the pointer is. The browser gives the second click of a double click the count 2. */
async function click({ mouse }: Page, clickCount: number): Promise<void> {
  await mouse.down({ clickCount });
  await mouse.up({ clickCount });
}

async function centreOf(locator: Locator): Promise<[x: number, y: number]> {
  const { x, y, width, height } = (await locator.boundingBox())!;
  return [x + width / 2, y + height / 2];
}

test('the second click of a double click neither answers a question nor hides its result', testOptions, async () => {
  const { ui } = await startDeadLetters(17);
  const { page, changes, pause } = await open(ui.url, 390);
  const dialog = page.getByRole('dialog');
  const opener = page.getByRole('button', { name: /^Discard all/ });
  const ask = async (press: () => Promise<void>): Promise<void> => {
    await pause();
    await press();
    await dialog.getByText('17 dead letters.').waitFor();
  };

  for (const name of ['Discard', 'Cancel']) {
    const answer = dialog.getByRole('button', { name });
    await ask(() => opener.click());
    const [x, y] = await centreOf(answer);
    await page.keyboard.press('Escape');
    // Puts the button where that answer will be, as some widths and scroll positions do.
    await opener.evaluate(
      ({ style }, at) => Object.assign(style, { position: 'fixed', translate: '-50% -50%', ...at }),
      { left: `${x}px`, top: `${y}px` },
    );
    const ways = {
      'a double click': () => click(page, 2),
      'a slow double click': () => pause().then(() => click(page, 2)),
      'two clicks': () => click(page, 1),
      'two taps': () => page.touchscreen.tap(x, y),
    };
    for (const [way, again] of Object.entries(ways)) {
      await ask(() => (way === 'two taps' ? page.touchscreen.tap(x, y) : page.mouse.click(x, y)));
      await again();
      const focused = await dialog.locator(':focus').allTextContents();
      expect({ changes, focused }, `${way} on ${name}`).toEqual({ changes: [], focused: ['Cancel'] });
      await page.keyboard.press('Escape');
    }
  }

  await ask(() => opener.click());
  await pause();
  await dialog.getByRole('button', { name: 'Discard' }).click();
  await dialog.getByText('Discarded 17 dead letters.').waitFor();
  await dialog.getByRole('button', { name: 'Close' }).hover();
  await click(page, 2);
  expect([await dialog.count(), changes.length]).toEqual([1, 1]);
});

test('a button of dev acts once, and only on the row at which it was aimed', testOptions, async () => {
  const { root, service, write, sendonce } = await createWorkspace();
  const reminders = `for (const id of ['a', 'b', 'c', 'd'])
    await client.publish(orders.event('due', { id }, { delayMs: 3_600_000, idempotencyKey: 'remind-' + id }));`;
  write('service.mjs', readFileSync(join(root, 'service.mjs'), 'utf8').replace('const reminder', `${reminders} $&`));
  const shop = service('shop', 'first');
  await shop.prints('Page');
  const { page, changes, pause } = await open(/http:\S+/.exec(shop.all)![0], 1280);
  const rowOf = (id: string): Locator => page.getByRole('row').filter({ hasText: `remind-${id}` });
  const runNow = (id: string): Locator => rowOf(id).getByRole('button', { name: 'Run now' });
  await rowOf('one').waitFor();
  await page.getByText('No problems.').waitFor();
  await page.setViewportSize({ width: 1280, height: 1600 });

  await runNow('a').click();
  await rowOf('a').waitFor({ state: 'detached' });
  expect(await runNow('b').evaluate((button) => button.matches(':hover'))).toBe(true);
  await click(page, 2);
  await click(page, 1);
  expect(changes).toEqual(['remind-a']);
  await page.getByRole('status').getByText('remind-a is due now').waitFor();

  // Another event leaves the list just before a single click.
  await pause();
  await sendonce(['outbox', 'run-now', 'remind-b']);
  await rowOf('b').waitFor({ state: 'detached' });
  await click(page, 1);
  expect(changes).toEqual(['remind-a']);
  await pause();
  await click(page, 1);
  await shop.prints('handled due c');
  expect(changes.splice(0)).toEqual(['remind-a', 'remind-c']);

  await page.getByRole('link', { name: 'orders', exact: true }).click();
  const again = page.getByRole('row').filter({ hasText: 'secret-card' }).last().getByText('Send again');
  const send = page.getByRole('button', { name: 'Send event' });
  await page.getByLabel('Value', { exact: true }).fill('{"type":"due","id":"e"}');
  const enter = (): Promise<void> => page.keyboard.down('Enter');
  for (const button of [again, send])
    for (const [first, second] of [
      [() => button.click(), () => click(page, 2)],
      [() => button.press('Enter'), () => button.press('Enter')],
      [() => button.focus().then(enter), () => pause().then(enter)],
    ]) {
      await pause();
      const answered = page.waitForResponse((response) => response.request().method() === 'POST');
      await first!();
      await answered;
      await page.getByText('Sending…').waitFor({ state: 'detached' });
      await second!();
      await page.keyboard.up('Enter');
      expect(changes.splice(0), `${button} after ${first}`).toHaveLength(1);
    }
});
