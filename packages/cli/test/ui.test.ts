import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, onTestFinished, test } from 'vitest';
import { logger, sendonce } from './command.testkit.ts';
import { startUi } from './ui.testkit.ts';

const deadLetters = 25;

async function start(...args: string[]) {
  const kafka = createMemoryCluster({
    profile: 'kafka-4',
    topics: { orders: { partitions: 1 }, '-a.dlq': { partitions: 2 } },
  });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const producer = await createProducer({ transport: kafka.transport(), logger });
  onTestFinished(() => producer.close());
  const origin = { 'parked-topic': 'orders', 'parked-partition': '0', 'parked-group': 'billing' };
  const send = (index: number, more = {}) =>
    producer.send({
      ...{ topic: '-a.dlq', partition: index % 2, key: `order-${index}`, value: 'private' },
      headers: { ...origin, 'parked-offset': `${index}`, ...more },
    });
  await Promise.all(Array.from({ length: deadLetters }, (_, index) => send(index)));
  const environment = { KAFKA_BROKERS: address.brokers.join() };
  const ui = await startUi(['--brokers', environment.KAFKA_BROKERS, ...args], {});
  onTestFinished(() => ui[Symbol.asyncDispose]());
  const url = new URL(ui.url);
  /** Not `fetch`, which sets `Host` itself. */
  const ask = async (
    path: string,
    method = 'GET',
    headers: Record<string, string> = method === 'GET' ? {} : { origin: url.origin },
  ) => {
    const [response] = (await once(request(new URL(path, url), { method, headers }).end(), 'response')) as [
      IncomingMessage,
    ];
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  };
  const json = async (path: string, method?: string) =>
    JSON.parse((await ask(path, method)).body.trim().split('\n').at(-1)!);
  const left = async (): Promise<number> => (await json('api/status')).deadLetters[0].count;
  return { ui, url, kafka, address, environment, ask, json, left, send };
}

test('every request needs the token, a loopback Host and the page’s own Origin', async () => {
  const { ui, url, environment, ask, left } = await start('--allow-changes');
  expect(url.href).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/[\da-f]{48}\/$/);
  const discard = 'api/dead-letters/discard?topic=-a.dlq&all';
  const refused = await Promise.all([
    ...['/', '/page.js', '/api/status', `/${'0'.repeat(48)}/api/status`].map((path) => ask(path)),
    ask(`/wrong/${discard}`, 'POST'),
    ...['shop.example', `localhost.shop.example:${url.port}`].map((host) => ask('', 'GET', { host })),
    ask('api/status', 'GET', { origin: 'http://shop.example' }),
    ...['http://shop.example', 'http://127.0.0.1:1', 'null'].map((origin) => ask(discard, 'POST', { origin })),
    ask(discard, 'POST', {}),
  ]);
  expect(refused.map(({ status }) => status)).toEqual(refused.map(() => 403));
  for (const path of [discard, 'constructor', 'main.tsx']) expect(await ask(path)).toMatchObject({ status: 404 });
  expect(await left()).toBe(deadLetters);

  expect(await ask('', 'GET', { host: 'localhost:8080' })).toMatchObject({
    status: 200,
    headers: {
      'content-security-policy': expect.stringMatching(/^default-src 'none'; script-src 'self';/),
      'x-content-type-options': 'nosniff',
    },
  });
  expect((await ask('page.js')).body).toMatch(/^\/\*! Includes Preact.*MIT/s);
  expect(await sendonce(`ui --port ${url.port}`, environment)).toMatchObject({
    code: 2,
    err: expect.stringContaining('Choose another --port'),
  });
  expect(await ui.stop()).toBe(0);
  await expect(ask('')).rejects.toThrow();
});

test('it serves the reports of --json, hides values, and changes nothing without --allow-changes', async () => {
  const { kafka, address, environment, ask, json, left } = await start('--timeout', '2');
  expect(await json('api/find?key=order-3')).toEqual(
    JSON.parse((await sendonce('find order-3 --json', environment)).out),
  );
  const first = await json('api/dead-letters?topic=-a.dlq');
  const second = await json(`api/dead-letters?topic=-a.dlq&values&${new URLSearchParams(first.next)}`);
  expect(new Set([...first.messages, ...second.messages].map(({ key }) => key)).size).toBe(deadLetters);
  expect([first.messages[0].value, second.messages[0].value, second.next]).toEqual([undefined, 'private', null]);
  for (const path of ['find', 'find?key=a&since=soon', 'find?key=a&limit=0', 'dead-letters?topic=a&offset=-1'])
    expect(await ask(`api/${path}`)).toMatchObject({ status: 400 });

  for (const path of ['outbox/retry', 'outbox/discard', 'dead-letters/replay', 'dead-letters/discard'])
    expect(await ask(`api/${path}?topic=-a.dlq&all&database=a&id=1`, 'POST')).toMatchObject({
      status: 403,
      body: expect.stringContaining('--allow-changes'),
    });
  expect(await left()).toBe(deadLetters);
  await address.close();
  expect(await json('api/status')).toMatchObject({ unknown: [{ subject: 'Kafka' }] });
  await using _restarted = await kafka.listen({ port: Number(address.brokers[0]!.split(':')[1]) });
  await expect.poll(() => json('api/status'), { timeout: 60_000, interval: 200 }).toMatchObject({ unknown: [] });
});

