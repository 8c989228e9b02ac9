import { setTimeout as delay } from 'node:timers/promises';
import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { type Link, startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { logger } from '../command.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { clickLater, openPage, startDeadLetters } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

let browser: Browser;
beforeAll(async () => {
  browser = await launchBrowser();
});
afterAll(() => browser?.close());

const testOptions = { timeout: 480_000 };

const badge = (page: Page, text: RegExp): Promise<void> => page.getByRole('banner').getByText(text).waitFor();
const allClears = (page: Page): Promise<string[]> =>
  page.getByText(/Live at|No problems|nothing to do|No event with/).allTextContents();

test('a story goes on after a slow read, and is not called live meanwhile', testOptions, async () => {
  const { ui, producer } = await startDeadLetters(1);
  const page = await openPage(browser, `${ui.url}#key=order-0`);
  await page.getByText('Found 1 event').waitFor();
  await badge(page, /^Live/);
  const slow = Promise.withResolvers<void>();
  await page.route(/api\/find/, (route) => slow.promise.then(() => route.continue()));
  await badge(page, /^(Waiting|Last read)/);
  slow.resolve();
  // The slow read has ended, so only a later one can find the next event.
  await badge(page, /^(Slow|Live)/);
  await producer.send({ topic: 'orders', key: 'order-0', value: '{}' });
  await page.getByText('Found 2 events').waitFor();
  await badge(page, /^Live/);
});

test('the page says that its own server hangs, and recovers without a reload', testOptions, async () => {
  const { ui } = await startDeadLetters(1);
  let hangs = false;
  await using proxy = await startTcpProxy(ui.url, { onLink: (link) => hangs && link.silence() });
  const page = await openPage(browser, proxy.url);
  const dialog = page.getByRole('dialog');
  await badge(page, /^Live/);
  await page.getByRole('button', { name: /^Discard all/ }).click();
  await dialog.getByText('1 dead letter.').waitFor();

  hangs = true;
  for (const link of proxy.links) link.silence();
  await clickLater(dialog.getByRole('button', { name: 'Discard' }));
  await dialog.getByText(/does not respond.*may have been made/).waitFor();
  await clickLater(dialog.getByRole('button', { name: 'Close' }));
  await page
    .getByText(/does not respond.*out of date/)
    .first()
    .waitFor();
  expect(await allClears(page)).toEqual([]);
  // The silenced connections stay open, so only a new request can succeed.
  hangs = false;
  await badge(page, /^Live/);
});

test(
  'with real Kafka that is slow, silent or down, the page says so, and shows each late answer',
  testOptions,
  async () => {
    let fault: (link: Link) => void = () => {};
    await using proxy = await startTcpProxy(() => kafka.proxiedPorts[0]!, { onLink: (link) => fault(link) });
    await using kafka = await startKafka({ advertise: [proxy.port] });
    await kafka.createTopic({ topic: 'orders', partitions: 1 });
    const transport = createKafkaTransport({ brokers: [...kafka.bootstrap] });
    await using producer = await createProducer({ transport, logger });
    const place = () => producer.send({ topic: 'orders', key: 'order-1', value: '{}' });
    const inject = (next: typeof fault): void => {
      fault = next;
      for (const link of proxy.links) next(link);
    };
    const heal = (): void => {
      fault = () => {};
      for (const link of proxy.links) link.cut();
    };
    await place();
    await using ui = await startUi([], { KAFKA_BROKERS: proxy.address });
    const [overview, story] = [await openPage(browser, ui.url), await openPage(browser, `${ui.url}#key=order-1`)];
    const both = (text: RegExp) => Promise.all([badge(overview, text), badge(story, text)]);
    const expectNoAllClear = async () => expect([await allClears(overview), await allClears(story)]).toEqual([[], []]);
    await both(/^Live/);
    await overview.getByText('No problems.').waitFor();

    inject((link) => {
      const pass = link.onResponse;
      link.onResponse = (bytes) => delay(1_000).then(() => pass(bytes));
    });
    await both(/^(Waiting|Slow)/);
    await place();
    await Promise.all([overview.getByText('up to 2 records').waitFor(), story.getByText('Found 2 events').waitFor()]);
    await overview.getByText(/No problems as of .* respond slowly/).waitFor();
    expect(await overview.getByText(/Live at|Cannot read/).count()).toBe(0);
    heal();
    await both(/^Live/);

    inject((link) => link.silence());
    await both(/^Waiting/);
    await expectNoAllClear();
    await Promise.all(
      [overview, story].map((page) => page.getByRole('alert').getByText('Cannot read Kafka').waitFor()),
    );
    await expectNoAllClear();
    heal();
    await both(/^Live/);

    await kafka.kill(kafka.brokerIds[0]!);
    await Promise.all(
      [overview, story].map((page) => page.getByRole('alert').getByText('Cannot read Kafka').waitFor()),
    );
    await both(/^Incomplete/);
    await expectNoAllClear();
    await kafka.restart(kafka.brokerIds[0]!);
    await both(/^Live/);
    await overview.getByText('No problems.').waitFor();
  },
);
