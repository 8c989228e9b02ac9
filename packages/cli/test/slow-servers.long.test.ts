import { setTimeout as delay } from 'node:timers/promises';
import { createProducer } from '@sendonce/producer-core';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { startTcpProxy } from '@sendonce/test-services/tcp-proxy';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { logger, sendonce } from './command.testkit.ts';
import { startUi } from './ui.testkit.ts';

const slowMs = 10_000;

let postgres: PostgresService;
beforeAll(async () => {
  postgres = await startPostgres();
});
afterAll(() => postgres?.close());

async function startKafka() {
  const cluster = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, 'billing.dlq': {} } });
  const address = await cluster.listen();
  onTestFinished(() => address.close());
  await using producer = await createProducer({ transport: cluster.transport(), logger });
  const headers = { 'parked-topic': 'orders', 'parked-partition': '0', 'parked-offset': '0' };
  await producer.send({ topic: 'billing.dlq', key: 'order-1', value: 'a', headers });
  return { cluster, environment: { KAFKA_BROKERS: address.brokers.join() } };
}

/** A proxy that holds back each connection for `delayMs` before Postgres sees it. */
async function delayedPostgres(delayMs: number) {
  const connected = Promise.withResolvers<void>();
  const proxy = await startTcpProxy(postgres.url, {
    admit() {
      connected.resolve();
      return delay(delayMs, true, { ref: false });
    },
  });
  onTestFinished(proxy.close);
  return { DATABASE_URL: proxy.url, connected: connected.promise };
}

test('the page says that it waits for slow servers, and then shows their status', async () => {
  const { cluster, environment } = await startKafka();
  const { DATABASE_URL } = await delayedPostgres(slowMs);
  cluster.faults.delay({ api: 'metadata' }, { replyMs: slowMs });
  await using ui = await startUi([], { ...environment, DATABASE_URL });
  const lines = (await (await fetch(`${ui.url}api/status`)).text()).trim().split('\n');
  expect(JSON.parse(lines[0]!)).toEqual({ progress: 'Waiting for the servers' });
  expect(JSON.parse(lines.at(-1)!)).toMatchObject({ unknown: [], deadLetters: [{ count: 1 }] });
});

test('dead-letters waits for a slow Postgres', async () => {
  const { environment } = await startKafka();
  const { DATABASE_URL } = await delayedPostgres(slowMs);
  expect(await sendonce('dead-letters list billing.dlq', { ...environment, DATABASE_URL })).toMatchObject({
    code: 0,
    err: 'Listed 1 of 1 messages.\n',
  });
});

test.each(['list billing.dlq', 'discard billing.dlq --force'])(
  'dead-letters %s goes on without a Postgres that is silent for all of --timeout',
  async (args) => {
    const { environment } = await startKafka();
    const { DATABASE_URL } = await delayedPostgres(600_000);
    expect(await sendonce(`dead-letters ${args} --timeout 5`, { ...environment, DATABASE_URL })).toMatchObject({
      code: 0,
      err: expect.stringContaining('Recorded calls are unknown'),
    });
  },
);

test('an interrupted dead-letters does not wait for a silent Postgres', async () => {
  const { environment } = await startKafka();
  const { DATABASE_URL, connected } = await delayedPostgres(600_000);
  const interrupt = new AbortController();
  void connected.then(() => interrupt.abort());
  const args = 'dead-letters list billing.dlq --timeout 3600';
  expect(await sendonce(args, { ...environment, DATABASE_URL }, interrupt.signal)).toMatchObject({ code: 130 });
});
