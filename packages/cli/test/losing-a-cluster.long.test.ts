/** Follows docs/reference/losing-a-cluster.md on two real clusters, with the page's own commands and MirrorMaker settings. */
import { type Client, createClient, UnprocessableError } from '@sendonce/client';
import { createProducer } from '@sendonce/producer-core';
import {
  defaultKafkaVersion,
  type KafkaCluster,
  offsetsOf,
  startKafka,
  startMirrorMaker,
  withAdmin,
} from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { claims, listings } from '@sendonce/test-services/manual';
import type { Pool } from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase, logger, sendonce } from './command.testkit.ts';

const mirrorSettings = listings.mirrorSettings();
const customers = ['a', 'b', 'c', 'd', 'e', 'f'];
const patience = { timeout: 300_000, interval: 1_000 };
const timeout = 900_000;

async function startCluster(): Promise<KafkaCluster> {
  // Naming a version starts a cluster of our own even if KAFKA_BROKERS is set.
  const kafka = await startKafka({ version: defaultKafkaVersion });
  onTestFinished(() => kafka.stop());
  return kafka;
}

async function startShop() {
  const [old, mirror, postgres] = await Promise.all([startCluster(), startCluster(), startPostgres()]);
  onTestFinished(() => postgres.close());
  const { url, pool } = await createDatabase(postgres, `shop_${crypto.randomUUID().slice(0, 8)}`);
  await pool.query('CREATE TABLE invoices (id serial, customer text, step integer)');
  await old.createTopic({ topic: 'orders', partitions: 3 });
  await old.createTopic({ topic: 'billing.dlq' });
  const run = (kafka: KafkaCluster, args: string | string[]) =>
    sendonce(args, { KAFKA_BROKERS: kafka.bootstrap.join(), DATABASE_URL: url });
  const start = async ({ bootstrap }: KafkaCluster): Promise<Client> => {
    const outbox = { keepSentMs: 86_400_000 };
    const client = await createClient({ kafka: { brokers: bootstrap }, postgres: pool, outbox, logger });
    onTestFinished(() => client.close());
    return client;
  };
  return { old, mirror, pool, run, start };
}

/** Until it is fixed, the handler dead-letters the orders of unknown customers, with the record key as the code. */
function bill(service: Client, { isFixed }: { readonly isFixed: boolean }) {
  return service.consume({
    groupId: 'billing',
    topics: ['orders'],
    deadLetterTopic: 'billing.dlq',
    retryDelaysMs: [1_000],
    async handle({ key, value }, { client }) {
      const customer = String(key);
      if (!isFixed && !customers.includes(customer)) throw new UnprocessableError('Refused.', { code: customer });
      await client.query('INSERT INTO invoices (customer, step) VALUES ($1, $2)', [customer, String(value)]);
    },
  });
}

async function order(service: Client, from: number, to: number, keys = customers): Promise<void> {
  for (let step = from; step < to; step++)
    await service.publish(keys.map((key) => ({ topic: 'orders', key, value: String(step) })));
}

async function abortAnOrder(service: Client): Promise<void> {
  await using producer = await createProducer({ transport: service.transport(), transactionalId: 'aborts', logger });
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic: 'orders', key: 'a', value: '-1' });
    throw new Error('Cancelled.');
  });
  await expect(aborted).rejects.toThrow('Cancelled.');
}

async function invoicesIn(pool: Pool): Promise<Record<string, number[]>> {
  const { rows } = await pool.query('SELECT customer, array_agg(step ORDER BY id) AS steps FROM invoices GROUP BY 1');
  return Object.fromEntries(rows.map(({ customer, steps }) => [customer, steps]));
}

const stepsUpTo = (length: number): Record<string, number[]> =>
  Object.fromEntries(customers.map((customer) => [customer, Array.from({ length }, (_, step) => step)]));

async function lengthOf({ bootstrap }: KafkaCluster, topic: string): Promise<number> {
  const ends = await withAdmin(bootstrap, (admin) => offsetsOf(admin, topic));
  return ends.reduce((sum, { offset }) => sum + Number(offset), 0);
}

/** Returns a group's offset in each partition, or -1 where it has none. */
async function committedBy({ bootstrap }: KafkaCluster, groupId: string, topic: string): Promise<number[]> {
  const [found] = await withAdmin(bootstrap, (admin) => admin.fetchOffsets({ groupId, topics: [topic] }));
  return found!.partitions.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => Number(offset));
}

