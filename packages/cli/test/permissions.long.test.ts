/**
 * Kafka, Postgres and Redis deny by default, and their users get exactly the grants of docs/reference/permissions.md. Each Kafka user has
 * only the rows of one feature or command, so that no row can hide a gap in another. The tests share the page's topics, and run in order.
 */
import { devNull } from 'node:os';
import { type Client, type ClientOptions, createClient } from '@sendonce/client';
import { createConsumer, UnprocessableError } from '@sendonce/consumer';
import { createOutbox } from '@sendonce/outbox';
import { createProducer } from '@sendonce/producer-core';
import { type KafkaCluster, startKafka, withAdmin } from '@sendonce/test-services';
import { type PostgresService, type RedisService, startPostgres, startRedis } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { Redis } from 'ioredis';
import {
  type AclEntry,
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  ConfigResourceTypes,
  ResourcePatternTypes,
} from 'kafkajs';
import { Pool, type PoolClient } from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Timeline } from '../src/reports/find.ts';
import type { Status } from '../src/reports/status.ts';
import { doctor, logger, sendonce } from './command.testkit.ts';
import { aclCommands, aclsOf, shellUsers, users, writerGrantOn } from './permissions.testkit.ts';
import { startUi } from './ui.testkit.ts';

type User = keyof typeof users | keyof typeof shellUsers;
type Role = 'owner' | 'app' | 'ops' | 'writer';

const password = 'correct-horse-battery';
const polling = { timeout: 60_000, interval: 200 };
const billing = { groupId: 'billing', topics: ['orders'], commitIntervalMs: 10 };
const keepSentMs = 3_600_000;
let kafka: KafkaCluster;
let postgres: PostgresService;
let redis: RedisService;
let owner: Pool;
let keptSince: string;
/** Another team's service, which may do anything. */
let shop: Client<never, 'none'>;
let warnings: string[] = [];

const urlOf = (username: string): string =>
  Object.assign(new URL(postgres.url), { username, pathname: 'billing' }).href;

const environmentOf = (user: User, role: Role) => ({
  KAFKA_BROKERS: kafka.secured!.saslTls.join(),
  KAFKA_SSL_CA: kafka.secured!.ca,
  KAFKA_SASL_MECHANISM: 'scram-sha-512',
  KAFKA_SASL_USERNAME: user,
  KAFKA_SASL_PASSWORD: password,
  DATABASE_URL: urlOf(role),
});

/** Runs a command, which must succeed without a warning or a word about permissions, and returns its output. */
async function run(user: User, args: string, role: Role = 'ops'): Promise<string> {
  const { code, out, err } = await sendonce(args, environmentOf(user, role));
  const complaint = /warning|authoriz|permission|needs DESCRIBE|could not|cannot/i;
  expect([code, out + err]).toEqual([0, expect.not.stringMatching(complaint)]);
  return out;
}

function connect(role: Role): Pool {
  const pool = new Pool({ connectionString: urlOf(role) });
  onTestFinished(() => pool.end());
  return pool;
}

async function start(
  username: User,
  options: ClientOptions<Pool | undefined, Redis | undefined> = {},
): Promise<Client> {
  const { saslTls: brokers, ca } = kafka.secured!;
  const client = await createClient({
    kafka: { brokers, ssl: { ca }, sasl: { mechanism: 'scram-sha-512', username, password } },
    postgres: connect('app'),
    logger: ({ code, message }) => void (code && warnings.push(`${code}: ${message}`)),
    ...options,
  });
  onTestFinished(() => client.close());
  return client as unknown as Client;
}

const order = (id: string, key = id) => shop.publish({ topic: 'orders', key, value: id, idempotencyKey: id });
const valuesIn = async (topic: string) => (await kafka.readAll(topic)).map(({ value }) => String(value));
const statesOf = async (key: string) =>
  (JSON.parse(await run('viewer', `find ${key} --json`)) as Timeline).events.map(({ groups }) => groups[0]?.state);

