import { NotYetError } from '@sendonce/consumer';
import { startRedis } from '@sendonce/test-services/databases';
import { expect, test } from 'vitest';
import { startService } from '../calls.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { clickLater, openPage } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

test('the page pauses and resumes a group, and says in its own time zone when a held key is due', {
  timeout: 240_000,
}, async () => {
  await using redis = await startRedis();
  await using browser = await launchBrowser();
  const { client, environment, flags } = await startService({ redis });
  await client.ensureTopics({ refunds: {} });
  const at = new Date(Date.now() + 3_600_000);
  const handled: string[] = [];
  const consumer = await client.consume({
    ...{ groupId: 'billing', topics: ['orders', 'refunds'], holdKeys: true },
    handle({ key }) {
      if (String(key) === 'early') throw new NotYetError('The bank is closed.', { at });
      handled.push(String(key));
    },
  });
  const send = (topic: string, key: string) => client.publish({ topic, key, value: key, idempotencyKey: key });
  await send('orders', 'early');
  await using ui = await startUi([...flags, '--allow-changes'], environment);
  const timezoneId = 'Asia/Tokyo';
  const page = await openPage(browser, ui.url, { timezoneId, locale: 'en-GB' });
  const due = at.toLocaleTimeString('en-GB', { timeZone: timezoneId });
  const keys = page.getByRole('region', { name: 'Waiting keys' });
  await keys.getByText(due).waitFor();

  const dialog = page.getByRole('dialog');
  await page.getByRole('button', { name: 'Pause the group billing' }).click();
  await dialog.getByRole('combobox').selectOption('orders');
  await clickLater(dialog.getByRole('button', { name: 'Pause' }));
  await dialog.getByText('Paused orders in group billing.').waitFor();
  await page.keyboard.press('Escape');
  await page.getByText('an operator has paused billing').waitFor();
  await send('orders', 'order');
  await send('refunds', 'refund');
  await expect.poll(() => handled, { timeout: 60_000 }).toEqual(['refund']);
  expect(consumer.health().partitions.find(({ topic }) => topic === 'orders')).toMatchObject({ state: 'paused' });

  await clickLater(page.getByRole('button', { name: 'Resume the group billing' }));
  await clickLater(dialog.getByRole('button', { name: 'Resume' }));
  await dialog.getByText('Resumed group billing.').waitFor();
  await page.keyboard.press('Escape');
  await expect.poll(() => handled, { timeout: 60_000 }).toEqual(['refund', 'order']);

  await keys.getByRole('link', { name: 'early' }).click();
  expect(await page.getByText('is not due until').textContent()).toContain(due);
});
