import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createWorkspace, node } from '../dev/workspace.testkit.ts';
import { startOrders } from '../topic.testkit.ts';
import { startUi } from '../ui.testkit.ts';
import { clickLater, openPage } from './page.testkit.ts';
import { launchBrowser } from './shop.testkit.ts';

let browser: Browser;
beforeAll(async () => {
  browser = await launchBrowser();
});
afterAll(() => browser?.close());

const testOptions = { timeout: 400_000 };

async function open(url: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 320, height: 700 } });
  onTestFinished(() => page.close());
  page.setDefaultTimeout(90_000);
  await page.goto(url);
  await page.getByRole('link', { name: 'orders', exact: true }).click();
  return page;
}

test(
  'the page of dev sends and runs events, and shows why one fails until its handler is fixed',
  testOptions,
  async () => {
    const { root, service, write } = await createWorkspace();
    const edit = (file: string, from: string, to: string): void =>
      write(file, readFileSync(join(root, file), 'utf8').replace(from, to));
    const bug = "value.card === 'bad' ? Promise.reject(new Error('No <img src=x> rate')) : ";
    edit('service.mjs', '({ value }) => ', `({ value }) => ${bug}`);
    let shop = service('shop', 'first');
    await shop.prints('handled placed one');
    const page = await open(/http:\S+/.exec(shop.all)![0]);
    const form = page.getByRole('form');
    const send = async (value: object, result: string): Promise<void> => {
      await form.getByLabel('Value').fill(JSON.stringify(value));
      await clickLater(form.getByRole('button', { name: 'Send event' }));
      await form.getByText(result).waitFor();
    };

    const first = page.getByRole('row').filter({ hasText: 'secret-card' }).last();
    await first.getByRole('button', { name: 'Send a duplicate' }).click();
    await page.getByText('Duplicate', { exact: true }).waitFor();
    await clickLater(first.getByRole('button', { name: 'Send again' }));
    await shop.prints('handled placed one', 2);
    await clickLater(page.getByRole('button', { name: 'Run now' }));
    await shop.prints('handled due one');
    await clickLater(first.getByRole('button', { name: 'Edit a copy' }));
    expect(await form.getByLabel('Value').inputValue()).toBe('{"type":"placed","id":"one","card":"secret-card"}');

    const id = `<img src=x>${'long'.repeat(40)}`;
    edit('events.mjs', 'card: z.string()', "card: z.string().min(3, 'an edited rule')");
    await send({ id, card: 'x' }, 'an edited rule');
    await send({ id, card: 'bad' }, 'Sent to orders');
    const failing = page.getByRole('row').filter({ hasText: '"bad"' });
    await failing.getByText('No <img src=x> rate').waitFor();
    expect([await failing.count(), await page.locator('main img').count()]).toEqual([1, 0]);
    expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBe(0);
    await page.getByRole('link', { name: 'The path' }).click();
    await page.getByRole('region', { name: 'Problems' }).getByText('No <img src=x> rate').waitFor();
    await page.getByRole('link', { name: 'Show the event' }).first().click();
    await page.getByRole('list', { name: 'Timeline' }).getByText('No <img src=x> rate').waitFor();

    await shop.stop();
    edit('service.mjs', bug, '');
    shop = service('shop');
    await page.getByRole('list', { name: 'Timeline' }).getByText('Handled').waitFor();
    expect(await page.getByRole('main').textContent()).not.toContain('rate');
  },
);

test(
  'the page of ui lists a topic without its values, and cannot send even with --allow-changes',
  testOptions,
  async () => {
    const { producer, environment } = await startOrders();
    await producer.send({ topic: 'orders', key: 'order-1', value: '{"type":"placed","card":"private"}' });
    await using ui = await startUi(['--allow-changes'], environment);
    const page = await open(ui.url);
    await page.getByRole('row').filter({ hasText: 'order-1' }).waitFor();
    expect(await page.content()).not.toMatch(/placed|private/);
    expect(await page.getByRole('main').getByRole('button').count()).toBe(0);
    const post = (route: string) =>
      page.evaluate(
        async (path) => (await fetch(path, { method: 'POST', body: '{}' })).status,
        `api/${route}?topic=orders`,
      );
    expect([await post('send'), await post('run-now')]).toEqual([404, 404]);
    await page.getByLabel('Show values').check();
    await page.getByText('"card":"private"').waitFor();
  },
);