test('after a failover to a mirror that is behind, a lagging group handles each event once and in order', {
  timeout,
}, async () => {
  const { old, mirror, pool, run, start } = await startShop();
  const before = await start(old);
  const billing = await bill(before, { isFixed: false });
  // Each of these is the first record of its partition, so that no translated offset lies before it.
  for (const [partition, key] of ['BAD_TOTAL', 'UNWANTED'].entries()) {
    await before.publish({ topic: 'orders', partition, key, value: '0' });
    await before.idle({ timeoutMs: patience.timeout });
  }
  await order(before, 0, 5);
  await before.idle({ timeoutMs: patience.timeout });
  await billing.close();
  expect(await run(old, 'dead-letters discard billing.dlq --code UNWANTED')).toMatchObject({ code: 0 });

  await using mirrorMaker = await startMirrorMaker({ old, new: mirror }, { ...mirrorSettings, 'offset.lag.max': 0 });
  await expect
    .poll(async () => (await committedBy(mirror, 'billing', 'orders')).slice(0, 2), patience)
    .not.toContain(-1);
  await expect.poll(() => committedBy(mirror, 'billing.dlq.return', 'billing.dlq'), patience).toEqual([2]);
  await abortAnOrder(before);
  await order(before, 5, 10);
  await expect.poll(() => lengthOf(mirror, 'orders'), patience).toBe(62);
  await mirrorMaker.close();
  // Only the old cluster gets the next 30 events. The last 12 wait in the outbox.
  await order(before, 10, 15);
  await before.relay!.flush();
  await old.kill(1);
  await order(before, 15, 17);
  await before.close({ timeoutMs: 2_000 });

  const [adopt, resend] = listings.unplannedFailover();
  await expect(start(mirror)).rejects.toMatchObject({ code: 'CLUSTER_MISMATCH' });
  expect(await run(mirror, adopt!)).toMatchObject({ code: 0 });
  const resent = await run(mirror, [...resend!, '--json']);
  expect(JSON.parse(resent.out), resent.err).toMatchObject({ resent: 30 });
  const after = await start(mirror);
  await bill(after, { isFixed: true });
  await after.idle({ timeoutMs: patience.timeout });
  expect(await invoicesIn(pool)).toEqual(stepsUpTo(17));
  expect(await lengthOf(mirror, 'orders')).toBe(104);
  expect(await run(mirror, 'outbox verify')).toMatchObject({ code: 0 });

  const [list, ...repairs] = listings.deadLettersOfUnknownState();
  expect((await run(mirror, list!)).out).toMatch(/unknown .* BAD_TOTAL .*\n.* unknown .* UNWANTED/);
  for (const args of repairs) expect(await run(mirror, args)).toMatchObject({ code: 0 });
  await expect.poll(() => invoicesIn(pool), patience).toEqual({ ...stepsUpTo(17), BAD_TOTAL: [0] });
  expect(await run(mirror, list!)).toMatchObject({ code: 0, out: '' });
});

test('after a planned move, discarded events have no effect, and their dead letters stay resolved', {
  timeout,
}, async () => {
  const { old, mirror, pool, run, start } = await startShop();
  const before = await start(old);
  const draining = await bill(before, { isFixed: false });
  await order(before, 0, 6, [...customers, 'UNWANTED']);
  await before.idle({ timeoutMs: patience.timeout });
  expect(await run(old, 'dead-letters discard billing.dlq --force')).toMatchObject({ code: 0 });

  // Delayed events fall due while the clients stop. The reset below would skip them.
  await before.publish(customers.map((key) => ({ topic: 'orders', key, value: '6', delayMs: 3_600_000 })));
  await draining.close();
  await before.outbox!.makeDue();
  await before.relay!.flush();
  await before.close();
  const lag = async (): Promise<number> =>
    JSON.parse((await run(old, 'status --group billing --json')).out).groups[0].lag;
  claims.lagAfterStopping();
  expect(await lag()).toBe(6);
  const restarted = await start(old);
  await bill(restarted, { isFixed: false });
  await restarted.idle({ timeoutMs: patience.timeout });
  await restarted.close();
  expect(await lag()).toBe(0);

  await using mirrorMaker = await startMirrorMaker({ old, new: mirror }, mirrorSettings);
  await expect.poll(() => lengthOf(mirror, 'orders'), patience).toBe(48);
  await expect.poll(() => lengthOf(mirror, 'billing.dlq'), patience).toBe(6);
  await expect.poll(() => committedBy(mirror, 'billing.dlq.return', 'billing.dlq'), patience).not.toContain(-1);
  await mirrorMaker.close();
  for (const args of listings.plannedMove()) {
    const expanded = args.map((each) => each.replace('"$KAFKA_BROKERS"', mirror.bootstrap.join()));
    await mirror.runTool('org.apache.kafka.tools.consumer.group.ConsumerGroupCommand', expanded);
  }
  expect(await run(mirror, 'adopt --moved')).toMatchObject({ code: 0 });

  const after = await start(mirror);
  const billing = await bill(after, { isFixed: true });
  await order(after, 7, 9);
  await after.idle({ timeoutMs: patience.timeout });
  expect(await invoicesIn(pool)).toEqual(stepsUpTo(9));
  expect(billing.health().incidents).toEqual([]);
  expect(await run(mirror, 'dead-letters list billing.dlq')).toMatchObject({ code: 0, out: '' });
});
