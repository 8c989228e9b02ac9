import { once } from 'node:events';
import { createClient } from '@sendonce/client';
import { UnprocessableError } from '@sendonce/consumer';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createDatabase, logger } from '../command.testkit.ts';
import { definitionFlag } from '../config.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

let postgres: PostgresService;
let browser: Browser;
beforeAll(async () => {
  [postgres, browser] = await Promise.all([startPostgres(), launchBrowser()]);
});
afterAll(() => Promise.all([browser?.close(), postgres?.close()]));

const pollOptions = { timeout: 90_000, interval: 500 };
const testOptions = { timeout: 240_000 };
let databases = 0;

async function start(...args: string[]) {
  const topics = { orders: { maxMessageBytes: 2_000 }, others: {}, 'billing.dlq': {} };
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const { url, pool } = await createDatabase(postgres, `story_${process.pid}_${++databases}`);
  const client = await createClient({ kafka, postgres: pool, logger });
  onTestFinished(() => client.close());
  const config = definitionFlag('orders', 'placed', 'cancelled', 'payable', 'shipped', 'paid', 'overdue');
  const ui = await startUi([...args, config, '--timeout', '30'], {
    KAFKA_BROKERS: address.brokers.join(),
    DATABASE_URL: url,
  });
  onTestFinished(() => ui[Symbol.asyncDispose]());
  const page = await browser.newPage();
  onTestFinished(() => page.close());
  page.setDefaultTimeout(pollOptions.timeout);
  /** Opens a key's story, and waits until its summary has these lines. */
  const expectSummary = async (key: string, lines: readonly unknown[]): Promise<void> => {
    const read = async (): Promise<string[]> => {
      await page.goto('about:blank');
      await page.goto(`${ui.url}#key=${key}`);
      const summary = page.getByRole('region', { name: 'Summary' });
      await summary.waitFor();
      return summary.locator('p').allTextContents();
    };
    await expect.poll(read, pollOptions).toEqual(lines);
  };
  return { client, page, url: ui.url, expectSummary };
}

const overflowOf = (page: Page): Promise<number> =>
  page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

test('an order’s page tells its story by types and times, and says what to do', testOptions, async () => {
  const { client, page, expectSummary } = await start('--allow-changes');
  await client.consume({
    ...{ groupId: 'billing', topics: ['orders'], holdKeys: true },
    async handle({ key }, { call }) {
      const never = async ({ signal }: { signal: AbortSignal }): Promise<never> => {
        if (!signal.aborted) await once(signal, 'abort');
        throw signal.reason;
      };
      if (String(key) === 'unsettled') await call('charge', never, { timeoutMs: 200 }).catch(() => {});
      if (String(key) !== 'stuck') return;
      await call('charge', async () => 'private');
      throw new RangeError('No tax rate');
    },
  });
  const startMs = Date.now() - 600_000;
  const send = (key: string, type: string, afterMs = 0) =>
    client.producer.send({
      ...{ topic: 'orders', key, timestamp: startMs + afterMs },
      value: JSON.stringify({ type, card: 'private' }),
    });
  await send('fine', 'placed');
  await send('fine', 'cancelled', 125_000);
  await send('stuck', 'payable');
  await send('stuck', 'shipped', 40);
  await client.publish({ topic: 'orders', key: 'stuck', value: { type: 'overdue' }, delayMs: 9_000_000 });
  await send('unsettled', 'payable');
  const hostile = `<img src=x>\u202e${'long'.repeat(100)}`;
  await client.consume({ groupId: 'audit', topics: ['others'], handle() {} });
  await client.producer.send({ topic: 'others', key: 'hostile', value: '{}', headers: { ce_type: hostile } });

  const nothingToDo = 'None of these events is stuck or failing, so there is nothing to do.';
  await expectSummary('fine', ['placed → cancelled', nothingToDo]);
  const steps = page.getByRole('list', { name: 'Timeline' });
  expect(await steps.getByRole('heading').allTextContents()).toEqual(['placed', 'cancelled']);
  expect(await steps.locator('.when strong').allTextContents()).toEqual(['2m 5s later']);
  await page.getByLabel('Period').selectOption('1h');
  await page.getByText('None of these events is stuck or failing, but there may be others.').waitFor();

  await expectSummary('stuck', [
    'payable → shipped',
    'payable is stuck in group billing. Its call "charge" has had an effect.',
    'shipped waits in group billing.',
    expect.stringMatching(/^overdue has not happened yet, and is due in 2h 2\dm\.$/),
  ]);
  const text = await steps.textContent();
  expect(text).toMatch(
    /payable.*does not repeat a call.*What to do: .*Remove the cause.*Or press Skip.*shipped.*overdueScheduled/,
  );
  expect(text).not.toMatch(/private|sendonce skip/);

  await expectSummary('unsettled', [
    'payable',
    'payable was handled in group billing without the result of its call "charge".',
  ]);
  expect(await steps.textContent()).toMatch(/Handled.*Call charge was recorded.*What to do: Ask the provider/);

  await page.setViewportSize({ width: 320, height: 700 });
  await expectSummary('hostile', [`${hostile.slice(0, 99).replace('\u202e', '\\u{202e}')}…`, nothingToDo]);
  expect([await page.locator('main img').count(), await overflowOf(page)]).toEqual([0, 0]);
});

