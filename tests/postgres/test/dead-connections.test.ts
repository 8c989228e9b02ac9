import { type Client, createClient } from '@sendonce/client';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { type Link, startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { expect, it, onTestFinished, vi } from 'vitest';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases();
const event = { topic: 'orders', value: 'a' };

/** What a link does with a request, instead of forwarding it. */
type Fault = (link: Link, request: Buffer) => unknown;

const reset: Fault = ({ client }) => client.resetAndDestroy();
const fatal =
  (state: string): Fault =>
  ({ client }) => {
    const message = Buffer.from(`E....SFATAL\0C${state}\0Mterminating connection\0\0`);
    message.writeInt32BE(message.length - 1, 1);
    client.end(message);
  };

/** Starts a proxy whose connections reveal a fault only at their next request, as they do to a process that was frozen. */
async function startProxy(url: string) {
  const proxy = await startTcpProxy(url);
  onTestFinished(proxy.close);
  const breakLinks = (fault: Fault): void => {
    for (const link of proxy.links) link.onRequest = (request) => fault(link, request);
  };
  return { connectionString: proxy.url, breakLinks };
}

/** Starts a client with three idle connections, two of which only the application has used. Time passes only through `pass`. */
async function startFunction() {
  const database = await newDatabase();
  const { connectionString, breakLinks } = await startProxy(database.url);
  const pool = database.connect({ connectionString, idleTimeoutMillis: 0 });
  const sendonce: Client = await createClient({ kafka: false, postgres: pool });
  onTestFinished(() => sendonce.close());
  await Promise.all([1, 2, 3].map(() => pool.query('SELECT 1')));
  const now = vi.spyOn(performance, 'now');
  onTestFinished(() => now.mockRestore());
  const pass = (ms: number) => now.mockReturnValue(performance.now() + ms);
  pass(60_000);
  const countEvents = async () => (await database.pool.query('TABLE sendonce.sendonce_outbox')).rowCount;
  return { sendonce, pool, breakLinks, pass, countEvents };
}

it.each<[string, Fault]>([
  ['reset', reset],
  ['closed', ({ client }) => client.end()],
  ['ended by a restart', fatal('57P01')],
  ['ended by a pooler', fatal('08P01')],
])('transaction, publish and cancel succeed once, although all idle connections were %s', async (_, fault) => {
  const { sendonce, pool, breakLinks, pass, countEvents } = await startFunction();
  const work = vi.fn(() => sendonce.publish(event));
  for (const invoke of [() => sendonce.transaction(work), () => sendonce.publish(event), () => sendonce.cancel('a')]) {
    breakLinks(fault);
    await invoke();
    pass(60_000);
  }
  expect(work).toHaveBeenCalledOnce();
  expect(await countEvents()).toBe(2);
  await expect.poll(() => [pool.totalCount, pool.idleCount], { timeout: 30_000 }).toEqual([1, 1]);
});

it('dedup.process replaces dead connections, at its first use and later', async () => {
  const { pool, breakLinks } = await startFunction();
  const store = postgresStore({ pool, table: 'sendonce.sendonce_dedup' });
  await using dedup = createDeduplicator({ store, namespace: 'billing', logger() {} });
  const handler = vi.fn();
  for (const status of ['processed', 'duplicate']) {
    breakLinks(reset);
    const message = { topic: 'orders', value: 'a', headers: { 'idempotency-key': 'a' } };
    expect(await dedup.process(message, handler)).toMatchObject({ status });
  }
  expect(handler).toHaveBeenCalledOnce();
});

it('a transaction fails with the first newly opened connection that fails', async () => {
  const { sendonce, pool, breakLinks } = await startFunction();
  const onConnect = vi.fn(() => breakLinks(reset));
  pool.on('connect', onConnect);
  breakLinks(reset);
  await expect(sendonce.publish(event)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  expect(onConnect).toHaveBeenCalledOnce();
});

it('a slow failure, as from a pooler that waits for its server, is not repeated on the other connections', async () => {
  const { sendonce, pool, breakLinks, pass } = await startFunction();
  breakLinks((...link) => {
    pass(5_000);
    fatal('08P01')(...link);
  });
  await expect(sendonce.publish(event)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  expect(pool.idleCount).toBe(2);
});

it('a function whose first statement shares a request with BEGIN does not run again', async () => {
  const { sendonce, breakLinks } = await startFunction();
  await sendonce.publish(event);
  breakLinks(reset);
  const work = vi.fn(({ client }) => client.query('INSERT INTO invoices VALUES ($1)', ['a']));
  await expect(sendonce.transaction(work)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
  expect(work).toHaveBeenCalledOnce();
});

it('a publish whose COMMIT shares a request with BEGIN is not repeated after a lost response', async () => {
  const { sendonce, breakLinks, countEvents } = await startFunction();
  await sendonce.publish(event);
  breakLinks((link, request) => {
    link.onResponse = (response) => response.includes('COMMIT') && link.client.resetAndDestroy();
    link.server.write(request);
  });
  await expect(sendonce.publish(event)).rejects.toMatchObject({ code: 'COMMIT_UNKNOWN' });
  expect(await countEvents()).toBe(2);
});
