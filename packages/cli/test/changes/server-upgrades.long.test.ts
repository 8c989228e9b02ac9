/**
 * Runs the listings of docs/reference/server-upgrades.md, with a logical cut-over between two Postgres servers under traffic. The controls
 * depart from its steps, and do harm.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { createOutbox } from '@sendonce/outbox';
import { startPostgres, startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { listings } from '@sendonce/test-services/manual';
import { Cluster, Redis } from 'ioredis';
import { Client, Pool } from 'pg';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { runScript } from '../advice/manual.testkit.ts';
import { doctor } from '../command.testkit.ts';
import { flawless } from './count.testkit.ts';
import { Service, until, useServers } from './service.testkit.ts';

vi.setConfig({ testTimeout: 300_000 });
useServers();

const some = expect.toSatisfy((count: number) => count > 0, 'at least one');

/** Returns a pool whose new connections go to the service's current database, as they would through a DNS name. */
function followingPool(service: Service): Pool {
  class FollowingClient extends Client {
    constructor() {
      super(service.database.url);
    }
  }
  const pool = new Pool({ Client: FollowingClient, max: 4 });
  onTestFinished(() => pool.end());
  return pool;
}

/** Publishes orders and repeats until it is stopped. It retries a failed publish, as the shop's callers would. */
function startTraffic(service: Service) {
  let [isRunning, waves] = [true, 0];
  onTestFinished(() => {
    isRunning = false;
  });
  async function run(): Promise<void> {
    while (isRunning) {
      const orders = [...service.placed.slice(-3), ...service.newOrders(waves % 5 === 0)];
      await until(() => service.shop.publish(orders.flatMap(service.eventsOf)));
      waves++;
      // This pause only limits the rate.
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
  const running = run();
  return {
    async untilMore(): Promise<void> {
      const before = waves;
      await until(() => expect(waves).toBeGreaterThan(before + 5));
    },
    stop(): Promise<void> {
      isRunning = false;
      return running;
    },
  };
}

/** Adds orders in a transaction of the application's own. The outbox's trigger numbers those, and it is enabled on a subscriber too. */
async function addThroughTrigger(service: Service): Promise<void> {
  const { pool } = service.database;
  const outbox = createOutbox({ pool, table: 'sendonce.sendonce_outbox' });
  const records = service.newOrders(true).map((order) => ({
    topic: service.orders,
    key: order.key,
    value: JSON.stringify(service.event(order).value),
    headers: { 'idempotency-key': `placed-${order.id}` },
  }));
  const client = await pool.connect();
  try {
    await client.query('BEGIN');
    await outbox.add(client, records);
    await client.query('COMMIT');
  } finally {
    client.release();
  }
}

interface CutOver {
  /** The shell scripts that run before the address moves. The first one subscribes. */
  readonly steps: readonly string[];
  /** Whether the relay is down after the first step, so that events wait in the outbox. */
  readonly hasBacklog?: boolean;
  readonly keepSentMs?: number;
  /** Whether the consumers refuse the new database, so that nothing can be counted. */
  readonly isRefused?: boolean;
}

/** Moves a running service to Postgres 18. Returns the counts of its effects, and what doctor said about the tables in the last step. */
async function cutOver({ steps: [first, ...others], hasBacklog = false, keepSentMs = 0, isRefused }: CutOver) {
  const oldServer = await startPostgres({ settings: { wal_level: 'logical' } });
  onTestFinished(() => oldServer.close());
  const newServer = await startPostgres({ version: 18 });
  onTestFinished(() => newServer.close());
  const service = await Service.open();
  const [old, moved] = [await service.newDatabase('old', oldServer), await service.newDatabase('new', newServer)];
  const run = (script: string) =>
    runScript(script, { OLD_URL: old.url, NEW_URL: moved.url, KAFKA_BROKERS: service.brokers.join() });
  service.database = old;
  await old.pool.on('error', () => {}).query('CREATE TABLE effects (position serial PRIMARY KEY, job text, id int)');
  await service.restartShop({ postgres: followingPool(service), relay: false, outbox: { keepSentMs } });
  // A client that migrates would repair the sequences.
  const startRelay = () => service.newClient({ postgres: followingPool(service), migrate: false });
  let sender = await startRelay();
  for (const _ of [1, 2]) await service.startInstance({ client: { postgres: followingPool(service) } });
  await service.schedule();
  await service.wave();
  await sender.relay!.flush();
  await service.settle();

  const traffic = startTraffic(service);
  await run(first!);
  await traffic.untilMore();
  await sender.relay!.flush();
  if (hasBacklog) await sender.close();
  await addThroughTrigger(service);
  await traffic.untilMore();
  for (const step of others) await run(step);
  const tables = (await doctor(`--postgres ${moved.url}`)).statuses['postgres.migrations'];
  await oldServer.stop();
  if (hasBacklog) await run(listings.adoptAfterCutOver());
  service.database = moved;

  await traffic.untilMore();
  await traffic.stop();
  if (isRefused) {
    await until(() => expect(service.reasons().join()).toContain('sendonce adopt --moved --group'));
    const repeated = await moved.pool.query('SELECT id FROM effects GROUP BY job, id HAVING count(*) > 1');
    return { doubled: repeated.rowCount };
  }
  if (hasBacklog) sender = await startRelay();
  await service.releaseDelayed(moved.pool, sender);
  return { ...(await service.count()), deadLetters: await service.deadLetterReasons(), tables };
}

describe('a cut-over by logical replication, under traffic,', () => {
  const steps = listings.logicalCutOver();
  const [subscribe, stopWrites, catchUp, copySequences] = steps as [string, string, string, string];
  const copyOwnSequences = copySequences.replace('WHERE', "WHERE schemaname = 'public' AND");
  const migrate = 'npx sendonce migrate --postgres "$NEW_URL"';
  const withMigrate = [subscribe, stopWrites, catchUp, copyOwnSequences, migrate];

  test.for<[string, CutOver]>([
    ['a running relay that keeps sent events', { steps, keepSentMs: 3_600_000 }],
    ['a backlog in the outbox', { steps, hasBacklog: true }],
    ['migrate for the sequences, and a running relay', { steps: withMigrate }],
    ['migrate for the sequences, and a backlog', { steps: withMigrate, hasBacklog: true }],
  ])('gives each order one effect, in order, with %s', async ([, way]) => {
    expect(await cutOver(way)).toEqual({ ...flawless, deadLetters: [], tables: 'ok' });
  });

  test('control: reorders events if migrate runs before the last write, and doctor warns of that', async () => {
    const early = [`${subscribe}\n${migrate}`, stopWrites, catchUp, copyOwnSequences];
    expect(await cutOver({ steps: early, hasBacklog: true })).toMatchObject({ reordered: some, tables: 'ok; warning' });
  });

  test('control: consumers stop, and repeat no effect, if the publication leaves sendonce’s tables out', async () => {
    const ownTables = withMigrate.with(0, subscribe.replace('ALL TABLES', 'TABLE effects'));
    expect(await cutOver({ steps: ownTables, isRefused: true })).toEqual({ doubled: 0 });
  });
});

test('after the listing has copied Redis into a Cluster, repeats are still skipped', async () => {
  const [oldServer, newServers] = [await startRedis({ own: true }), await startRedisCluster()];
  const { host, port } = newServers.nodes[0]!;
  const env = { ...process.env, OLD_URL: oldServer.url, NEW_URL: `redis://${host}:${port}` };
  const [old, moved] = [new Redis(env.OLD_URL), new Cluster([env.NEW_URL])];
  onTestFinished(async () => {
    await Promise.all([old.quit(), moved.quit()]);
    await Promise.all([oldServer.close(), newServers.close()]);
  });
  const service = await Service.open();
  await service.start({ client: { postgres: undefined, redis: old } });
  await service.stop();
  const args = ['--input-type=module-typescript', '--eval', listings.copyRedisKeys()];
  await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname, env });
  await service.start({ client: { postgres: undefined, redis: moved } });
  expect(await service.count()).toEqual(flawless);
});