/** Removes the warnings that a test expects, so that `afterEach` finds only others. */
function allowWarnings(pattern: RegExp): void {
  warnings = warnings.filter((warning) => !pattern.test(warning));
}

async function startPostgresWithRoles(): Promise<void> {
  postgres = await startPostgres({ own: true });
  const admin = new Pool({ connectionString: postgres.url });
  await admin.query('CREATE ROLE owner LOGIN; CREATE ROLE app LOGIN; CREATE ROLE ops LOGIN; CREATE ROLE writer LOGIN');
  await admin.query('CREATE DATABASE billing OWNER owner').finally(() => admin.end());
  owner = new Pool({ connectionString: urlOf('owner') });
  await owner.query(`REVOKE ALL ON DATABASE billing FROM PUBLIC; GRANT CONNECT ON DATABASE billing TO app, ops, writer;
    ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC`);
  expect(await sendonce('migrate --keep-sent 1h', { DATABASE_URL: urlOf('owner') })).toMatchObject({
    code: 0,
    err: '',
  });
  await owner.query(listings.appGrants() + listings.opsGrants());
  keptSince = new Date().toISOString();
}

beforeAll(async () => {
  [kafka, redis] = await Promise.all([
    startKafka({
      secured: { users: Object.fromEntries(Object.keys({ ...users, ...shellUsers }).map((user) => [user, password])) },
      config: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      },
    }),
    startRedis({ own: true }),
    startPostgresWithRoles(),
  ]);
  const acl = Object.entries(users).flatMap(([user, features]) => aclsOf(user, features));
  await withAdmin(kafka.bootstrap, (admin) => admin.createAcls({ acl }));
  const admin = new Redis(redis.url);
  for (const rules of [listings.appRedisRules(), listings.opsRedisRules()])
    await admin.call('ACL', ...rules.split(' '));
  admin.disconnect();
  shop = await createClient({ kafka: { brokers: kafka.bootstrap }, logger });
  // The broker applies its metadata log in order, so the ACLs are in force once it knows these topics.
  await shop.ensureTopics({ orders: { partitions: 1 }, 'billing.dlq': { partitions: 1 } });
});

afterEach(() => {
  // These tests start many clients in one process.
  allowWarnings(/^SENDONCE_PRODUCER_CHURN/);
  expect(warnings.splice(0)).toEqual([]);
});

afterAll(async () => {
  await Promise.all([shop?.close(), owner?.end()]);
  await Promise.all([kafka?.stop(), postgres?.close(), redis?.close()]);
});

test('the kafka-acls.sh lines grant the rows that the page says', { timeout: 600_000 }, async () => {
  for (const args of aclCommands(kafka.bootstrap.join())) {
    const withoutLogin = args.map((arg) => (arg === 'admin.properties' ? devNull : arg));
    await kafka.runTool('org.apache.kafka.tools.AclCommand', withoutLogin);
  }
  const textOf = (acl: AclEntry) =>
    `${acl.resourceType} ${acl.resourceName} ${acl.resourcePatternType} ${acl.operation}`;
  for (const [user, features] of Object.entries(shellUsers)) {
    const filter = {
      ...{ principal: `User:${user}`, operation: AclOperationTypes.ANY, permissionType: AclPermissionTypes.ANY },
      ...{ resourceType: AclResourceTypes.ANY, resourcePatternType: ResourcePatternTypes.ANY },
    };
    const granted = async () => {
      const { resources } = await withAdmin(kafka.bootstrap, (admin) => admin.describeAcls(filter));
      return new Set(resources.flatMap((resource) => resource.acls.map((acl) => textOf({ ...resource, ...acl }))));
    };
    await expect.poll(granted, polling).toEqual(new Set(aclsOf(user, features).map(textOf)));
  }
});

