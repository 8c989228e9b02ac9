import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Watcher } from './page/watcher.testkit.ts';

it('demo:real starts three brokers, Postgres and Redis, books each payment once through their faults, and stops', async () => {
  const program = ['--conditions=@sendonce/source', join(import.meta.dirname, '../src/real.ts')];
  const ownServers = { KAFKA_BROKERS: undefined, DATABASE_URL: undefined, REDIS_URL: undefined };
  const child = spawn(process.execPath, program, {
    env: { ...process.env, ...ownServers, PORT: '0' },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const closed = once(child, 'close');
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await closed;
  });
  let output = '';
  child.stderr.on('data', (chunk) => {
    output += chunk;
  });
  await vi.waitUntil(() => output.includes('in a browser') || child.exitCode !== null, { timeout: 300_000 });
  expect(output).toMatch(/starting Kafka, three brokers.*starting Postgres.*starting Redis.*in a browser/s);
  const url = /Open (\S+)/.exec(output)![1]!;
  expect(await (await fetch(url)).text()).toContain('payments, live');

  using watcher = await Watcher.open(url);
  // Each of these buttons makes one payment.
  const actions = ['pay-one', 'lose-reply', 'crash-consumer', 'crash-producer', 'kill-leader'];
  for (const [index, action] of actions.entries()) {
    await watcher.press(action);
    const paid = index + 1;
    await watcher.sees(() => {
      expect(watcher.counts, action).toMatchObject({ accepted: paid, charged: paid, booked: paid, emailed: paid });
      expect(watcher.details.ledger!.text, action).toMatch(/^Balanced/);
      expect(watcher.controls.filter(({ blocked }) => blocked !== null)).toEqual([]);
    });
  }
  expect(watcher.news).toEqual(
    expect.arrayContaining([
      'It is back, and reads the payment again. It knows the key, and skips it.',
      'service-died',
      'broker-died',
      'broker-back',
    ]),
  );

  child.kill('SIGTERM');
  expect(await closed).toEqual([0, null]);
}, 600_000);
