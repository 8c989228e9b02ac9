import { startRedis } from '@sendonce/test-services/databases';
import { expect, onTestFinished, test, vi } from 'vitest';
import { billing, fails, startService, timedOut } from '../calls.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { clickLater, openPage } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

test('the page lists the calls of a group on Redis, and settles them in both ways', { timeout: 240_000 }, async () => {
  await using redis = await startRedis();
  await using browser = await launchBrowser();
  const { client, order, replay, environment, flags } = await startService({ redis });
  const markup = '<img src=x onerror=alert(1)>';
  const booked: unknown[] = [];
  await client.consume({
    ...billing,
    async handle({ value }, { call }) {
      if (String(value) === markup) await call('notify', fails(timedOut), { maxWaitMs: 0 }).catch(() => {});
      else booked.push(await call('charge', fails(timedOut)));
    },
  });
  await order('order-1', markup);
  // The list leaves out a call that is so young that it may be in flight.
  const now = Date.now;
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 120_000);
  onTestFinished(() => clock.mockRestore());
  await using ui = await startUi([...flags, '--allow-changes'], environment);
  const page = await browser.newPage();
  page.setDefaultTimeout(60_000);
  const faults: string[] = [];
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('dialog', (dialog) => faults.push(dialog.message()));
  await page.goto(ui.url);

  const calls = page.getByRole('region', { name: 'Unsettled calls' });
  const dialog = page.getByRole('dialog');
  await calls.getByText(`orders//${markup}`).waitFor();
  expect(await calls.getByRole('button').allTextContents()).toEqual(['Forget', 'Settle', 'Forget']);
  await page.setViewportSize({ width: 360, height: 740 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBe(0);

  await calls.getByRole('button', { name: /^Settle/ }).click();
  const confirm = dialog.getByRole('button', { name: 'Settle' });
  await dialog.getByRole('textbox').fill('{id:');
  expect(await confirm.isDisabled()).toBe(true);
  await dialog.getByText('This is not valid JSON').waitFor();
  await dialog.getByRole('textbox').fill('{"id":"ch_1"}');
  await clickLater(confirm);
  await dialog.getByText('Recorded the result').waitFor();
  await page.keyboard.press('Escape');

  await calls.getByRole('button', { name: /^Forget the call "notify"/ }).click();
  await clickLater(dialog.getByRole('button', { name: 'Forget' }));
  await dialog.getByText('Forgot the call').waitFor();
  await page.keyboard.press('Escape');
  clock.mockRestore();
  await replay();
  await calls.waitFor({ state: 'detached' });
  expect({ booked, faults }).toEqual({ booked: [{ id: 'ch_1' }], faults: [] });
});

test('the calls of discarded events are a problem on the page until each is forgotten, even a success', {
  timeout: 240_000,
}, async () => {
  await using redis = await startRedis();
  await using browser = await launchBrowser();
  const { client, idle, run, environment, flags } = await startService({ redis });
  await client.consume({
    ...billing,
    async handle({ key }, { call }) {
      await call('charge', String(key) === 'paid' ? () => 'ch_1' : fails(timedOut), { maxWaitMs: 0 });
      throw new Error('No invoice.');
    },
  });
  await client.publish(['paid', 'unanswered'].map((key) => ({ topic: 'orders', key, value: key })));
  await idle();
  await run('dead-letters discard billing.dlq --force');
  await using ui = await startUi([...flags, '--allow-changes'], environment);
  const page = await openPage(browser, ui.url, { viewport: { width: 360, height: 740 } });
  const [calls, dialog] = [page.getByRole('region', { name: 'Unsettled calls' }), page.getByRole('dialog')];
  for (const [key, left] of [
    ['paid', '2 calls'],
    ['unanswered', '1 call'],
  ] as const) {
    await page.getByText(`Events were skipped or discarded after ${left}`).waitFor();
    const row = calls.getByRole('row').filter({ has: page.getByRole('link', { name: key, exact: true }) });
    expect(await row.getByRole('button').allTextContents()).toEqual(['Forget']);
    await clickLater(row.getByRole('button'));
    await clickLater(dialog.getByRole('button', { name: 'Forget' }));
    await dialog.getByText('Forgot the call').waitFor();
    await page.keyboard.press('Escape');
  }
  await page.getByText('No problems').waitFor();
});
