/** Follows the advice for an outage of Kafka, and for a loss within one cluster. */
import { cp, readFile, rename, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { claims, listings } from '@sendonce/test-services/manual';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { sendonce } from '../command.testkit.ts';
import { followRewind, runScript } from './manual.testkit.ts';
import { allOnce, hourMs, openShop, patiently, type Servers, type Shop, startServers } from './shop.testkit.ts';

// A killed broker takes a while to return.
vi.setConfig({ testTimeout: 400_000 });

let servers: Servers;
beforeAll(async () => {
  servers = await startServers();
});
afterAll(() => servers?.stop());

const drain = (shop: Shop) => shop.client.relay!.flush({ timeoutMs: patiently.timeout });

async function verify(shop: Shop, ...flags: string[]) {
  const { code, out } = await shop.run(['outbox verify --json', ...flags].join(' '));
  return { code, ...JSON.parse(out) };
}

/** Partition 0 loses what `work` has sent, as in a power failure. */
async function losing<T>(shop: Shop, work: () => Promise<T>): Promise<T> {
  const segment = join(servers.kafka.logDir(1), `${shop.orders}-0`, '00000000000000000000.log');
  const { size } = await stat(segment);
  const result = await work();
  await drain(shop);
  await servers.kafka.kill(1);
  await truncate(segment, size);
  await servers.kafka.restart(1);
  await shop.untilCurrent('mail');
  return result;
}

test('events whose sends time out in an outage arrive once without a resend, as the alert and the runbook say', async () => {
  const rules = await readFile(join(import.meta.dirname, '../../../otel/prometheus/sendonce.rules.yml'), 'utf8');
  const alert = rules.split('- alert: ').find((each) => each.startsWith('SendonceRecordsFailed'));
  expect(alert).toMatch(/description: >-\s+Do not resend events from the outbox\./);
  claims.noResendAfterTimeouts();
  const producer = { deliveryTimeoutMs: 3_000, requestTimeoutMs: 1_000 };
  const shop = await openShop(servers, { publisher: { producer } });
  await shop.consume('billing');

  await servers.kafka.kill(1);
  const relayWarning = () => shop.warnings.find((each) => /relay.*deliveryTimeoutMs/.test(each));
  await expect.poll(relayWarning, patiently).toContain('an outbox still holds it');
  const direct = shop.eventOf(shop.newOrder(0));
  await expect(shop.client.producer.send(direct)).rejects.toMatchObject({ deliveryStatus: 'not-stored' });
  await servers.kafka.restart(1);
  await shop.untilCurrent('billing');
  await (await shop.connect({ relay: false })).producer.send(direct);
  expect(await shop.count()).toEqual(allOnce);
});

test.for([
  { offsets: 'restored too', areOffsetsKept: false },
  { offsets: 'newer, and rewound', areOffsetsKept: true },
])(
  'paused and lagging groups that stop for a restore miss nothing if their offsets are $offsets',
  async ({ areOffsetsKept }) => {
    claims.stopBeforeRestore();
    const { kafka } = servers;
    const shop = await openShop(servers);
    const billing = await shop.consume('billing');
    await shop.untilCurrent('billing');
    const [data, backup] = [kafka.logDir(1), `${kafka.logDir(1)}.backup`];
    await kafka.kill(1);
    await cp(data, backup, { recursive: true });
    await kafka.restart(1);
    await shop.untilCurrent('billing', 'mail');
    billing.consumer.pause();

    await Promise.all([billing.stop(), shop.audit.stop(), shop.mail.stop()]);
    await kafka.kill(1);
    const offsetsTopic = '__consumer_offsets-0';
    if (areOffsetsKept) {
      await rm(join(backup, offsetsTopic), { recursive: true });
      await rename(join(data, offsetsTopic), join(backup, offsetsTopic));
    }
    await rm(data, { recursive: true });
    await rename(backup, data);
    await kafka.restart(1);
    await drain(shop);
    // The group `mail` keeps its idempotency keys in Redis, so the command warns that it finds none.
    for (const group of areOffsetsKept ? ['billing', 'audit', 'mail'] : [])
      await followRewind(listings.rewindGroup(), shop.named(group), shop.environment, group === 'mail' ? 3 : 0);
    await Promise.all([shop.consume('billing'), shop.consume('audit'), shop.startMail()]);
    expect((await verify(shop, '--resend')).resent).toBeGreaterThan(0);
    await drain(shop);
    expect(await verify(shop)).toMatchObject({ code: 0, missing: 0 });
    expect(await shop.count()).toEqual(allOnce);
  },
);

test('a group whose commit has no leader epoch gets the records at lost offsets after a rewind', async () => {
  claims.rewindWithoutLeaderEpoch();
  const shop = await openShop(servers);
  const billing = await shop.consume('billing');
  await losing(shop, async () => {
    await shop.untilCurrent('billing');
    await billing.stop();
    const reset = '--group billing --topic orders --reset-offsets --to-current --execute';
    const script = `kafka-consumer-groups.sh --bootstrap-server "$KAFKA_BROKERS" ${reset}`;
    await runScript(shop.named(script), shop.environment);
  });

  expect(await verify(shop, '--resend')).toMatchObject({ code: 0 });
  await followRewind(listings.rewindGroup(), shop.named('billing'), shop.environment);
  await shop.consume('billing');
  expect(await shop.count()).toEqual(allOnce);
});

test('in a compacted topic, a lost event whose record key has a later one stays lost, and verify exits with 0', async () => {
  claims.compactedEventNotResent();
  const shop = await openShop(servers, { config: { 'cleanup.policy': 'compact' } });
  const replaced = await losing(shop, async () => {
    const id = await shop.place(0, () => ({ key: 'account' }));
    await shop.untilCurrent('mail');
    await shop.audit.stop();
    return id;
  });
  await shop.place(0, () => ({ key: 'account' }));
  await drain(shop);

  expect(await verify(shop, '--resend --accept overtaken --accept compacted')).toMatchObject({ superseded: 1 });
  await drain(shop);
  expect(await verify(shop)).toMatchObject({ code: 0, missing: 0 });
  await Promise.all([shop.consume('billing'), shop.consume('audit')]);
  const unread = { lost: [replaced], repeated: [] };
  expect(await shop.count()).toEqual({ ...allOnce, billing: unread, audit: unread, charges: unread });
});

test('a resend that is too old for its topic fails although verify exits with 0, and arrives after a retry', async () => {
  claims.oldEventBecomesFailedRow();
  const shop = await openShop(servers);
  await losing(shop, () => shop.place(0, () => ({ timestamp: Date.now() - 2 * hourMs })));
  await shop.configure({ 'message.timestamp.before.max.ms': hourMs });
  await shop.consume('billing');

  expect(await verify(shop, '--resend')).toMatchObject({ code: 0 });
  await expect.poll(async () => (await shop.client.outbox!.stats()).failed, patiently).toHaveLength(1);
  expect(await verify(shop)).toMatchObject({ code: 0, missing: 0 });
  await shop.configure({ 'message.timestamp.before.max.ms': 3 * hourMs });
  expect(await shop.run('outbox retry')).toMatchObject({ code: 0 });
  expect(await shop.count()).toEqual(allOnce);
});

test('verify exits with 1, and prints no result, if it fails to run', async () => {
  expect((await sendonce('outbox verify --help')).out).toContain('1  Events are missing, or the command failed to run');
  const environment = { KAFKA_BROKERS: servers.kafka.bootstrap.join(), DATABASE_URL: `${servers.postgres.url}_absent` };
  for (const args of ['outbox verify', 'outbox verify --json'])
    expect(await sendonce(args, environment)).toMatchObject({ code: 1, out: '' });
});