describe('the service', () => {
  test('creates a topic, and compares its settings at the next start', async () => {
    const client = await start('creator', { producer: { idempotence: false }, relay: false });
    for (const _ of [1, 2]) await client.ensureTopics({ invoices: { config: { 'retention.ms': 604_800_000 } } });
    expect(await withAdmin(kafka.bootstrap, (admin) => admin.listTopics())).toContain('invoices');
    allowWarnings(/^SENDONCE_WEAK_GUARANTEES/);
  });

  test('stays healthy with a dead-letter topic to which it may only write', async () => {
    const client = await start('forwarder');
    await client.consume({ ...billing, deadLetterTopic: 'invoices', handle() {} });
    await client.idle();
    expect(client.health()).toMatchObject({ isReady: true, reasons: [] });
  });

  test('is told of readOnlyKafka if it may only read', async () => {
    await expect(start('reader')).rejects.toThrow(/Grant this client WRITE.*readOnlyKafka: true/);
  });

  test.each(['classic', 'consumer'] as const)('only reads, with calls and the %s protocol', async (groupProtocol) => {
    const client = await start('reader', { readOnlyKafka: true });
    const charges: string[] = [];
    await client.consume({
      ...{ ...billing, groupProtocol, holdKeys: true },
      handle: async ({ value }, { call }) => charges.push(await call('charge', () => String(value))),
    });
    for (const _ of [1, 2]) await order(groupProtocol);
    await client.idle();
    expect(new Set(charges)).toEqual(new Set([groupProtocol]));
    expect(client.health()).toMatchObject({ isReady: true, reasons: [], producer: { canSend: false } });
    expect(await statesOf(groupProtocol)).toEqual(['handled', 'duplicate']);
  });

  test('only reads, and keeps its idempotency keys in Redis', async () => {
    const keys = new Redis(redis.url.replace('//', '//app:password@'));
    onTestFinished(() => keys.disconnect());
    const client = await start('reader', { readOnlyKafka: true, postgres: undefined, redis: keys });
    const handled: string[] = [];
    await client.consume({ ...billing, handle: ({ value }) => handled.push(String(value)) });
    for (const _ of [1, 2]) await order('in-redis');
    await client.idle();
    expect([handled, client.health().reasons]).toEqual([['in-redis'], []]);
  });

  test('only reads, and leaves its events to sendonce relay', async () => {
    const client = await start('reader', { readOnlyKafka: true, relay: false, outbox: { keepSentMs } });
    await client.consume({ ...billing, handle: (_, { publish }) => publish({ topic: 'invoices', value: 'relayed' }) });
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const relaying = sendonce('relay', environmentOf('publisher', 'app'), stop.signal);
    await order('for-relay');
    await client.idle();
    stop.abort();
    expect(await relaying).toMatchObject({ code: 0, err: '', out: expect.not.stringMatching(/warn/i) });
    expect(await valuesIn('invoices')).toContain('relayed');
  });

  test('publishes, delays and cancels', async () => {
    const client = await start('publisher', { outbox: { keepSentMs } });
    await client.transaction(({ publish }) => publish({ topic: 'invoices', value: 'now' }));
    for (const value of ['later', 'never'])
      await client.publish({ topic: 'invoices', value, idempotencyKey: value, delayMs: 3_600_000 });
    expect(await client.cancel('never')).toBe(true);
    await client.outbox!.makeDue();
    await client.idle();
    expect((await valuesIn('invoices')).slice(-2)).toEqual(['now', 'later']);
  });

  test('adds to the outbox with INSERT alone, and delays and cancels with privileges on one more table', async () => {
    const pool = connect('writer');
    const outbox = createOutbox({ pool, table: 'sendonce.sendonce_outbox' });
    const commit = async (work: (client: PoolClient) => Promise<unknown>): Promise<void> => {
      const client = await pool.connect();
      await client.query('BEGIN');
      await work(client)
        .then(() => client.query('COMMIT'))
        .finally(() => client.release());
    };
    await owner.query(
      `GRANT USAGE ON SCHEMA sendonce TO writer; ${writerGrantOn('sendonce_outbox', listings.privilegesToAdd())}`,
    );
    await commit((client) => outbox.add(client, { topic: 'invoices', value: 'added' }));
    await owner.query(writerGrantOn('sendonce_outbox_v4_delayed', listings.privilegesToDelay()));
    const delayed = { topic: 'invoices', value: 'a', headers: { 'idempotency-key': 'a' }, delayMs: 3_600_000 };
    await commit((client) => outbox.add(client, delayed));
    await commit(async (client) => expect(await outbox.cancel(client, 'a')).toBe(true));
    await (await start('publisher', { outbox: { keepSentMs } })).idle();
    expect((await valuesIn('invoices')).at(-1)).toBe('added');
  });

  test('only reads, by a pattern that also fits a forbidden topic, and recovers from revoked ACLs', async () => {
    const client = await start('reader', { readOnlyKafka: true });
    const handled: string[] = [];
    const topics = [/^(orders|invoices)$/];
    await client.consume({ ...billing, topics, handle: ({ value }) => handled.push(String(value)) });
    await client.idle();
    const acl = aclsOf('reader', users.reader);
    await withAdmin(kafka.bootstrap, (admin) => admin.deleteAcls({ filters: acl }));
    await expect.poll(() => client.health().reasons.join(), polling).toMatch(/authoriz/i);
    await order('while-revoked');
    await withAdmin(kafka.bootstrap, (admin) => admin.createAcls({ acl }));
    await expect.poll(() => handled, polling).toEqual(['while-revoked']);
    await expect.poll(() => client.health().reasons, polling).toEqual([]);
    await client.close();
    allowWarnings(/authoriz/i);
  });

  test('consumes and produces in Kafka transactions', async () => {
    const { transport } = await start('transactor', { relay: false });
    await using transactions = await createProducer({ transport: transport(), transactionalId: 'billing-1', logger });
    await using consumer = await createConsumer({
      ...{ groupId: 'billing', topics: ['orders'], transport: transport(), transactions, logger },
      handle: ({ value }, { tx }) => tx.send({ topic: 'invoices', value }),
    });
    await order('in-transaction');
    await expect.poll(() => valuesIn('invoices'), polling).toContain('in-transaction');
    await expect.poll(() => consumer.lag(), polling).toMatchObject([{ lag: 0n }]);
  });

  test('dead-letters', async () => {
    const client = await start('dead-letterer');
    await client.consume({
      ...{ ...billing, deadLetterTopic: 'billing.dlq' },
      async handle(_, { call }) {
        await call('charge', () => ({ holder: 'A customer' }));
        throw new UnprocessableError('No such account');
      },
    });
    await order('order-42', 'customer-7');
    await client.idle();
    expect(await valuesIn('billing.dlq')).toEqual(['order-42']);
    allowWarnings(/No such account/);
  });

  test.each(['creates', 'finds'])('%s its retry topics, and moves an event through them', async (id) => {
    const client = await start('retrier');
    const handle = () => Promise.reject(new Error('No such account'));
    await client.consume({ ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [10, 20], handle });
    await order(id);
    await expect.poll(() => valuesIn('billing.dlq'), polling).toContain(id);
    await client.idle();
    expect(await valuesIn('billing.retry-2')).toContain(id);
    allowWarnings(/No such account/);
  });
});