test('the page of dev says that the services have ended, and promises no retry', testOptions, async () => {
  const { root, service, write, dev, sendonce } = await createWorkspace();
  const bug = "value.card === 'bad' ? Promise.reject(new Error('No rate')) : ";
  write('service.mjs', readFileSync(join(root, 'service.mjs'), 'utf8').replace('({ value }) => ', `$&${bug}`));
  const servers = dev(['--config', '../events.mjs']);
  await servers.prints('Run a service');
  let shop = service('shop', 'first');
  await shop.prints('handled placed one');
  const page = await openPage(browser, /http:\S+/.exec(servers.all)![0]);
  const problems = page.getByRole('region', { name: 'Problems' });
  await page.getByText('No problems.').waitFor();
  await page.getByText('1 record · 2 partitions').waitFor();

  await shop.stop();
  await page.getByText(/the group shop has no member, and the outbox of \S+ has no active relay/).waitFor();
  expect(await page.getByText('No problems').count()).toBe(0);

  shop = service('shop');
  await sendonce(['send', 'orders', '--type', 'placed', '{"id":"two","card":"bad"}']);
  await problems.getByText(/No rate \(at .*service\.mjs:\d+:\d+\)/).waitFor();
  await problems.getByText('retries by itself').waitFor();
  await shop.stop();
  await clickLater(page.getByRole('button', { name: 'Run now' }));
  await problems.getByText('A delayed event is overdue').waitFor({ timeout: 45_000 });
  await problems.getByText('nothing retries').waitFor();
  expect(await problems.textContent()).not.toContain('retries by itself');
});

test('the form and send follow edits of --config, and of the modules that it imports', testOptions, async () => {
  const { root, write, dev, sendonce } = await createWorkspace();
  const orders = readFileSync(join(root, 'events.mjs'), 'utf8');
  const define = (...topics: string[]): string =>
    orders +
    topics
      .map(
        (name) =>
          `export const ${name} = defineTopic('${name}', { events: { made: z.object({ id: z.string() }), undone: z.object({}) } });`,
      )
      .join('\n');
  write('config.mjs', "export * from './events.mjs';");
  write(
    'topics.mjs',
    `import { createClient } from '@sendonce/client';
    await using client = await createClient({ logger() {} });
    await client.ensureTopics({ refunds: { partitions: 1 }, returns: { partitions: 1 } });`,
  );
  const servers = dev(['--no-postgres', '--config', '../config.mjs']);
  await servers.prints('Run a service');
  expect(await dev(['--no-postgres', '--', ...node, '../topics.mjs']).result()).toMatchObject({ code: 0 });
  const page = await openPage(browser, `${/http:\S+/.exec(servers.all)![0]}#latest=refunds`);
  const form = page.getByRole('form');
  const send = async (result: RegExp): Promise<void> => {
    await form.getByLabel('Value', { exact: true }).fill('{"id":7}');
    await clickLater(form.getByRole('button', { name: 'Send event' }));
    await form.getByRole('status').getByText(result).waitFor();
  };
  await form.getByLabel('Record key').waitFor();

  write('events.mjs', `${define('refunds')} (`);
  await send(/Cannot load --config.*Nothing was sent/);
  write('events.mjs', define('refunds'));
  await form.getByLabel('Type', { exact: true }).waitFor();
  await send(/Choose a type.*made, undone/);
  await form.getByLabel('Type', { exact: true }).selectOption('made');
  await send(/\bid\b/);
  await page.getByText('No recent events.').waitFor();

  await page.close();
  write('events.mjs', define('refunds', 'returns'));
  expect(await sendonce(['send', 'returns', '--type', 'made', '{"id":7}'])).toMatchObject({ code: 2 });
  expect(await sendonce(['send', 'returns', '--type', 'made', '{"id":"7"}'])).toMatchObject({ code: 0 });
});
