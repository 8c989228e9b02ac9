import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import { checkOutRelease, lastRelease } from '@sendonce/test-services/releases';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { logger } from './command.testkit.ts';
import { listeningCluster, orders, patiently, setUp } from './kept-events.testkit.ts';

let postgres: PostgresService;
beforeAll(async () => {
  // This is the oldest supported version.
  postgres = await startPostgres({ version: 13 });
});
afterAll(() => postgres?.close());

test('in Kafka, an open transaction leaves its topic unchecked, and aborted records are missing', async () => {
  const mirror = await startKafka();
  onTestFinished(() => mirror.stop());
  const topic = `orders-${randomUUID()}`;
  await mirror.createTopic({ topic, partitions: 1 });
  const { run, kafka, start, verify } = await setUp(postgres, { [topic]: {} });
  const first = await start();
  await first.publish(orders('a1 a2').map((event) => ({ ...event, topic })));
  await first.relay!.flush();
  await first.close();

  const brokers = mirror.bootstrap;
  const [committed, aborted] = kafka.records(topic).map(({ key, value, headers }) => ({ topic, key, value, headers }));
  const transport = createKafkaTransport({ brokers });
  await using producer = await createProducer({ transport, transactionalId: topic, logger });
  await producer.transaction((transaction) => transaction.send(committed!));
  const aborting = producer.transaction(async (transaction) => {
    await transaction.send(aborted!);
    await expect
      .poll(() => verify(`--brokers ${brokers} --timeout 3 --resend`), patiently)
      .toMatchObject({ code: 3, resent: 0, unchecked: [{ topic, reason: `${topic}-0 has an open transaction` }] });
    throw new Error('The mirror has stopped.');
  });
  await expect(aborting).rejects.toThrow('The mirror has stopped.');

  expect(await verify(`--brokers ${brokers} --resend`)).toMatchObject({ code: 0, missing: 1, resent: 1 });
  expect(await run(`adopt --moved --brokers ${brokers}`)).toMatchObject({ code: 0 });
  await (await start({ kafka: { brokers } })).relay!.flush();
  expect(await verify(`--brokers ${brokers}`)).toMatchObject({ code: 0, checked: 2, missing: 0 });
});

test('the relay of the last release keeps what it sends, and sends what was resent', async () => {
  const { tree, remove } = checkOutRelease(lastRelease);
  onTestFinished(remove);
  const { schema, sent, start, verify, valuesIn } = await setUp(postgres);
  const { kafka, brokers } = await listeningCluster();
  const publisher = await start({ kafka, relay: false });
  await publisher.publish(orders('a1 a2'));
  const program = `
    const { createClient } = await import('@sendonce/client');
    const { default: pg } = await import('pg');
    const postgres = new pg.Pool({ connectionString: ${JSON.stringify(postgres.url)} });
    const client = await createClient({ ...${JSON.stringify({ kafka: { brokers }, schema })}, postgres });
    await client.relay.flush();
    await client.close();
    await postgres.end();`;
  const args = ['--conditions=@sendonce/source', '--input-type=module', '--eval', program];
  const relay = () => promisify(execFile)(process.execPath, args, { cwd: tree });
  await relay();
  expect(await valuesIn(sent)).toBe('a1 a2');

  kafka.deleteTopic('orders');
  kafka.createTopic('orders');
  expect(await verify(`--brokers ${brokers} --resend --accept none-found`)).toMatchObject({ code: 0, resent: 2 });
  await relay();
  expect(await verify(`--brokers ${brokers}`)).toMatchObject({ code: 0, checked: 2, missing: 0 });
});
