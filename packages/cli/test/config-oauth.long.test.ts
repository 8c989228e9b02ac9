import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { createClient } from '@sendonce/client';
import { type KafkaCluster, startKafka } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { createDatabase, logger } from './command.testkit.ts';
import { startCommand, writeConfig } from './config.testkit.ts';

let kafka: KafkaCluster;
let postgres: PostgresService;
beforeAll(async () => {
  // A session then lasts as long as its token.
  [kafka, postgres] = await Promise.all([
    startKafka({ secured: { users: {}, maxReauthMs: 3_600_000 } }),
    startPostgres(),
  ]);
});
afterAll(() => Promise.all([kafka?.stop(), postgres?.close()]));

/** Issues tokens that Kafka's unsecured validator accepts until they expire. */
async function startTokenEndpoint(tokenSeconds: number) {
  const expiriesMs: number[] = [];
  const server = createServer(async (request, response) => {
    const form = await text(request);
    if (form !== 'grant_type=client_credentials&client_id=shop&client_secret=right')
      return response.writeHead(401).end();
    const exp = Date.now() / 1_000 + tokenSeconds;
    expiriesMs.push(exp * 1_000);
    const parts = [{ alg: 'none' }, { sub: 'shop', exp }].map((part) =>
      Buffer.from(JSON.stringify(part)).toString('base64url'),
    );
    return response.end(JSON.stringify({ access_token: `${parts.join('.')}.` }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/token`, expiriesMs };
}

test('with the manual’s OAuth recipe, a relay outlasts its tokens', { timeout: 300_000 }, async () => {
  const file = writeConfig('sendonce.config.mts', listings.oauthConfig());
  const endpoint = await startTokenEndpoint(8);
  const { url, pool } = await createDatabase(postgres, 'oauth');
  const environment = {
    KAFKA_BROKERS: kafka.secured!.saslTls.join(),
    KAFKA_SSL_CA: String(kafka.secured!.ca),
    DATABASE_URL: url,
    OAUTH_TOKEN_URL: endpoint.url,
    OAUTH_CLIENT_ID: 'shop',
    OAUTH_CLIENT_SECRET: 'right',
  };
  const start = (args: string, more = {}) =>
    startCommand([...args.split(' '), '--config', file], { ...environment, ...more });
  const brokers = [...kafka.bootstrap];
  await using service = await createClient({ kafka: { brokers }, postgres: pool, relay: false, logger });
  await service.ensureTopics({ orders: { partitions: 1 } });
  const backlog = async () => (await pool.query('SELECT FROM sendonce.sendonce_outbox')).rowCount;

  // A broker's first login is slow, so it gets a token that cannot expire on its way.
  const lasting = await startTokenEndpoint(3_600);
  expect(await start('status', { OAUTH_TOKEN_URL: lasting.url }).ended).toMatchObject({ code: 0 });

  const relay = start('relay');
  onTestFailed(async () => {
    relay.program.kill('SIGKILL');
    console.error(await relay.ended);
  });
  for (const round of [1, 2, 3]) {
    const expiryMs = endpoint.expiriesMs.at(-1) ?? 0;
    await expect.poll(Date.now, { timeout: 60_000 }).toBeGreaterThan(expiryMs);
    await service.transaction(({ publish }) => publish({ topic: 'orders', key: 'order-1', value: `${round}` }));
    await expect.poll(backlog, { timeout: 60_000 }).toBe(0);
  }
  relay.program.kill('SIGTERM');
  expect(await relay.ended).toMatchObject({ code: 0, err: '' });

  const found = await start('find order-1').ended;
  expect(found.out.match(/orders:0:\d/g)?.sort()).toEqual(['orders:0:0', 'orders:0:1', 'orders:0:2']);
  const refused = await start('dead-letters list orders', { OAUTH_CLIENT_SECRET: 'wrong' }).ended;
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining('The token endpoint returned 401') });
});