/** Seven dead letters of five events, a failed row and a delayed event. */
async function startWithTrouble(...args: string[]) {
  const started = await start(...args);
  const { client, page, url } = started;
  const handle = () => Promise.reject(new UnprocessableError('No account'));
  const consumer = await client.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'billing.dlq',
    handle,
  });
  for (const id of [1, 2, 2, 3, 4, 4, 5])
    await client.publish({
      topic: 'orders',
      key: `order-${id}`,
      idempotencyKey: `paid-${id}`,
      value: { type: 'paid' },
    });
  await client.idle();
  await consumer.close();
  await client.publish([
    { topic: 'orders', key: 'order-6', value: 'x'.repeat(5_000) },
    { topic: 'orders', key: 'order-7', value: { type: 'overdue', card: 'private' }, delayMs: 9_000_000 },
  ]);
  await page.goto(url);
  for (const name of [/^Retry row/, /^Replay the dead letter/])
    await page.getByRole('button', { name }).first().waitFor();
  return started;
}

test('the lists show types and copies, and the advice names buttons instead of commands', testOptions, async () => {
  const { page } = await startWithTrouble('--allow-changes');
  const letters = page.getByRole('region', { name: 'Dead letters' });
  await letters.getByText('7 dead letters are 5 events').waitFor();
  expect(await letters.locator('.type').allTextContents()).toEqual(Array(7).fill('paid'));
  const copies = letters.getByRole('row').filter({ hasText: 'A copy' });
  expect(await copies.allTextContents()).toEqual([
    expect.stringMatching(/^order-2.*It is the same event as orders:0:\d/),
    expect.stringMatching(/^order-4/),
  ]);
  expect(await page.getByRole('region', { name: 'Delayed events' }).textContent()).toMatch(/order-7overdue.*due in 2h/);
  expect(await page.content()).not.toContain('private');

  const problems = await page.getByRole('region', { name: 'Problems' }).textContent();
  expect(problems).toMatch(/press Retry.*press Replay/);
  expect(problems).not.toContain('sendonce');
  await copies
    .getByRole('button', { name: /^Replay/ })
    .first()
    .click();
  await page.getByRole('dialog').getByText('replay them with "For another group", which').waitFor();
});

test(
  'no button touches its table’s edge, the filter’s placeholder fits, and no arrow covers a heading',
  testOptions,
  async () => {
    const { page } = await startWithTrouble();
    await page.getByText('The buttons work once "sendonce ui" runs with --allow-changes.').first().waitFor();
    for (const width of [1_240, 910, 375, 320]) {
      await page.setViewportSize({ width, height: 800 });
      const faults = await page.evaluate(() => {
        const all = (selector: string): Element[] => [...document.querySelectorAll(selector)];
        const touching = all('td button').filter(
          (button) =>
            button.closest('table')!.getBoundingClientRect().right - button.getBoundingClientRect().right < 12,
        );
        const cut = all('.heading input').filter((input) => {
          const { font, paddingLeft } = getComputedStyle(input);
          const pen = Object.assign(document.createElement('canvas').getContext('2d')!, { font });
          const { placeholder, type } = input as HTMLInputElement;
          // A search field keeps room for its clear button.
          const room = input.clientWidth - 2 * Number.parseFloat(paddingLeft) - (type === 'search' ? 16 : 0);
          return pen.measureText(placeholder).width > room;
        });
        const covered = all('.stage + .stage').filter((stage) => {
          const { content, top, height } = getComputedStyle(stage, '::before');
          return content !== 'none' && Number.parseFloat(top) + Number.parseFloat(height) > 0;
        });
        return [...touching, ...cut, ...covered].map((each) => each.outerHTML.slice(0, 80));
      });
      expect([faults, await overflowOf(page)], `${width} pixels`).toEqual([[], 0]);
    }
  },
);
