/** A group and the tables of its idempotency keys belong together. Each refusal is followed by its remedy. */
import { Coordinator } from '@sendonce/consumer/internal';
import { adoptedCommit, storeIdOfCommit } from '@sendonce/consumer/operations';
import { platformRuntime } from '@sendonce/foundation';
import { offsetCommit } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { createProducer } from '@sendonce/producer-core';
import { startRedis } from '@sendonce/test-services/databases';
import { untilWith } from '@sendonce/test-services/until';
import { Redis } from 'ioredis';
import type { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { type Client, createClient } from '../src/index.ts';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
type Database = Awaited<ReturnType<typeof newDatabase>>;
const until = untilWith({ timeoutMs: 30_000, intervalMs: 10 });
const home = 'sendonce.sendonce_dedup_v9_home';
const mismatch = { code: 'STORE_MISMATCH', message: expect.stringContaining('sendonce adopt --moved --group billing') };

const idOf = async (pool: Pool): Promise<string> => (await pool.query(`TABLE ${home}`)).rows[0].id;
const invoicesIn = async (pool: Pool): Promise<string> =>
  (await pool.query('SELECT id FROM invoices ORDER BY 1')).rows.map(({ id }) => id).join('');

/** Gives the home table a new OID, as a dump or a logical replica does. */
const move = (pool: Pool) =>
  pool.query(`CREATE TABLE sendonce.moved (LIKE ${home} INCLUDING ALL); INSERT INTO sendonce.moved TABLE ${home};
    DROP TABLE ${home}; ALTER TABLE sendonce.moved RENAME TO sendonce_dedup_v9_home`);

class Shop {
  readonly cluster = newCluster();
  readonly #isLocal: boolean;

  constructor(where: 'local' | 'remote' = 'remote') {
    this.#isLocal = where === 'local';
  }

  readonly #transport = (): ProtocolTransport => {
    const transport = this.cluster.transport();
    if (this.#isLocal) return transport;
    const metadata = transport.metadata.bind(transport);
    transport.metadata = async (...args) => {
      const found = await metadata(...args);
      return { ...found, clusterId: 'remote', brokers: found.brokers.map((each) => ({ ...each, host: 'kafka' })) };
    };
    return transport;
  };

  async client(pool: Pool, options = {}) {
    return start(pool, { kafka: { transport: this.#transport }, relay: false, ...options });
  }

  async bill(pool: Pool, options = {}): Promise<Client> {
    const { sendonce } = await this.client(pool);
    await this.consume(sendonce, options);
    return sendonce;
  }

  consume(sendonce: Client, options = {}) {
    return sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      commitIntervalMs: 10,
      handle: ({ value }, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [String(value)]),
      ...options,
    });
  }

  async send(value: string): Promise<void> {
    await using producer = await createProducer({ transport: this.cluster.transport() });
    await producer.send({ topic: 'orders', value });
  }

  async order(value: string, groupId = 'billing'): Promise<void> {
    await this.send(value);
    await this.cluster.untilConsumed(groupId, { timeoutMs: 30_000 });
  }

  /** Runs the group for one order. */
  async billOnce(
    pool: Pool,
    value: string,
    options: { groupId?: string; from?: string | Date; dedup?: object } = {},
  ): Promise<void> {
    const sendonce = await this.bill(pool, options);
    await this.order(value, options.groupId);
    await sendonce.close();
  }

  /** Resolves to the commit's metadata. With `change`, it also commits that again as a tool does, which needs a group without members. */
  async commit(change?: (metadata: string) => string): Promise<string> {
    const transport = this.cluster.transport();
    onTestFinished(() => transport.close());
    const coordinator = new Coordinator(transport, 'billing', platformRuntime);
    await transport.connect();
    const found = (await coordinator.admin.fetchOffsets('billing', 'all', {})).topics[0]!.partitions[0]!;
    if (change === undefined) return found.metadata!;
    const topics = [{ name: 'orders', partitions: [{ ...found, committedMetadata: change(found.metadata!) }] }];
    const versions = { min: 2, max: 9 };
    const { body } = await coordinator.request(offsetCommit, { groupId: 'billing', topics }, { versions });
    expect(body.topics[0]!.partitions[0]!.errorCode).toBe(0);
    return found.metadata!;
  }

  async adopt(pool: Pool): Promise<void> {
    const id = await idOf(pool);
    await this.commit((metadata) => adoptedCommit(metadata, id));
  }
}

const isRefused = (sendonce: Client): boolean =>
  sendonce.health().reasons.some((reason) => reason.includes('sendonce adopt --moved --group billing'));

it.each(['local', 'remote'] as const)('a service with another database cannot join a %s group', async (where) => {
  const [shop, production, other] = [new Shop(where), await newDatabase(), await newDatabase()];
  await shop.bill(production.pool);
  await shop.order('a');
  expect(storeIdOfCommit(await shop.commit())).toBe(await idOf(production.pool));

  await expect(shop.bill(other.pool)).rejects.toMatchObject(mismatch);
  await shop.billOnce(other.pool, 'b', { groupId: 'staging' });
  await shop.cluster.untilConsumed('billing');
  expect([await invoicesIn(production.pool), await invoicesIn(other.pool)]).toEqual(['ab', 'ab']);
});

it.each([
  ['dropped', 'DROP SCHEMA sendonce CASCADE'],
  [
    'emptied',
    "DO $$ BEGIN EXECUTE (SELECT 'TRUNCATE ' || string_agg('sendonce.' || tablename, ', ') FROM pg_tables WHERE tablename LIKE 'sendonce_dedup%'); END $$",
  ],
])('a running consumer whose tables were %s leaves its group, and returns once they are adopted', async (_, sql) => {
  const [shop, { pool }] = [new Shop('local'), await newDatabase()];
  const billing = await shop.bill(pool);
  await shop.order('a');
  await pool.query(sql);
  await shop.client(pool);
  await shop.send('b');
  await until(() => isRefused(billing));
  expect(billing.health()).toMatchObject({ isLive: true, consumers: [{ state: 'joining', partitions: [] }] });

  await shop.adopt(pool);
  await shop.order('c');
  expect(await invoicesIn(pool)).toBe('abc');
  expect(isRefused(billing)).toBe(false);
});

it.each(['local', 'remote'] as const)('a restart on new tables repeats no effect, with a %s Kafka', async (where) => {
  const [shop, { pool }] = [new Shop(where), await newDatabase()];
  await shop.billOnce(pool, 'a');
  await pool.query('DROP SCHEMA sendonce CASCADE');
  if (where === 'remote') {
    await expect(shop.bill(pool)).rejects.toMatchObject(mismatch);
    await shop.adopt(pool);
  }
  await shop.billOnce(pool, 'b');
  expect(await invoicesIn(pool)).toBe('ab');
});

it('a copy cannot join its original’s group, and takes an ID of its own in another', async () => {
  const [shop, { pool }] = [new Shop(), await newDatabase()];
  await shop.billOnce(pool, 'a');
  const original = await idOf(pool);
  await move(pool);
  await expect(shop.bill(pool)).rejects.toMatchObject(mismatch);
  expect(await idOf(pool)).toBe(original);
  await shop.bill(pool, { groupId: 'staging', from: 'latest' });
  expect(await idOf(pool)).not.toBe(original);
});

it('a local restore from a dump that lacks a partition’s first offset has its lost effects made again', async () => {
  const [shop, { pool }] = [new Shop('local'), await newDatabase()];
  await shop.billOnce(pool, 'a');
  await pool.query(`TRUNCATE invoices, sendonce.sendonce_dedup_offsets,
    sendonce.sendonce_dedup_keys_0, sendonce.sendonce_dedup_keys_1, sendonce.sendonce_dedup_keys_2`);
  await move(pool);
  await shop.billOnce(pool, 'b');
  expect(await invoicesIn(pool)).toBe('ab');
});

it('a running consumer vouches for a move, so that a restart needs no step', async () => {
  const [shop, { pool }] = [new Shop(), await newDatabase()];
  const billing = await shop.bill(pool);
  await shop.order('a');
  await move(pool);
  await until(async () => (await pool.query(`SELECT FROM ${home} WHERE table_oid = tableoid`)).rowCount === 1);
  await billing.close();
  await shop.billOnce(pool, 'b');
  expect(await invoicesIn(pool)).toBe('ab');
});

it('tables and commits of release 0.12.0 get their ID, and a backup from before that gets the same one', async () => {
  const [shop, { pool }] = [new Shop(), await newDatabase()];
  await shop.billOnce(pool, 'a');
  const id = await idOf(pool);
  await shop.commit((metadata) => metadata.replace(`zzstore${id}`, ''));
  await pool.query(`DROP TABLE ${home}`);
  await shop.billOnce(pool, 'b');
  expect([storeIdOfCommit(await shop.commit()), await invoicesIn(pool)]).toEqual([id, 'ab']);
  expect((await pool.query('SELECT max(version) FROM sendonce.sendonce_dedup_versions')).rows).toEqual([{ max: 7 }]);
});

async function restrictedPool({ name, url, pool, connect }: Database): Promise<Pool> {
  await pool.query(`CREATE ROLE ${name} LOGIN PASSWORD 'app'; GRANT USAGE ON SCHEMA sendonce TO ${name};
    GRANT ALL ON ALL TABLES IN SCHEMA sendonce, public TO ${name}; GRANT ALL ON ALL SEQUENCES IN SCHEMA sendonce TO ${name}`);
  return connect({ connectionString: Object.assign(new URL(url), { username: name, password: 'app' }).href });
}

it('a role that may not migrate is refused without the home table, and needs no grant once its owner has migrated', async () => {
  const [shop, database] = [new Shop(), await newDatabase()];
  await shop.billOnce(database.pool, 'a');
  await database.pool.query(`DROP TABLE ${home}`);
  const pool = await restrictedPool(database);
  await expect(shop.client(pool)).rejects.toThrow('sendonce migrate');

  await shop.client(database.pool);
  await shop.billOnce(pool, 'b');
  expect([storeIdOfCommit(await shop.commit()), await invoicesIn(pool)]).toEqual([await idOf(pool), 'ab']);
});

it('a start during an outage resolves, and the consumer joins only when the check has passed', async () => {
  const [shop, production, other] = [new Shop(), await newDatabase(), await newDatabase()];
  await shop.billOnce(production.pool, 'a');
  const { sendonce } = await shop.client(other.pool);
  const admin = other.connect({ connectionString: other.server.url });
  await admin.query(`ALTER DATABASE ${other.name} ALLOW_CONNECTIONS false`);
  await admin.query('SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = $1', [other.name]);
  const events: string[] = [];
  await shop.consume(sendonce, { hooks: { onEvent: ({ type }: { type: string }) => void events.push(type) } });
  await admin.query(`ALTER DATABASE ${other.name} ALLOW_CONNECTIONS true`);
  await until(() => isRefused(sendonce));
  expect(events).not.toContain('partitions-assigned');
});

const mustSayFrom = { code: 'CONFIG', fields: ['from'], message: expect.stringContaining('group "billing" has read') };

it('a new group on handled history must say from, unless the other group is new and running', async () => {
  const [shop, { pool }] = [new Shop(), await newDatabase()];
  const billing = await shop.bill(pool);
  await shop.order('a');
  await shop.consume(billing, { groupId: 'mail', handle() {} });
  await billing.close();
  await pool.query('TRUNCATE sendonce.sendonce_dedup_v4_groups'); // as ten minutes later

  await expect(shop.bill(pool, { groupId: 'invoicing' })).rejects.toMatchObject(mustSayFrom);
  await expect(shop.bill(pool, { groupId: 'invoicing', topics: [/^ord/] })).rejects.toMatchObject(mustSayFrom);
  await shop.billOnce(pool, 'b', { groupId: 'invoicing', from: new Date(0), dedup: { namespace: 'billing' } });
  await shop.billOnce(pool, 'c', { groupId: 'invoicing', dedup: { namespace: 'billing' } });
  expect(await invoicesIn(pool)).toBe('abc');
  // A new topic of that name has no history.
  shop.cluster.deleteTopic('orders');
  shop.cluster.createTopic('orders');
  await shop.bill(pool, { groupId: 'accounting' });
});

it('a service that has stopped between the first starts of two groups starts both at its next try', async () => {
  const [shop, { pool }] = [new Shop(), await newDatabase()];
  await shop.billOnce(pool, 'a');
  const age = (time: string) =>
    pool.query(`UPDATE sendonce.sendonce_dedup_v4_groups SET announced_at = announced_at - interval '${time}'`);
  await age('5 min');
  const restarted = await shop.bill(pool);
  const mails: string[] = [];
  await shop.consume(restarted, { groupId: 'mail', handle: ({ value }: { value: Buffer }) => mails.push(`${value}`) });
  await restarted.idle();
  expect(mails).toEqual(['a']);
  await restarted.close();

  await age('11 min');
  await expect(shop.consume(await shop.bill(pool), { groupId: 'audit' })).rejects.toMatchObject(mustSayFrom);
});

it('with Redis too, a renamed group must say from', async () => {
  const server = await startRedis();
  const redis = new Redis(server.url);
  onTestFinished(() => redis.quit().then(() => server.close()));
  const [kafka, prefix] = [newCluster(), `${crypto.randomUUID()}:`];
  const handled: string[] = [];
  async function run(groupId: string, from?: 'latest'): Promise<void> {
    await using sendonce = await createClient({ kafka, redis, store: { prefix }, logger() {} });
    const consumer = await sendonce.consume({
      groupId,
      topics: ['orders'],
      from,
      handle: () => void handled.push(groupId),
    });
    await consumer.ready();
    await sendonce.publish({ topic: 'orders', value: groupId });
    await sendonce.idle();
  }
  await run('billing');
  await redis.del(await redis.keys(`${prefix}*new groups`)); // as ten minutes later
  for (const _ of ['first try', 'restart']) await expect(run('invoicing')).rejects.toMatchObject(mustSayFrom);
  await run('invoicing', 'latest');
  expect(handled).toEqual(['billing', 'invoicing']);
});
