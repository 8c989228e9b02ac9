import { join } from 'node:path';
import { type ClientOptions, createClient } from '@sendonce/client';
import { UnprocessableError } from '@sendonce/consumer';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { PauseResult } from '../src/reports/pause.ts';
import type { Status } from '../src/reports/status.ts';
import { commandOf, startBroker } from './calls.testkit.ts';
import { logger, outputOf } from './command.testkit.ts';

const { tree, remove } = checkOutRelease(lastRelease);
afterAll(remove);
const released: typeof import('@sendonce/client') & typeof import('../src/index.ts') = {
  ...(await import(join(tree, 'packages/client/src/index.ts'))),
  ...(await import(join(tree, 'packages/cli/src/index.ts'))),
};
const pollOptions = { timeout: 60_000, interval: 250 };

async function start() {
  const { KAFKA_BROKERS } = await startBroker();
  const handled: string[] = [];
  const failing = new Set(['bad', 'invalid']);
  const connect = async (create = createClient, clientId = 'shop') => {
    const options = { kafka: { brokers: KAFKA_BROKERS.split(','), clientId }, logger } satisfies ClientOptions;
    const client = await create(options);
    onTestFinished(() => client.close());
    return client;
  };
  const sender = await connect();
  const { run, json } = commandOf({ KAFKA_BROKERS });
  return {
    ...{ run, json, handled, failing },
    status: () => json<Status>('status'),
    runReleased: (args: string) => outputOf(released.run, args, { KAFKA_BROKERS }),
    // The events are old enough for a group to count as behind.
    send: (value: string) =>
      sender.producer.send({ topic: 'orders', key: value, value, timestamp: Date.now() - 600_000 }),
    async consume(create = createClient, clientId = 'shop') {
      const consumer = await (await connect(create, clientId)).consume({
        ...{ groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq', commitIntervalMs: 10 },
        ...{ attempts: 1_000, dedup: false },
        handle({ value }) {
          if (!failing.has(String(value))) return void handled.push(String(value));
          if (String(value) === 'invalid') throw new UnprocessableError('Invalid');
          throw Object.assign(new Error('No tax rate'), { code: 'NO_RATE' });
        },
      });
      await consumer.ready();
      return consumer;
    },
  };
}

test('an operator pauses a group, skips and replays meanwhile, and resumes it', async () => {
  const { run, json, status, runReleased, send, consume, handled, failing } = await start();
  for (const value of ['invalid', 'bad', 'good']) await send(value);
  const first = await consume();
  await expect.poll(status, pollOptions).toMatchObject({ deadLetters: [{ count: 1 }] });
  for (const [args, code, text] of [
    ['pause mail', 1, 'Group "mail" has no member'],
    ['pause billing refunds', 2, 'does not read "refunds". Name one of these, or none: orders.'],
  ] as const)
    expect(await run(args)).toMatchObject({ code, err: expect.stringContaining(text) });

  expect(await run('pause billing')).toMatchObject({ code: 0, out: expect.stringMatching(/^Paused group billing/) });
  await expect
    .poll(async () => (await status()).problems[0]!.reason, pollOptions)
    .toBe('It is paused after NO_RATE, at orders:0:1 (key bad).');
  // The last release's command rewrites the commit that has the request.
  expect(await runReleased('skip billing orders:0:1')).toMatchObject({
    code: 0,
    out: expect.stringContaining('Skipped'),
  });
  failing.clear();
  expect(await run('dead-letters replay billing.dlq --origin orders:0:0')).toMatchObject({ code: 0 });
  expect(await run('dead-letters discard billing.dlq --force')).toMatchObject({ code: 0 });
  await first.close();
  // A rewind by the last release drops the marks, so only the request is left.
  expect(await runReleased('rewind billing --since 1s --execute --force')).toMatchObject({ code: 0 });
  const second = await consume();
  await expect.poll(status, pollOptions).toMatchObject({ groups: [{ paused: [{ topic: 'orders' }] }], problems: [] });
  expect((await run('status')).out).toMatch(/^PAUSED TOPIC +SINCE +GROUP\norders .* billing$.*^No problems/ms);
  expect([handled, second.health().partitions[0]!.state]).toEqual([[], 'paused']);

  expect(await json<PauseResult>('resume billing orders')).toMatchObject({ state: 'confirmed', paused: [] });
  await expect.poll(() => handled, pollOptions).toEqual(['good', 'invalid']);
});

test('a member of the last release is named as unconfirmed, goes on working, and leaves the pause in force', async () => {
  const { run, status, send, consume, handled } = await start();
  const paused = await consume();
  expect(await run('pause billing orders')).toMatchObject({ code: 0 });
  await paused.close();
  await send('first');
  const old = await consume(released.createClient, 'old-shop');
  const unconfirmed = /1 member has not confirmed the pause, and may still handle events: old-shop at .* \(orders-0\)/;
  await expect.poll(status, pollOptions).toMatchObject({ problems: [{ reason: expect.stringMatching(unconfirmed) }] });
  expect(await run('pause billing --timeout 1')).toMatchObject({ code: 3, out: expect.stringMatching(unconfirmed) });
  await expect.poll(() => handled, pollOptions).toEqual(['first']);
  await old.close();

  await send('second');
  expect((await consume()).health().partitions).toMatchObject([{ state: 'paused', offset: '1' }]);
  await expect.poll(status, pollOptions).toMatchObject({ problems: [] });
  expect(handled).toEqual(['first']);
});
