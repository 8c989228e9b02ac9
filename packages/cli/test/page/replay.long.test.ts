import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { logger } from '../command.testkit.ts';
import { mirroredDeadLetters } from '../mirrored-dead-letters.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { clickLater } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

test('a replay with risks needs consent, which is for one preview only', { timeout: 240_000 }, async () => {
  const cluster = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, 'billing.dlq': {} } });
  await using address = await cluster.listen();
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  const headers = {
    'parked-topic': 'orders',
    'parked-partition': '0',
    'parked-offset': '0',
    'parked-group': 'billing',
  };
  for (const value of ['charged', 'refunded']) await producer.send({ topic: 'orders', key: 'order-1', value });
  await producer.send({ topic: 'billing.dlq', key: 'order-1', value: 'charged', headers });
  await using ui = await startUi(['--allow-changes', '--timeout', '30'], { KAFKA_BROKERS: address.brokers.join() });
  await using browser = await launchBrowser();
  const page = await browser.newPage();
  page.setDefaultTimeout(90_000);
  await page.goto(ui.url);

  await page.getByRole('button', { name: /^Replay the dead letter/ }).click();
  await page.getByText(/1 dead letter from "orders" would run after later events/).waitFor();
  const replay = page.getByRole('dialog').getByRole('button', { name: 'Replay' });
  expect(await replay.isDisabled()).toBe(true);
  for (const risk of ['out-of-order', 'unread']) await page.getByLabel(`Accept ${risk}`).check();
  await page.getByLabel('For another group').fill('billing-2');
  await page.keyboard.press('Tab');
  await page.getByText(/Group "billing-2" has no member and no/).waitFor();
  expect(await replay.isDisabled()).toBe(true);
  await page.getByLabel('Accept unread').check();
  expect(await replay.isDisabled()).toBe(true);
  await page.getByLabel('Accept out-of-order').check();
  await clickLater(replay);
  await page.getByText('Replayed 1 dead letter.').waitFor();
  expect(cluster.records('orders').at(-1)!.headers['sendonce-replay-for']).toMatch(/:billing-2$/);
});

test('the page marks dead letters of unknown state, and replays one of them', { timeout: 240_000 }, async () => {
  const { mirror } = await mirroredDeadLetters();
  await using ui = await startUi(['--allow-changes', '--timeout', '30'], mirror.environment);
  await using browser = await launchBrowser();
  const page = await browser.newPage();
  page.setDefaultTimeout(90_000);
  await page.goto(ui.url);

  await page.getByRole('button', { name: 'Replay the dead letter from orders:0:1' }).click();
  expect(await page.getByText('Unknown state', { exact: true }).count()).toBe(3);
  await page.getByLabel('Accept unread').check();
  await clickLater(page.getByRole('dialog').getByRole('button', { name: 'Replay' }));
  await page.getByText('Replayed 1 dead letter.').waitFor();
  expect(mirror.replayed()).toEqual(['b']);
});
