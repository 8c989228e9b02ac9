/** Neon's driver bundles pg with an `EventEmitter` of its own, and speaks Postgres's protocol over a WebSocket. */
import { connect } from 'node:net';
import * as neon from '@neondatabase/serverless';
import { joined, outside } from '@sendonce/client';
import { until } from '@sendonce/test-services/until';
import { drizzle } from 'drizzle-orm/neon-serverless';
import { expect, it, onTestFinished } from 'vitest';
import { billing, idsIn, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases();
const insert = 'INSERT INTO invoices VALUES ($1)';

/** Stands in for a WebSocket to Neon's proxy, which passes the bytes to the address in its URL. */
class ProxySocket extends EventTarget {
  #tcp;
  constructor(url) {
    super();
    const { hostname, port } = new URL(url);
    this.#tcp = connect(Number(port), hostname).setNoDelay();
    for (const [from, to] of Object.entries({ connect: 'open', data: 'message', error: 'error', close: 'close' }))
      this.#tcp.on(from, (data) => this.dispatchEvent(Object.assign(new Event(to), { data })));
  }
  send(bytes) {
    if (this.#tcp.writable) this.#tcp.write(bytes);
  }
  close() {
    this.#tcp.end();
  }
}

function noProxy() {
  throw new Error('This client has no proxy.');
}
Object.assign(neon.neonConfig, { webSocketConstructor: ProxySocket, pipelineConnect: false, wsProxy: noProxy });

/** Each client gets the proxy's address for itself, so a connection that sendonce opens must take it from there. */
class ProxiedClient extends neon.Client {
  constructor(config) {
    super(config);
    this.neonConfig.wsProxy = (host, port) => `${host}:${port}`;
  }
}

async function service(options = {}, Pool = neon.Pool) {
  const { url, pool: admin } = await newDatabase();
  const pool = Object.assign(new Pool({ connectionString: url }), { Client: ProxiedClient });
  onTestFinished(() => pool.end());
  return { ...(await start({ postgres: pool, ...options })), pool, admin };
}

it('a publish that omits an ORM’s transaction is refused, as on pg', async () => {
  const { sendonce, pool, warnings } = await service();
  const placing = joined(drizzle({ client: pool })).transaction(async (transaction) => {
    await transaction.execute("INSERT INTO invoices VALUES ('a')");
    await sendonce.publish(order('a'));
  });
  await expect(placing).rejects.toMatchObject({ code: 'TRANSACTION_OMITTED' });
  expect([(await pool.query('TABLE invoices')).rows, warnings()]).toEqual([[], ['SENDONCE_ESCAPED_WRITE']]);
});

it('a statement that waits for a lock beyond maxTransactionMs is cancelled', async () => {
  const { sendonce, admin } = await service({ relay: false, maxTransactionMs: 1_000 });
  const holder = await admin.connect();
  onTestFinished(() => holder.release(true));
  await holder.query('BEGIN; LOCK invoices');
  const waiter = outside(() => sendonce.transaction(({ client }) => client.query(insert, ['a'])));
  await expect(waiter).rejects.toThrow('maxTransactionMs');
  await until(async () => (await admin.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount === 0);
});

it('a parameter that cannot be serialised fails its transaction with the driver’s error, and keeps the connection', async () => {
  const { sendonce, admin } = await service({ relay: false });
  const processIds = new Set();
  const write = (values) =>
    sendonce.transaction(({ client }) => {
      processIds.add(client.processID);
      return client.query('INSERT INTO invoices VALUES ($1::text || $2)', values);
    });
  await expect(write(['a', { total: 1n }])).rejects.toThrow('BigInt');
  await write(['b', 'c']);
  expect([await idsIn(admin, 'invoices'), processIds.size]).toEqual([['bc'], 1]);
});

/** Handles a backlog in which one event fails once, and checks its rows. Returns the most statements that a handler found prepared. */
async function handleBacklog({ sendonce, admin }, failsOnce) {
  const ids = Array.from({ length: 30 }, (_, index) => `żółć ${index + 10}`);
  let prepared = 0;
  const handle = async ({ value }, { client, attempt }) => {
    await client.query(insert, [value.id]);
    prepared = Math.max(prepared, (await client.query('TABLE pg_prepared_statements')).rowCount);
    if (attempt === 1 && value.id === failsOnce) throw new Error('interrupted');
  };
  await sendonce.publish(ids.map((id) => order(id)));
  await sendonce.idle();
  await sendonce.consume({ ...billing, handle });
  await sendonce.idle();
  expect(await idsIn(admin, 'invoices')).toEqual(ids);
  return prepared;
}

it('each event of a backlog has one effect, through pipelined and prepared statements', async () => {
  expect(await handleBacklog(await service(), 'żółć 20')).toBeGreaterThan(0);
});

it('a subclass that overrides connect still sees a checkout for each transaction', async () => {
  let checkouts = 0;
  class CountingPool extends neon.Pool {
    async connect() {
      return Object.assign(await super.connect(), { checkout: ++checkouts });
    }
  }
  const { sendonce } = await service({}, CountingPool);
  const seen = new Set();
  await sendonce.publish(Array.from({ length: 30 }, (_, index) => order(String(index))));
  await sendonce.idle();
  await sendonce.consume({ ...billing, handle: (_, { client }) => void seen.add(client.checkout) });
  await sendonce.idle();
  expect(seen.size).toBe(30);
});

it('a connect listener runs once for each connection, and can be removed, after sendonce has wrapped it', async () => {
  const { pool } = await service({ relay: false });
  joined(drizzle({ client: pool }));
  const seen = [];
  const listener = (client) => seen.push(client);
  pool.on('connect', listener);
  const before = pool.totalCount;
  const clients = await Promise.all(Array.from({ length: before + 2 }, () => pool.connect()));
  for (const client of clients) client.release();
  expect(pool.rawListeners('connect')).not.toContain(listener);
  expect([seen.length, pool.off('connect', listener).listenerCount('connect')]).toEqual([2, 0]);
});
