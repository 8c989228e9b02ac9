import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openPage, startDeadLetters } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

let browser: Browser;
beforeAll(async () => {
  browser = await launchBrowser();
});
afterAll(() => browser?.close());

const testOptions = { timeout: 240_000 };
const pollOptions = { timeout: 30_000 };

test('a search ignores spaces around an ID and earlier filters, and names its own filters', testOptions, async () => {
  const { ui, producer } = await startDeadLetters(2);
  await producer.send({ topic: 'orders', key: 'order-0 ', value: '{"type":"padded"}' });
  const page = await openPage(browser, `${ui.url}#key=order-0&topic=invoices&since=1h`);
  const find = async (text: string, position: string): Promise<void> => {
    await page.getByRole('searchbox').fill(text);
    await page.keyboard.press('Enter');
    await page.getByRole('list', { name: 'Timeline' }).getByText(`${position} ·`).waitFor();
  };
  await page.getByText('Only the topic invoices and the last hour were searched.').waitFor();
  await page.getByRole('button', { name: 'Search everything' }).click();
  await page.getByText('Found 1 event').waitFor();
  await page.goBack();
  await page.getByText('Found 0 events').waitFor();
  await find(' order-1\t', 'orders:0:1');
  await find('order-0 ', 'orders:0:2');
  await find(' orders:0:0 ', 'orders:0:0');
});

test('Back and a confirmed change keep the user’s place, and an emptied page is left', testOptions, async () => {
  const { ui } = await startDeadLetters(22);
  const page = await openPage(browser, ui.url, { viewport: { width: 390, height: 700 } });
  const link = (key: string) => page.getByRole('link', { name: key, exact: true });
  const visit = async (key: string): Promise<void> => {
    await link(key).scrollIntoViewIfNeeded();
    const place = await link(key).boundingBox();
    await link(key).click();
    await page.getByText('Found 1 event').waitFor();
    expect(await page.evaluate(() => scrollY)).toBe(0);
    await page.goBack();
    await expect.poll(() => link(key).boundingBox(), pollOptions).toEqual(place);
  };
  const discard = async (offset: number): Promise<void> => {
    const button = page.getByRole('button', { name: `Discard the dead letter from orders:0:${offset}` });
    await button.press('Enter');
    await page.getByRole('dialog').getByText('1 dead letter.').waitFor();
    await page.getByRole('dialog').getByRole('button', { name: 'Discard' }).press('Enter');
    await page.getByText('Discarded 1 dead letter.').waitFor();
    await page.keyboard.press('Escape');
    await button.waitFor({ state: 'detached' });
  };
  await visit('order-15');
  await page.getByRole('button', { name: 'Next' }).click();
  await visit('order-21');

  await discard(20);
  await expect
    .poll(() => page.locator('tr:focus').allTextContents(), pollOptions)
    .toEqual([expect.stringContaining('order-21')]);
  await discard(21);
  await link('order-0').waitFor();
  expect(await page.getByText('No dead letter matches.').count()).toBe(0);
  expect(
    await page.getByRole('region', { name: 'Dead letters' }).evaluate((part) => part.matches(':focus-within')),
  ).toBe(true);
});
