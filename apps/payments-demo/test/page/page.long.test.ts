import { request } from 'node:http';
import { createProducer } from '@sendonce/producer-core';
import { chromiumArguments, programs, provideProgram } from '@sendonce/test-services/programs';
import { type Browser, chromium, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from '../../src/lab/lab.ts';
import type { AuditView } from '../../src/lab/snapshot.ts';
import { order, settledBooks } from '../../src/system/memory-system.testkit.ts';
import { LabDriver, type ShownSystem, showSystem } from './page.testkit.ts';

let shown: ShownSystem;
let browser: Browser;
const problems: string[] = [];

beforeAll(async () => {
  const executablePath = provideProgram(programs.chromium);
  [shown, browser] = await Promise.all([showSystem(), chromium.launch({ executablePath, args: chromiumArguments })]);
});

afterAll(async () => {
  await browser?.close();
  await shown?.system.close();
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
  expect(problems.splice(0)).toEqual([]);
});

describe('the buttons', () => {
  let driver: LabDriver;

  beforeAll(async () => {
    driver = new LabDriver(new Lab({ system: shown.system, cluster: shown.cluster, times: shown.times }));
    await driver.lab.press('pay-one');
    await driver.settledAt(1);
  });

  afterAll(() => driver?.lab.close());

  /** Whatever was pressed: no payment is lost, none is applied twice, and what is shown is what the books say. */
  afterEach(async () => {
    const { audit } = await driver.settled();
    expect(audit.stored).toBe(audit.applied + audit.caughtByKey);
    const books = await shown.system.reconcile();
    expect(books).toMatchObject({ isBalanced: true, differences: [], ledgerSumMinor: 0, pending: 0 });
    expect(audit).toMatchObject({ accepted: books.accepted, stored: books.recordsInLog, applied: books.applied });
  });

  /** Presses a button, and gives the books before and after. */
  async function pressed(action: string, payments: number): Promise<[before: AuditView, after: AuditView]> {
    const before = await driver.settled();
    await driver.lab.press(action);
    const after = await driver.settledAt(before.audit.accepted + payments);
    return [before.audit, after.audit];
  }

  it.each([
    ['pay-one', 1],
    ['pay-hundred', 100],
  ])('“%s”: %i more are accepted, stored and applied', async (action, count) => {
    const [before, after] = await pressed(action, count);
    expect(after).toMatchObject({ stored: before.stored + count, applied: before.applied + count });
  });

  it('“stream”: continues until it is pressed again', async () => {
    const { audit } = await driver.settled();
    await driver.lab.press('stream');
    await driver.until((snapshot) => snapshot.audit.accepted > audit.accepted + 2);
    await driver.lab.press('stream');
    await driver.settled();
  });

  it('“lose-reply”: the same numbers are sent again, and the broker recognises them', async () => {
    const [before, after] = await pressed('lose-reply', 1);
    await driver.entry(
      /broker [ABC] stores it/,
      /the acknowledgement is lost/,
      /no response in time/,
      /same sequence numbers sent again/,
      /recognises .*stores nothing/,
      /acknowledged: stored once/,
    );
    expect(after).toMatchObject({ stored: before.stored + 1, applied: before.applied + 1 });
    expect(after.caughtByBroker).toBeGreaterThan(before.caughtByBroker!);
  });

  it('“lose-request”: what comes behind it is refused, and all are stored in their order', async () => {
    const [before, after] = await pressed('lose-request', 4);
    await driver.entry(
      /lost on the way/,
      /no response in time/,
      /same sequence numbers sent again/,
      /acknowledged: stored once/,
    );
    expect(after).toMatchObject({ stored: before.stored + 4, applied: before.applied + 4 });
  });

  it('“delay”: nothing is sent again', async () => {
    const [before, after] = await pressed('delay', 7);
    expect(after).toMatchObject({ stored: before.stored + 7, caughtByBroker: before.caughtByBroker });
  });

  it('“kill-leader”: another takes over and recognises the repeat; meanwhile no other broker may be taken down', async () => {
    const { audit } = await driver.settled();
    await driver.lab.press('kill-leader');
    await driver.until(({ brokers }) => brokers.some(({ state }) => state === 'dead'));
    await expect(driver.lab.press('freeze-leader')).rejects.toThrow('Wait until it is back');
    const after = await driver.settledAt(audit.accepted + 1);
    await driver.entry(/broker [ABC] dies/, /broker [ABC] leads partition/, /starts again/);
    await driver.entry(/same sequence numbers sent again/, /recognises/);
    expect(after.audit.stored).toBe(audit.stored + 1);
    await driver.until(({ controls }) => controls.every(({ blocked }) => blocked === null));
  });

  it('“freeze-leader”: it wakes up and stores nothing a second time', async () => {
    const [before, after] = await pressed('freeze-leader', 2);
    await driver.entry(/broker [ABC] freezes/, /wakes up/);
    expect(after).toMatchObject({ stored: before.stored + 2, applied: before.applied + 2 });
    await driver.until(({ controls }) => controls.every(({ blocked }) => blocked === null));
  });

  it('“outlast-timeout”: the outcome of a send is unknown, and the outbox sends it again', async () => {
    const { audit } = await driver.settled();
    await driver.lab.press('outlast-timeout');
    await driver.entry(/nobody knows whether it is stored/);
    await driver.until(({ controls }) => controls.every(({ blocked }) => blocked === null));
    const after = await driver.settledAt(audit.accepted + 2);
    expect(after.audit).toMatchObject({ applied: audit.applied + 2 });
  });

  it('“restart-producer”: the relay keeps its producer id, takes the next epoch, and counts from 0', async () => {
    const newest = async () => (await driver.settled()).partitions[0]!.batches.at(-1)!.numbers!;
    await pressed('pay-one', 1);
    const { producerId, epoch } = await newest();
    await driver.lab.press('restart-producer');
    await driver.entry(/producer \d+ stops/);
    await pressed('pay-one', 1);
    expect(await newest()).toMatchObject({ producerId, epoch: epoch + 1, sequence: { first: 0 } });
  });

  it('“resend”: stored twice, applied once, since the key is known', async () => {
    await pressed('pay-one', 1);
    const { audit } = await driver.settled();
    await driver.lab.press('resend');
    const after = await driver.until(
      (s) => s.audit.caughtByKey === audit.caughtByKey + 1 && s.audit.status === 'balanced',
    );
    expect(after.audit).toMatchObject({ accepted: audit.accepted, stored: audit.stored + 1, applied: audit.applied });
  });

  it('“crash-consumer”: the record is read again, and not applied again', async () => {
    const [before, after] = await pressed('crash-consumer', 1);
    await driver.entry(/the ledger consumer dies/, /it starts again/, /read again: its key is known/);
    expect(after).toMatchObject({ applied: before.applied + 1, caughtByKey: before.caughtByKey });
  });
});

async function opened(path = '/', size = { width: 1_280, height: 720 }): Promise<Page> {
  const page = await browser.newPage({ viewport: size, hasTouch: true });
  page.setDefaultTimeout(30_000);
  page.on('pageerror', (error) => problems.push(String(error)));
  page.on('console', (message) => {
    if (message.type() === 'error') problems.push(message.text());
  });
  await page.goto(shown.url + path);
  await page.locator('.sprite').first().waitFor({ state: 'attached' });
  return page;
}

const says = (page: Page, text: string | RegExp) => page.locator('#say').filter({ hasText: text }).waitFor();

describe('the live stage', () => {
  it('shows a payment on its way, and the books behind the ledger', async () => {
    const page = await opened();
    // Looked for in every frame: a reply flies for a third of a second.
    const seen = ['.letter', '.reply'].map((flying) =>
      page.waitForFunction((selector) => document.querySelector(selector) !== null, flying, { polling: 'raf' }),
    );
    await page.locator('#pay').click();
    await Promise.all(seen);
    await page.getByRole('button', { name: 'Open the ledger' }).click();
    await page.locator('#details').filter({ hasText: 'payments applied' }).waitFor();
  });

  it.each([390, 1_280])('at %i pixels: counts each step of the path, and labels every number', async (width) => {
    const page = await opened('/', { width, height: 844 });
    const steps = page.locator('#path li');
    const counts = async () => (await steps.locator('b').allTextContents()).map(Number);
    const rest = async () => {
      const { accepted, recordsInLog, charged, applied, notified } = await settledBooks(shown.system);
      await expect
        .poll(counts, { timeout: 30_000 })
        .toEqual([accepted, 0, recordsInLog, expect.any(Number), charged, applied, notified]);
      return counts();
    };
    const [accepted = 0, , stored = 0, duplicates = 0, , booked = 0] = await rest();
    expect(await steps.locator('span').allTextContents()).toEqual([
      'accepted',
      'in the outbox',
      'in Kafka',
      'duplicates suppressed',
      'charged',
      'booked',
      'emailed',
    ]);

    shown.cluster.faults.loseReply({ topic: 'payments' });
    const waitsInOutbox = page.waitForFunction(() => document.querySelectorAll('#path b')[1]?.textContent === '1');
    await page.locator('#pay').click();
    await waitsInOutbox;
    expect(await rest()).toEqual([accepted + 1, 0, stored + 1, duplicates + 1, booked + 1, booked + 1, booked + 1]);

    for (const caption of [
      /^producer id \d+$/,
      'batches in flight',
      'producer state',
      'sequence',
      'offset',
      'follower',
      'outbox',
      'entries and keys',
      /^Kafka$/,
      /^Ledger$/,
    ])
      await page.locator('.sprite').filter({ hasText: caption }).first().waitFor();
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(width);
  });

  it('names sendonce, and in every frame counts as many payments booked as its total holds', async () => {
    const page = await opened();
    await page.getByRole('heading', { name: 'sendonce' }).waitFor();
    const { applied } = await settledBooks(shown.system);
    await page
      .locator('#path b')
      .nth(5)
      .filter({ hasText: new RegExp(`^${applied}$`) })
      .waitFor();
    // What the total holds beyond €20 for each payment, in every frame until three more are booked.
    const rests = page.evaluate(async (until) => {
      const seen = new Set<number>();
      for (let booked = 0; booked < until;) {
        await new Promise(requestAnimationFrame);
        booked = Number(document.querySelector('#path li:nth-child(6) b')!.textContent);
        const total = Number(document.querySelector('.money')!.textContent!.replace(/[€,]/g, ''));
        seen.add(Math.round(100 * total) - 2_000 * booked);
      }
      return seen.size;
    }, applied + 3);
    for (const key of ['a', 'b', 'c']) await shown.system.pay(order, `counted-${key}`);
    expect(await rests).toBe(1);
  });

  it('on a phone: what a finger opens stays open, until its button closes it', async () => {
    const page = await opened('/', { width: 390, height: 844 });
    for (const name of ['Open the service', 'Open the ledger', /^Open Broker A/]) {
      await page.getByRole('button', { name }).tap();
      await page.getByRole('dialog').getByRole('button', { name: 'Close' }).tap();
      await page.getByRole('dialog').waitFor({ state: 'hidden' });
    }
  });

  it('on a phone: breaks something, and shows the outcome', async () => {
    const page = await opened('/', { width: 390, height: 844 });
    await page.locator('#faults').click();
    await page.locator('[data-action="lose-reply"]').click();
    await says(page, 'The acknowledgement is lost');
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(390);
  });

  it('leads to the page that explains it, which leads back', async () => {
    const page = await opened();
    await page.locator('#next').click();
    await says(page, 'Does the customer pay twice?');
    await page.getByRole('link', { name: 'Demo' }).click();
    await page.locator('#pay').waitFor();
  });

  it('shows what others wrote as text, whatever it is', async () => {
    const page = await opened();
    // What is open continues changing.
    await page.getByRole('button', { name: 'Open the service' }).click();
    const hostile = '<img src=x onerror="document.title=1">';
    await using stranger = await createProducer({ transport: shown.cluster.transport() });
    await stranger.send({
      topic: 'payments',
      value: JSON.stringify({ paymentId: hostile, from: hostile, to: 'account-1', amountMinor: 1, currency: 'EUR' }),
      headers: { client: hostile, 'idempotency-key': hostile },
    });
    await page.locator('#details').filter({ hasText: 'the ledger puts a payment aside' }).waitFor();
    expect(await page.locator('#details').textContent()).toContain(hostile);
    expect(await page.locator('img').count()).toBe(0);
  });
});

/** Node's own client, which lets us say what a browser would never let a page say. */
function ask(method: string, path: string, headers: Record<string, string> = {}): Promise<number> {
  return new Promise((resolve, reject) => {
    const asked = request(`${shown.url}${path}`, { method, headers }, (response) => {
      response.destroy();
      resolve(response.statusCode ?? 0);
    });
    asked.on('error', reject);
    asked.end(method === 'POST' ? '{}' : undefined);
  });
}

describe('the server takes orders from its own page alone', () => {
  const json = { 'content-type': 'application/json' };

  it.each([
    ['another site’s page', { ...json, origin: 'https://evil.example', 'sec-fetch-site': 'cross-site' }, 403],
    ['another port of this machine', { ...json, origin: 'http://127.0.0.1:1', 'sec-fetch-site': 'same-site' }, 403],
    ['an older browser on another site', { ...json, origin: 'https://evil.example' }, 403],
    ['a form', { 'content-type': 'text/plain', 'sec-fetch-site': 'none' }, 415],
    ['another name that leads here', { ...json, host: 'evil.example' }, 403],
    ['somebody at a terminal', json, 409],
  ])('%s: %j gets status %i', async (_, headers, status) => {
    // There is no such button: whoever gets through receives that error.
    expect(await ask('POST', '/lab/no-such-button', headers as Record<string, string>)).toBe(status);
  });

  it.each(['/', '/story', '/events', '/page/live.js'])('%s is not shown under another name', async (path) => {
    expect(await ask('GET', path, { host: 'evil.example' })).toBe(403);
    expect(await ask('GET', path)).toBe(200);
  });

  it('a HEAD of the stream takes no client slot', async () => {
    expect(await ask('HEAD', '/events')).toBe(404);
  });

  it('sends its headers: no inline script, no frame, no sniffing', async () => {
    const { headers } = await fetch(shown.url);
    expect(headers.get('content-security-policy')).toMatch(
      /default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
    );
    expect(headers.get('x-content-type-options')).toBe('nosniff');
    const events = await fetch(`${shown.url}/events`);
    expect(events.headers.get('content-security-policy')).toContain("default-src 'none'");
    await events.body?.cancel();
  });
});
