import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ShownSystem, showSystem } from './page.testkit.ts';
import { Watcher } from './watcher.testkit.ts';

let shown: ShownSystem;
let watcher: Watcher;

beforeAll(async () => {
  shown = await showSystem();
  watcher = await Watcher.open(shown.url);
});

afterAll(async () => {
  watcher?.[Symbol.dispose]();
  await shown?.system.close();
});

const counts = (expected: Record<string, number>): Promise<void> =>
  watcher.sees(() => expect(watcher.counts).toMatchObject(expected));
const hears = (say: string): Promise<void> => watcher.sees(() => expect(watcher.news).toContain(say));

it('a crash of the service is told before anything that follows from it', async () => {
  await watcher.press('crash-producer');
  await counts({ accepted: 1, booked: 1, emailed: 1 });
  const beforeTheCrash = watcher.news.slice(0, watcher.news.indexOf('service-died'));
  expect(beforeTheCrash).toContain('lost');
  expect(beforeTheCrash.join()).not.toContain('outbox');
});

it('“Pay the same again” repeats a payment from before the guards were switched off', async () => {
  await watcher.press('guards');
  await watcher.press('resend');
  await counts({ accepted: 1, 'in Kafka': 2, charged: 2, booked: 2, emailed: 2 });
  await watcher.sees(() => expect(watcher.details.ledger!.text).toMatch(/^1 payment differs/));
});

it('“Pay the same again” promises no duplicate of a lost payment, and says that it has arrived', async () => {
  await watcher.press('crash-producer');
  await hears('Accepted, but not in Kafka. Without the outbox, nothing sends it again.');
  expect(watcher.controls.find(({ action }) => action === 'resend')!.expect).toContain('If it was lost');
  await watcher.press('resend');
  await hears('The missing payment has reached Kafka after all.');
  await counts({ accepted: 2, 'in Kafka': 3, charged: 3, booked: 3, emailed: 3 });
});

it('“Pay the same again” takes a new payment when the guards are on again, since the last one left no key', async () => {
  await watcher.press('guards');
  await watcher.press('resend');
  await hears('Stored twice. But the ledger knows the payment’s key, and books it once.');
  await counts({ accepted: 3, 'in Kafka': 5, charged: 4, booked: 4, emailed: 4 });
});