describe('the operator', () => {
  const retrying = { ...billing, deadLetterTopic: 'billing.dlq', retryDelaysMs: [10, 20] };
  const status = async (): Promise<Status> => JSON.parse(await run('viewer', 'status --group billing --json'));

  test('sees the group, its dead letters, an event with its calls, and the outbox', async () => {
    expect(await status()).toMatchObject({ unknown: [], groups: [{ lag: 0 }], deadLetters: [{ count: 3 }] });
    expect(await run('viewer', 'lag billing')).toContain('Total lag: 0');
    expect(await run('viewer', 'find customer-7 --values')).toMatch(/dead-lettered[\s\S]*A customer/);
    expect(await run('viewer', 'dead-letters list billing.dlq')).toContain('customer-7');
    expect(JSON.parse(await run('viewer', 'outbox status --json'))).toMatchObject({ backlog: 0 });
    await using ui = await startUi([], environmentOf('viewer', 'ops'));
    const lines = (await (await fetch(`${ui.url}api/status`)).text()).trim().split('\n');
    expect(JSON.parse(lines.at(-1)!)).toMatchObject({ unknown: [], deadLetters: [{ count: 3 }] });
  });

  test('discards a dead letter', async () => {
    await run('discarder', 'dead-letters discard billing.dlq --key customer-7');
    expect(await statesOf('customer-7')).toEqual(['discarded']);
  });

  test.each([
    ['classic', 'creates'],
    ['consumer', 'finds'],
  ] as const)('replays a dead letter to a %s group', async (groupProtocol, id) => {
    const client = await start('billing');
    const handled: string[] = [];
    await client.consume({ ...retrying, groupProtocol, handle: ({ value }) => handled.push(String(value)) });
    await client.idle();
    await run('replayer', `dead-letters replay billing.dlq --key ${id}`);
    await client.idle();
    expect([handled, await statesOf(id)]).toEqual([[id], ['replayed', 'handled']]);
  });

  test('sees a held key, and skips its event in a service that only reads', async () => {
    const client = await start('reader', { readOnlyKafka: true });
    await client.consume({ ...billing, holdKeys: true, handle: () => Promise.reject(new Error('No such account')) });
    await order('held');
    const waitingKeys = async () => (await status()).groups[0]!.waitingKeys;
    await expect.poll(waitingKeys, polling).toMatchObject([{ key: 'held', since: expect.any(String) }]);
    expect(await status()).toMatchObject({ unknown: [] });
    const { position } = (await waitingKeys())![0]!;
    expect(await run('skipper', `skip billing orders:0:${position.offset}`)).toContain('Skipped');
    expect(await statesOf('held')).toEqual(['skipped']);
    await client.close();
    allowWarnings(/No such account|skip/i);
  });

  test('pauses and resumes a service that only reads', async () => {
    const client = await start('reader', { readOnlyKafka: true });
    const consumer = await client.consume({ ...billing, handle() {} });
    await consumer.ready();
    expect(await sendonce('pause billing', environmentOf('viewer', 'ops'))).toMatchObject({
      code: 1,
      err: expect.stringContaining('needs READ on the group "billing.sendonce-skips"'),
    });
    expect(await run('skipper', 'pause billing')).toContain('Paused');
    expect(await status()).toMatchObject({ unknown: [], groups: [{ paused: expect.any(Array) }] });
    expect(await run('skipper', 'resume billing')).toContain('Resumed');
    await client.close();
  });

  test('previews a rewind, and has a handled event run again', async () => {
    const since = new Date().toISOString();
    const handled: string[] = [];
    async function drain(): Promise<void> {
      const client = await start('reader', { readOnlyKafka: true });
      await client.consume({ ...billing, handle: ({ value }) => void handled.push(String(value)) });
      await client.idle();
      await client.close();
    }
    await order('twice');
    await drain();
    const [, execute] = /npx sendonce (.*)/.exec(await run('viewer', `rewind billing --since ${since} --again`))!;
    expect((await sendonce(execute!, environmentOf('viewer', 'app'))).err).toContain('Grant it READ on the group');
    await run('rewinder', execute!, 'app');
    await drain();
    expect(handled).toEqual(['twice', 'twice']);
  });

  test('retries and discards a failed row of the outbox', async () => {
    const client = await start('publisher', { outbox: { keepSentMs }, producer: { maxRequestSize: 4_000_000 } });
    await client.publish({ topic: 'invoices', value: Buffer.alloc(2_000_000) });
    const failed = async () => (await client.outbox!.stats()).failed;
    await expect.poll(failed, polling).toHaveLength(1);
    await run('viewer', `outbox retry ${(await failed())[0]!.id}`, 'app');
    await expect.poll(failed, polling).toHaveLength(1);
    await run('viewer', `outbox discard ${(await failed())[0]!.id}`, 'app');
    await client.idle();
    allowWarnings(/MESSAGE_TOO_LARGE/);
  });

  test('verifies the sent events, and resends those that Kafka has lost', async () => {
    await run('verifier', `outbox verify --since ${keptSince}`);
    await owner.query(`UPDATE sendonce.sendonce_outbox_v5_sent SET value = 'lost' WHERE value = 'later'`);
    await run('verifier', `outbox verify --since ${keptSince} --resend`, 'app');
    await (await start('publisher', { outbox: { keepSentMs } })).idle();
    expect(await valuesIn('invoices')).toContain('lost');
  });

  test('gets the findings of doctor that an administrator gets', async () => {
    const admin = new Pool({ connectionString: postgres.url });
    await admin.query('GRANT pg_monitor TO app').finally(() => admin.end());
    const args = 'orders invoices --dead-letter-topic billing.dlq';
    const REDIS_URL = redis.url.replace('//', '//ops:password@');
    const { statuses } = await doctor(args, { ...environmentOf('doctor', 'app'), REDIS_URL });
    const ofAdmin = await doctor(args, {
      ...{ KAFKA_BROKERS: kafka.bootstrap.join(), REDIS_URL: redis.url },
      DATABASE_URL: urlOf(new URL(postgres.url).username),
    });
    // The administrator has no login, and may describe the cluster's settings.
    const { 'kafka.tls': _tls, 'kafka.login': _login, 'kafka.internal-topics': _, ...comparable } = ofAdmin.statuses;
    expect(statuses).toMatchObject(comparable);
    expect(Object.values(statuses).join()).not.toContain('unknown');
  });
});

