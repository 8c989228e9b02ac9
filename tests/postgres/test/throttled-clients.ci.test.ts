/** Real HTTP clients get a 429 from a local server, inside a call with `rateLimit`. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createClient } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import axios from 'axios';
import got from 'got';
import ky from 'ky';
import Stripe from 'stripe';
import { expect, it, onTestFinished, vi } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases({ migrated: true });
const clients: Record<string, (url: URL) => Promise<unknown>> = {
  axios: (url) => axios.post(url.href, {}, { proxy: false }),
  got: (url) => got.post(url),
  ky: (url) => ky.post(url),
  'Stripe’s SDK': ({ hostname: host, port }) =>
    new Stripe('sk_test', { host, port, protocol: 'http', telemetry: false }).charges.create({ amount: 20 }),
};

/** Starts a group that dead-letters an event at its first failure. Its record keys are tenants, each with a limit of its own. */
async function start(send: (url: URL) => Promise<unknown>, retryAfter: string) {
  const requests = vi.fn((_, response) =>
    response.writeHead(429, { 'retry-after': retryAfter, connection: 'close' }).end('{"error":{"code":"rate_limit"}}'),
  );
  const server = createServer(requests).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const kafka = createMemoryCluster({ brokers: 1, topics: { a: { partitions: 1 }, b: { partitions: 1 }, dlq: {} } });
  const sendonce = await createClient({ kafka, postgres: (await newDatabase()).pool, logger() {} });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  const events: { type: string; retryInMs?: number; untilMs?: number }[] = [];
  const served: string[] = [];
  for (const name of ['a', 'b']) {
    await sendonce.consume({
      ...{ groupId: name, topics: [name] },
      ...(name === 'a' ? { deadLetterTopic: 'dlq', attempts: 1 } : { holdKeys: true, concurrency: 2 }),
      hooks: { onEvent: (event) => void events.push(event) },
      async handle({ key }, { call }) {
        const tenant = String(key);
        const rateLimit = { provider: `crm ${tenant}`, perSecond: 100 };
        await call('sync', () => (tenant === 'banned' ? send(url) : served.push(tenant)), { rateLimit });
      },
    });
  }
  const publish = (topic: string, ...keys: string[]) =>
    sendonce.publish(keys.map((key) => ({ topic, key, value: '' })));
  const first = (type: string) => vi.waitUntil(() => events.find((each) => each.type === type), 20_000);
  return { kafka, requests, served, publish, first };
}

it.each([
  ...Object.keys(clients).map((name) => [name, '300']),
  ['axios', new Date(Date.now() + 3_000_000).toUTCString()],
])(
  'a 429 through %s pauses its tenant in every group for its Retry-After, and uses no attempt',
  async (name, header) => {
    const { kafka, requests, served, publish, first } = await start(clients[name]!, header);
    const startMs = Date.now();
    await publish('a', 'banned');
    expect((await first('message-failed')).retryInMs).toBeGreaterThanOrEqual(300_000);
    await publish('b', 'banned', 'banned', 'other', 'other');
    expect((await first('message-waiting')).untilMs).toBeGreaterThan(startMs + 290_000);
    await expect.poll(() => served, { timeout: 20_000 }).toEqual(['other', 'other']);
    expect([requests.mock.calls.length, kafka.records('dlq')]).toEqual([1, []]);
  },
);

it('a 429 that the handler calls permanent is dead-lettered', async () => {
  const send = (url: URL) =>
    clients.axios!(url).catch((error) => Promise.reject(Object.assign(error, { retriable: false })));
  const { publish, first } = await start(send, '1');
  await publish('a', 'banned');
  await first('message-parked');
});
