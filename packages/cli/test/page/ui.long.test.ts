import { createClient } from '@sendonce/client';
import { createProducer } from '@sendonce/producer-core';
import { createTopics, type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { ConfigResourceTypes } from 'kafkajs';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createDatabase, logger } from '../command.testkit.ts';
import { definitionFlag } from '../config.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { clickLater } from './page.testkit.ts';
import { launchBrowser, shopTopics, startShop } from './shop.testkit.ts';

let kafka: KafkaCluster;
let postgres: PostgresService;
let browser: Browser;
beforeAll(async () => {
  [kafka, postgres, browser] = await Promise.all([startKafka(), startPostgres(), launchBrowser()]);
});
afterAll(() => Promise.all([browser?.close(), kafka?.stop(), postgres?.close()]));

const pollOptions = { timeout: 90_000, interval: 500 };
const phone = { viewport: { width: 360, height: 740 }, colorScheme: 'dark', timezoneId: 'Asia/Tokyo' } as const;
const markup = '<img src=x onerror=alert(1)></script><script>alert(2)</script>';
const key = `order-42 ${markup} "'&#?%`;

/** `faults` collects script errors, alerts, violations of the content security policy, and requests to other addresses. */
async function open(url: string, options: BrowserContextOptions = {}) {
  const page = await browser.newPage(options);
  onTestFinished(() => page.close());
  page.setDefaultTimeout(pollOptions.timeout);
  const faults: string[] = [];
  page.on('pageerror', (error) => faults.push(error.message));
  page.on('dialog', (dialog) => faults.push(dialog.message()));
  page.on('console', (message) => /Content Security|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on('request', (request) => request.url().startsWith(url) || faults.push(request.url()));
  await page.goto(url);
  return { page, faults };
}

const overflowOf = (page: Page): Promise<number> =>
  page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

/** Waits until the timeline has these states, apart from `In Kafka`. */
async function expectStates(page: Page, wanted: readonly string[]): Promise<void> {
  const states = async (): Promise<string[]> => {
    const searched = page.waitForEvent('requestfinished', (request) => request.url().includes('api/find'));
    await page.getByRole('button', { name: 'Search again' }).click();
    await searched;
    return (await page.locator('.timeline .badge').allTextContents()).filter((state) => state !== 'In Kafka').sort();
  };
  await expect.poll(states, pollOptions).toEqual(wanted.toSorted());
}

/** By keyboard alone. */
async function confirm(page: Page, button: RegExp, result: string): Promise<void> {
  await page.getByRole('button', { name: button }).press('Enter');
  await page.getByRole('button', { name: 'Cancel' }).waitFor();
  await page.getByText('Counting…').waitFor({ state: 'detached' });
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await expect
    .poll(() => page.locator('dialog .notice').allTextContents(), pollOptions)
    .toEqual([expect.stringContaining(result)]);
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await page.locator('main:focus-within').count()).toBe(1);
}