test('a change affects only the dead letters that it names', async () => {
  const { kafka, ask, json, left } = await start('--allow-changes');
  const discard = 'api/dead-letters/discard?topic=-a.dlq';
  for (const path of [
    discard,
    `${discard}&all&origin=`,
    `${discard}&origin=--force`,
    'api/outbox/retry?database=a&id=1',
  ])
    expect(await ask(path, 'POST')).toMatchObject({ status: 400 });
  expect(await json(`${discard}&origin=orders:0:1&group=mail`, 'POST')).toEqual({
    error: expect.stringContaining('No dead letter matches'),
  });
  const replay = 'api/dead-letters/replay?topic=-a.dlq&origin=orders:0:1&group=billing';
  expect(await json(`${replay}&to=-a.dlq`, 'POST')).toEqual({
    error: expect.stringMatching(/^Nothing was replayed. Group "billing" has no member and no offsets in "-a.dlq"/),
  });
  expect(await json(`${replay}&accept=twice`, 'POST')).toEqual({
    error: expect.stringMatching(/Origins: orders:0:1.*press Replay again, and accept unread\.$/),
  });
  expect(await json(`${replay}&for-group=typo&accept=unread`, 'POST')).toEqual({ message: 'Replayed 1 dead letter.' });
  expect(await json(`${replay}&for-group=billing&accept=unread,twice`, 'POST')).toEqual({
    message: 'Replayed 1 dead letter.',
  });
  expect(await left()).toBe(deadLetters - 1);
  kafka.createTopic('other');
  const forced = 'api/dead-letters/replay?topic=-a.dlq&origin=orders:0:2&to=other&accept=unread,new-keys';
  expect(await json(forced, 'POST')).toEqual({ message: 'Replayed 1 dead letter.' });
  await json(`${discard}&all`, 'POST');
  expect(await left()).toBe(0);
});

test('a change of all that match a code and a group takes only those that its preview counted', async () => {
  const { json, left, send } = await start('--allow-changes');
  const wanted = { 'parked-group': 'mail', 'parked-error-code': 'NA' };
  await Promise.all([
    send(30, wanted),
    send(32, wanted),
    send(34, { 'parked-group': 'mail' }),
    send(36, { 'parked-error-code': 'NA' }),
  ]);
  const query = 'topic=-a.dlq&all&code=NA&group=mail';
  const listed = async () => (await json(`api/dead-letters?${query}`)).messages;
  expect(await listed()).toMatchObject([{ key: 'order-30' }, { key: 'order-32' }]);
  const { notes, risks } = await json(`api/dead-letters/replay/preview?${query}`);
  expect(risks).toEqual(['unread']);
  expect(notes).toEqual([
    expect.stringMatching(/^The replay goes to orders, for group mail/),
    expect.stringMatching(/^Warning: Group "mail" has no member.*If it was renamed/),
  ]);
  const { count, before } = await json(`api/dead-letters/discard/preview?${query}`);
  await Promise.all([send(40, wanted), send(41, wanted)]);
  const { message } = await json(`api/dead-letters/discard?${query}&before=${before}`, 'POST');
  expect([count, message, await left()]).toEqual([2, 'Discarded 2 dead letters.', deadLetters + 4]);
  expect(await listed()).toMatchObject([{ key: 'order-40' }, { key: 'order-41' }]);
});

test('a topic’s count leaves out transaction markers and aborted records', async () => {
  const { kafka, json } = await start();
  await using producer = await createProducer({ transport: kafka.transport(), transactionalId: 'orders', logger });
  const send = (fails: boolean) =>
    producer.transaction(async (transaction) => {
      await transaction.send({ topic: 'orders', value: 'placed' });
      if (fails) throw new Error('Aborted');
    });
  await send(false);
  await expect(send(true)).rejects.toThrow('Aborted');
  expect((await json('api/status')).topics).toContainEqual(
    expect.objectContaining({ topic: 'orders', records: 1, isExact: true }),
  );
});