test("the page's SQL erases one customer's events and calls, and no other's", async () => {
  const client = await start('publisher', { outbox: { keepSentMs } });
  for (const key of ['customer-7', 'customer-8'])
    for (const delayMs of [undefined, 3_600_000]) await client.publish({ topic: 'invoices', key, value: key, delayMs });
  await client.idle();
  const count = async (table: string, column: string, text: string) =>
    (await owner.query(`SELECT FROM sendonce.${table} WHERE ${column} LIKE '%${text}%'`)).rowCount;
  const counts = async (key: string) => [
    await count('sendonce_outbox_v4_delayed', 'value', key),
    await count('sendonce_outbox_v5_sent', 'value', key),
    await count('sendonce_dedup_v7_calls', 'result', 'A customer'),
  ];
  expect(await counts('customer-7')).toEqual([1, 1, 1]);
  await connect('app').query(listings.eraseCustomer());
  expect([await counts('customer-7'), await counts('customer-8')]).toEqual([
    [0, 0, 0],
    [1, 1, 0],
  ]);
  await run('verifier', `outbox verify --since ${keptSince}`);
});

// This test comes last, since it lets the dead letters expire.
test('the service knows for certain that a dead letter is open, if its topic keeps a retention', async () => {
  const configEntries = [{ name: 'retention.ms', value: '4000' }];
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'billing.dlq', configEntries }];
  await withAdmin(kafka.bootstrap, (admin) => admin.alterConfigs({ validateOnly: false, resources }));
  const client = await start('watcher');
  const handle = () => Promise.reject(new Error('declined'));
  await client.consume({ ...billing, deadLetterTopic: 'billing.dlq', attempts: 1, handle });
  await order('expiring');
  await expect.poll(() => client.health().reasons.join(), polling).toContain('has open dead letters');
  allowWarnings(/^SENDONCE_PUT_ASIDE/);
});