test('a poison message, a failed row and a new event type are found by a hostile key, and fixed', {
  timeout: 480_000,
}, async () => {
  await createTopics(
    kafka.bootstrap,
    Object.entries(shopTopics).map(([topic, { partitions }]) => ({ topic, partitions })),
  );
  const limitInvoices = (bytes: number) =>
    withAdmin(kafka.bootstrap, (admin) =>
      admin.alterConfigs({
        validateOnly: false,
        resources: [
          {
            type: ConfigResourceTypes.TOPIC,
            name: 'invoices',
            configEntries: [{ name: 'max.message.bytes', value: `${bytes}` }],
          },
        ],
      }),
    );
  await limitInvoices(shopTopics.invoices.maxMessageBytes);
  await using shop = await startShop(kafka.bootstrap, postgres.url);
  await shop.causeTrouble(key, `${markup} \u202egnp.exe ${'long'.repeat(100)}`);
  await using readOnly = await startUi(['--timeout', '30'], shop.environment);
  const config = definitionFlag('shipments', 'shipped');
  await using ui = await startUi(['--allow-changes', '--timeout', '30', config], shop.environment);

  const small = await open(readOnly.url, phone);
  for (const name of [/^Retry row/, /^Replay the dead letter/, /^Discard all/])
    expect(await small.page.getByRole('button', { name }).isDisabled()).toBe(true);
  expect(await overflowOf(small.page)).toBe(0);
  const problems = small.page.getByRole('region', { name: 'Problems' });
  await problems.getByText(/blocked by UNKNOWN_EVENT_TYPE .* at shipments:0:0 \(key order-42/).waitFor();
  expect(await small.page.locator('main h2').first().textContent()).toBe('Problems');
  expect(await small.page.locator('header').textContent()).toMatch(/Cluster \S{22} at .*Times in Asia\/Tokyo/);
  await problems.getByRole('link', { name: 'Show the event' }).click();
  await small.page.getByRole('list', { name: 'Timeline' }).getByText('UNKNOWN_EVENT_TYPE, at this event').waitFor();
  await small.page.goBack();
  await small.page.getByRole('link', { name: key }).first().click();
  await small.page.getByText('Dead-lettered').waitFor();
  expect([await overflowOf(small.page), small.faults]).toEqual([0, []]);
  await small.page.close();

  const { page, faults } = await open(ui.url);
  await page.getByRole('region', { name: 'Problems' }).getByText('It holds 1 dead letter.').waitFor();
  expect(await page.locator('.trouble h4 > :first-child').allTextContents()).toEqual(
    expect.arrayContaining(['postgres', 'billing.dlq']),
  );
  await page.getByRole('region', { name: 'Dead letters' }).getByText(markup).last().waitFor();
  await page.getByRole('region', { name: 'Dead letters' }).getByText('Call charge was recorded').waitFor();
  for (const press of ['Tab', 'Tab']) await page.keyboard.press(press);
  await page.keyboard.insertText(key);
  await page.keyboard.press('Enter');
  await expectStates(page, ['Dead-lettered', 'Handled', 'Failed in the outbox', 'Held back', 'Waiting', 'Scheduled']);
  const timeline = page.getByRole('list', { name: 'Timeline' });
  await timeline.getByText('Call charge was recorded').waitFor();
  const text = await timeline.textContent();
  expect(text).toContain(`NO_ACCOUNT: UnprocessableError: ${markup}`);
  expect(text).toContain('add "returned" to defineTopic and deploy');
  expect(text).not.toMatch(/\u202e|ch_81|total/);
  await page.getByLabel('Show values').click();
  await timeline.getByText(/ch_81.*\\u\{202e\}gnp/).waitFor();
  expect([await page.locator('main img, main script').count(), await overflowOf(page)]).toEqual([0, 0]);

  // Enter alone cancels.
  await page.getByRole('button', { name: /^Discard row/ }).press('Enter');
  await page.getByRole('dialog').getByText('cannot be undone').waitFor();
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor({ state: 'detached' });

  await page.getByRole('button', { name: /^Discard the dead letter/ }).click();
  await page.getByRole('dialog').getByText('This does not undo 1 recorded call').waitFor();
  await clickLater(page.getByRole('button', { name: 'Cancel' }));
  await page.getByRole('dialog').waitFor({ state: 'detached' });

  shop.fixBilling();
  await confirm(page, /^Replay the dead letter/, 'Replayed 1 dead letter.');
  await limitInvoices(1_000_000);
  await confirm(page, /^Retry row/, 'The relay will send 1 row again.');
  await shop.deployNewType();
  await expectStates(page, ['Replayed', ...Array(5).fill('Handled'), 'Scheduled']);
  await page.getByRole('link', { name: 'The path' }).click();
  await page.getByText('No problems.').waitFor();

  await limitInvoices(shopTopics.invoices.maxMessageBytes);
  await shop.client.publish([
    { topic: 'invoices', key: 'order-43', value: 'x'.repeat(5_000) },
    { topic: 'orders', key: Buffer.from([0xff, 0]), value: 'no JSON' },
  ]);
  await confirm(page, /^Discard row/, 'Discarded 1 row.');
  await page.getByLabel('Filter by group').fill('nobody');
  await page.getByText('No dead letter matches.').waitFor();
  await page.getByLabel('Filter by group').fill('billing');
  await confirm(page, /^Discard all .* with group billing/, 'Discarded 1 dead letter.');
  await page.getByText('No problems.').waitFor();
  expect(faults).toEqual([]);
});

async function startMemoryKafka(topics: Record<string, { partitions: number }>) {
  const cluster = createMemoryCluster({ profile: 'kafka-4', topics });
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  return { cluster, address, environment: { KAFKA_BROKERS: address.brokers.join() } };
}

test('it says what to do without data, without servers, and once the command has stopped', async () => {
  const { address, environment } = await startMemoryKafka({});
  const { url, pool } = await createDatabase(postgres, 'empty');
  await using ui = await startUi([], { ...environment, DATABASE_URL: url });
  const { page, faults } = await open(ui.url);
  for (const text of ['No outbox was found', 'No topics yet', 'No group yet']) await page.getByText(text).waitFor();

  await address.close();
  await pool.query('CREATE ROLE nobody');
  await page.getByRole('alert').getByText('Cannot read Kafka').waitFor();
  expect(await page.getByText(/No problems|No topics yet/).count()).toBe(0);
  await using refused = await startUi([], { ...environment, DATABASE_URL: url.replace('postgres@', 'nobody:secret@') });
  const other = await open(refused.url);
  await other.page.getByRole('alert').getByText('Cannot read Postgres').waitFor();
  expect(await other.page.content()).not.toContain('secret');

  await ui.stop();
  await page
    .getByRole('alert')
    .getByText(/does not respond.*out of date/)
    .waitFor();
  expect(faults).toEqual([]);
});

test('with 1,000 topics and 100,000 dead letters, it shows a few of each and reaches the rest', {
  timeout: 480_000,
}, async () => {
  const names = ['billing.dlq', ...Array.from({ length: 1_000 }, (_, index) => `topic-${index}`)];
  const { cluster, environment } = await startMemoryKafka(
    Object.fromEntries(names.map((name) => [name, { partitions: 1 }])),
  );
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  const send = (index: number) =>
    producer.send({
      topic: 'billing.dlq',
      key: `order-${index}`,
      value: '',
      headers: { 'parked-topic': 'topic-0', 'parked-partition': '0', 'parked-offset': `${index}` },
    });
  for (let first = 0; first < 100_000; first += 10_000)
    await Promise.all(Array.from({ length: 10_000 }, (_, index) => send(first + index)));
  await using ui = await startUi(['--timeout', '30'], environment);
  const { page, faults } = await open(ui.url);
  await page.getByText('100,000 dead letters').waitFor();
  await page.getByRole('link', { name: 'order-19' }).waitFor();
  await page.getByRole('button', { name: 'Next' }).click();
  await page.getByRole('link', { name: 'order-20' }).waitFor();
  expect(await page.locator('*').count()).toBeLessThan(1_000);
  await page.getByRole('button', { name: 'Show more (995 hidden)' }).waitFor();
  await page.getByLabel('Filter topics and groups').fill('topic-987');
  await expect.poll(() => page.locator('.card h4').allTextContents(), pollOptions).toEqual(['topic-987']);
  expect(faults).toEqual([]);
});

test('a waiting key is listed, and its event is skipped after its call is shown', async () => {
  const memory = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {} } });
  const address = await memory.listen();
  onTestFinished(() => address.close());
  const { url, pool } = await createDatabase(postgres, 'waiting_keys');
  await using client = await createClient({ kafka: memory, postgres: pool, logger });
  for (const value of ['placed', 'shipped']) await client.producer.send({ topic: 'orders', key, value });
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], holdKeys: true },
    async handle({ value }, { call }) {
      if (String(value) === 'shipped') return;
      await call('charge', async () => 'paid');
      throw new RangeError('No tax rate');
    },
  });
  const environment = { KAFKA_BROKERS: address.brokers.join(), DATABASE_URL: url };
  await using ui = await startUi(['--allow-changes', '--timeout', '30'], environment);
  const { page, faults } = await open(ui.url, phone);
  const waiting = page.getByRole('region', { name: 'Waiting keys' });
  await waiting.getByText('RangeError').waitFor();
  expect(await overflowOf(page)).toBe(0);
  await waiting.getByRole('button', { name: 'Skip orders:0:0 in billing' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Skipping does not undo its call "charge"').waitFor();
  await clickLater(dialog.getByRole('button', { name: 'Skip' }));
  await dialog.getByText('Skipped orders:0:0.').waitFor();
  await page.keyboard.press('Escape');
  await page.goto(`${ui.url}#${new URLSearchParams({ key })}`);
  await expectStates(page, ['Skipped', 'Handled']);
  expect(faults).toEqual([]);
});
