// Retakes the README's picture of `sendonce ui`: a shop with a dead letter, a failed row and a group that waits for a deploy.

import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Pool } from 'pg';
import { startUi } from '../ui.testkit.ts';
import { launchBrowser, shopTopics, startShop } from './shop.testkit.ts';

const kafka = createMemoryCluster({ profile: 'kafka-4', topics: shopTopics });
const [address, postgres, browser] = await Promise.all([kafka.listen(), startPostgres(), launchBrowser()]);
try {
  const admin = new Pool({ connectionString: postgres.url });
  await admin.query('CREATE DATABASE shop').finally(() => admin.end());
  await using shop = await startShop(address.brokers, postgres.url.replace(/postgres$/, 'shop'));
  await shop.causeTrouble('order-42');
  await using ui = await startUi(['--allow-changes'], shop.environment);
  const page = await browser.newPage({ viewport: { width: 1_240, height: 796 } });
  await page.goto(ui.url);
  // Long enough for the charts to show something.
  for (let order = 100; order < 180; order++) await Promise.all([shop.place(`order-${order}`), delay(200)]);
  await page.getByRole('heading', { name: 'Failed outbox rows' }).waitFor();
  await page.getByRole('link', { name: 'Show the event' }).waitFor();
  await page.screenshot({ path: join(import.meta.dirname, '../../../../docs/images/ui.png') });
} finally {
  await Promise.all([browser.close(), address.close(), postgres.close()]);
}
