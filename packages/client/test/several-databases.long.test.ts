/** Runs the recipe for several databases from the manual's page on scaling, and follows the page's steps that move a tenant. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startKafka, withAdmin } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { Pool } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { type Client, createClient } from '../src/index.ts';
import { scratchFolder, until } from './recipes/recipes.testkit.ts';

const recipe = listings.severalDatabases();

/** What the recipe takes for granted. Short timeouts spare the test most of the wait for a killed instance. */
const preamble = `
import { type Client, createClient as create } from '@sendonce/client';
import pg from 'pg';
process.on('disconnect', () => process.exit(1));
const urls = Object.entries(JSON.parse(process.argv[2]));
const pools = Object.fromEntries(urls.map(([name, connectionString]) => [name, new pg.Pool({ connectionString }).on('error', () => {})]));
async function createClient(options) {
  const sendonce = await create({ ...options, relay: { leaseMs: 2_000 }, logger: ({ code }) => void (code && process.send(code)) });
  const group = { groupProtocol: 'classic', sessionTimeoutMs: 6_000, heartbeatIntervalMs: 500 };
  return { consume: (given) => sendonce.consume({ ...given, ...group }) };
}`;

const names = ['east', 'west', 'south'] as const;
type Name = (typeof names)[number];

it('a client and a group for each of three databases give each order one invoice, through kills, a restore and a move', async () => {
  const [kafka, shared, restored] = await Promise.all([
    startKafka(),
    startPostgres({ own: true }),
    startPostgres({ own: true }),
  ]);
  onTestFinished(async () => void (await Promise.all([kafka.stop(), shared.close(), restored.close()])));
  for (const topic of ['orders', 'invoices']) await kafka.createTopic({ topic, partitions: 4 });
  const connect = (connectionString: string) => {
    const pool = new Pool({ connectionString }).on('error', () => {});
    onTestFinished(() => pool.end());
    return pool;
  };
  await connect(shared.url).query('CREATE DATABASE west');
  const west = Object.assign(new URL(shared.url), { pathname: '/west' }).href;
  const urls = { east: shared.url, west, south: restored.url };
  const pools = { east: connect(urls.east), west: connect(urls.west), south: connect(urls.south) };
  const homes: Record<string, Name> = { ant: 'east', bee: 'west', cat: 'south', dog: 'east' };
  const publishers = {} as Record<Name, Client>;
  for (const name of names) {
    await pools[name].query('CREATE TABLE tenants (id text); CREATE TABLE invoices (tenant text, id text)');
    const options = { kafka: { brokers: kafka.bootstrap }, relay: false, logger() {} } as const;
    publishers[name] = await createClient({ ...options, postgres: pools[name] });
    onTestFinished(() => publishers[name].close({ timeoutMs: 1_000 }));
  }
  for (const [tenant, name] of Object.entries(homes))
    await pools[name].query('INSERT INTO tenants VALUES ($1)', [tenant]);

  const service = join(scratchFolder(), 'service.ts');
  writeFileSync(service, `${preamble}\n${recipe}`);
  const warnings = new Set<unknown>();
  function startInstance() {
    const env = { ...process.env, KAFKA_BROKERS: kafka.bootstrap.join() };
    const child = fork(service, [JSON.stringify(urls)], { env, execArgv: ['--conditions=@sendonce/source'] });
    child.on('message', (code) => warnings.add(code));
    const exited = once(child, 'exit');
    const kill = async () => {
      child.kill('SIGKILL');
      await exited;
    };
    onTestFinished(kill);
    return kill;
  }

  // All tenants number their orders alike, so their idempotency keys collide. Each order is published twice.
  const placed: Record<string, string[]> = { ant: [], bee: [], cat: [], dog: [] };
  const publish = (tenant: string, id: string) =>
    publishers[homes[tenant]!].publish({
      topic: 'orders',
      key: id,
      value: 'placed',
      idempotencyKey: id,
      headers: { tenant },
    });
  function startOrdering(tenant: string) {
    let isOrdering = true;
    const ordering = (async () => {
      while (isOrdering) {
        await sleep(150);
        // The backlog is bounded, so that a slow machine can catch up.
        if (placed[tenant]!.length > (await invoicesOf(tenant)).length + 20) continue;
        const id = `order-${placed[tenant]!.length}`;
        await Promise.all([publish(tenant, id), publish(tenant, id)]);
        placed[tenant]!.push(id);
      }
    })();
    const stop = () => {
      isOrdering = false;
      return ordering;
    };
    onTestFinished(stop);
    return stop;
  }
  const invoicesOf = async (tenant: string, pool = pools[homes[tenant]!]): Promise<string[]> =>
    (await pool.query('SELECT id FROM invoices WHERE tenant = $1', [tenant])).rows.map(({ id }) => id).sort();
  async function untilAllProgress() {
    const targets = Object.entries(placed).map(([tenant, ids]) => [tenant, ids.length + 10] as const);
    for (const [tenant, count] of targets)
      await until(async () => expect((await invoicesOf(tenant)).length).toBeGreaterThan(count));
  }
  /** Waits until the outboxes have sent what they hold now. */
  async function untilSent() {
    for (const pool of Object.values(pools)) {
      const [{ last }] = (await pool.query('SELECT max(id) AS last FROM sendonce.sendonce_outbox')).rows;
      const older = 'SELECT FROM sendonce.sendonce_outbox WHERE id <= $1';
      await until(async () => expect((await pool.query(older, [last])).rowCount).toBe(0));
    }
  }
  /** Waits until the groups have committed the topic's present end. */
  const untilPassed = (...groups: Name[]) =>
    withAdmin(kafka.bootstrap, async (admin) => {
      const ends = await admin.fetchTopicOffsets('orders');
      for (const name of groups) {
        await until(async () => {
          const [committed] = await admin.fetchOffsets({ groupId: `billing-${name}`, topics: ['orders'] });
          for (const { partition, offset } of committed!.partitions)
            expect(Number(offset)).toBeGreaterThanOrEqual(
              Number(ends.find((end) => end.partition === partition)!.high),
            );
        });
      }
    });

  const kills = [startInstance(), startInstance()];
  const stops = Object.fromEntries(Object.keys(homes).map((tenant) => [tenant, startOrdering(tenant)]));
  async function killOne() {
    await kills.shift()!();
    kills.push(startInstance());
    await untilAllProgress();
  }
  await untilAllProgress();
  await killOne();

  // A stopped standby is a physical backup. A restore loses the outbox's unsent events by its nature, so those are sent first.
  const backup = await restored.startStandby();
  await backup.stop();
  await untilAllProgress();
  await stops.cat!();
  await untilSent();
  await backup.replacePrimary();
  await until(() => pools.south.query('SELECT pg_promote()'));
  stops.cat = startOrdering('cat');
  await untilAllProgress();
  await killOne();

  // The tenant "dog" moves from east to west by the page's steps, while the others keep ordering, and an instance dies.
  await stops.dog!();
  await kills.shift()!();
  kills.push(startInstance());
  await untilSent();
  await untilPassed('east', 'west');
  const moved = await invoicesOf('dog');
  await pools.west.query("INSERT INTO invoices SELECT 'dog', unnest($1::text[])", [moved]);
  await pools.east.query("DELETE FROM tenants WHERE id = 'dog'");
  await pools.west.query("INSERT INTO tenants VALUES ('dog')");
  homes.dog = 'west';
  for (const id of placed.dog!) await publish('dog', id);
  stops.dog = startOrdering('dog');
  await untilAllProgress();

  await Promise.all(Object.values(stops).map((stop) => stop()));
  await untilSent();
  await untilPassed(...names);
  await untilSent();
  for (const [tenant, ids] of Object.entries(placed)) expect(await invoicesOf(tenant), tenant).toEqual(ids.toSorted());
  expect(await invoicesOf('dog', pools.east)).toEqual(moved);
  // The relay may repeat an event, but always under its idempotency key.
  const events = new Map(
    (await kafka.readAll('invoices')).map(({ key, headers }) => [
      String(headers['idempotency-key']),
      `${headers.tenant} ${key}`,
    ]),
  );
  const orders = Object.entries(placed).flatMap(([tenant, ids]) => ids.map((id) => `${tenant} ${id}`));
  expect([...events.values()].sort()).toEqual(orders.sort());
  expect(warnings).toContain('SENDONCE_STORE_BEHIND');
  expect(warnings).not.toContain('SENDONCE_ESCAPED_WRITE');
}, 900_000);
