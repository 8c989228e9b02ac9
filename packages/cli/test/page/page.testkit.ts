import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { onTestFinished } from 'vitest';
import { logger } from '../command.testkit.ts';
import { startUi } from '../ui.testkit.ts';

export async function openPage(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const page = await browser.newPage(options);
  onTestFinished(() => page.close());
  page.setDefaultTimeout(90_000);
  await page.goto(url);
  return page;
}

/** Clicks a second later by the page's clock. Playwright is quicker than a person, and its next click could count as a double click. */
export async function clickLater(button: Locator): Promise<void> {
  const page = button.page();
  await button.hover();
  await page.clock.setSystemTime((await page.evaluate(() => Date.now())) + 1_000);
  await button.click();
}

/** Serves the page for a cluster with so many dead letters, whose record keys are `order-0` and so on. */
export async function startDeadLetters(count: number) {
  const cluster = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, invoices: {}, 'billing.dlq': {} } });
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  const producer = await createProducer({ transport: cluster.transport(), logger });
  onTestFinished(() => producer.close());
  const origin = { 'parked-topic': 'orders', 'parked-partition': '0', 'parked-group': 'billing' };
  for (let index = 0; index < count; index++) {
    const record = { key: `order-${index}`, value: '{}' };
    await producer.send({ ...record, topic: 'orders' });
    await producer.send({ ...record, topic: 'billing.dlq', headers: { ...origin, 'parked-offset': `${index}` } });
  }
  const ui = await startUi(['--allow-changes', '--timeout', '30'], { KAFKA_BROKERS: address.brokers.join() });
  onTestFinished(() => ui[Symbol.asyncDispose]());
  return { ui, cluster, producer };
}
