import { startPostgres } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import pg from 'pg';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { type Call, createClient } from '../src/index.ts';
import { useServers } from './stores.testkit.ts';

const connect = useServers();
let server: Awaited<ReturnType<typeof startPostgres>>;
beforeAll(async () => {
  server = await startPostgres({ own: true });
}, 120_000);
afterAll(() => server?.close());

function poolOf(url: string, changes: Partial<Pick<URL, 'pathname' | 'username' | 'password'>> = {}): pg.Pool {
  const pool = new pg.Pool({ connectionString: String(Object.assign(new URL(url), changes)) }).on('error', () => {});
  onTestFinished(() => pool.end());
  return pool;
}

const stores: Record<string, () => Promise<object>> = {
  Redis: async () => ({ redis: (await connect()).redis }),
  'Postgres behind PgBouncer': async () => ({ postgres: poolOf(await server.startPgBouncer()), schema: 'bounced' }),
  async 'a serializable LATIN1 database, with the documented grants'() {
    const admin = poolOf(server.url);
    await admin.query("CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
    await admin.query(`ALTER DATABASE latin SET default_transaction_isolation = serializable;
      CREATE ROLE app LOGIN PASSWORD 'app'`);
    const owner = poolOf(server.url, { pathname: '/latin' });
    await (await createClient({ kafka: createMemoryCluster(), postgres: owner, logger() {} })).close();
    await owner.query(`GRANT USAGE ON SCHEMA sendonce TO app;
      GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE ON ALL TABLES IN SCHEMA sendonce TO app;
      GRANT SELECT, USAGE ON ALL SEQUENCES IN SCHEMA sendonce TO app;
      GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA sendonce TO app`);
    return { postgres: poolOf(server.url, { pathname: '/latin', username: 'app', password: 'app' }) };
  },
};

/** Starts two groups, whose handlers run the function that `each` was last given. */
async function start(store: object) {
  const kafka = createMemoryCluster({ brokers: 1, topics: { a: { partitions: 1 }, b: { partitions: 1 } } });
  const sendonce = await createClient({ kafka, logger() {}, ...store });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  const handle = vi.fn<(call: Call) => Promise<unknown>>();
  const events: { type: string; untilMs?: number }[] = [];
  for (const name of ['a', 'b']) {
    const hooks = { onEvent: (event: { type: string }) => void events.push(event) };
    await sendonce.consume({
      groupId: name,
      topics: [name],
      concurrency: 10,
      hooks,
      handle: (_, { call }) => handle(call),
    });
  }
  const deliver = async (...topics: string[]): Promise<void> => {
    await sendonce.publish(topics.map((topic, key) => ({ topic, key: String(key), value: 'payout' })));
    await sendonce.idle({ failFast: false, timeoutMs: 30_000 });
  };
  return { handle, deliver, eventsOf: (type: string) => events.filter((each) => each.type === type) };
}

it.each(Object.keys(stores))(
  'on %s, groups share a rate and a pause',
  async (name) => {
    const { handle, deliver, eventsOf } = await start(await stores[name]!());
    const rateLimit = { provider: "銀行 {'\\}", perSecond: 50 };
    const sentAtMs: number[] = [];
    handle.mockImplementation((call) => call('pay', () => sentAtMs.push(performance.now()), { rateLimit }));
    const startMs = performance.now();
    await deliver(...'ab'.repeat(15));
    expect(sentAtMs).toHaveLength(30);
    expect(sentAtMs.filter((atMs, index) => atMs < startMs + index * 20 - 1)).toEqual([]);

    const tooMany = () =>
      Promise.reject(Object.assign(new Error('Slow down.'), { status: 429, retryAfterMs: 300_000 }));
    handle.mockImplementationOnce((call) => call('pay', tooMany, { rateLimit }).catch(() => {}));
    const pausedMs = Date.now();
    await deliver('a');
    await deliver('b');
    expect([sentAtMs.length, eventsOf('message-failed')]).toEqual([30, []]);
    expect(eventsOf('message-waiting').at(-1)!.untilMs).toBeGreaterThan(pausedMs + 290_000);
  },
  60_000,
);

it('a recorded call takes no turn, and a call that waits for one leaves no record', async () => {
  const { pool } = await connect();
  const { handle, deliver, eventsOf } = await start({ postgres: pool });
  const pay = vi.fn(() => 1);
  const book = vi.fn().mockRejectedValueOnce(new Error('a bug'));
  handle.mockImplementation((call) =>
    call('pay', pay, { rateLimit: { provider: 'bank', perSecond: 1 / 60 } }).then(book),
  );
  await deliver('a');
  expect([book.mock.calls.length, eventsOf('message-waiting')]).toEqual([2, []]);
  await deliver('b');
  expect([pay.mock.calls.length, eventsOf('message-waiting').length]).toEqual([1, 1]);
  const { rows } = await pool.query('SELECT namespace, name FROM sendonce.sendonce_dedup_v7_calls');
  expect(rows).toEqual([{ namespace: '', name: 'rate' }]);
});

it('the near turns of parallel calls are used, although another call’s turn is far away', async () => {
  const { redis } = await connect();
  const { handle, deliver, eventsOf } = await start({ redis });
  const pay = vi.fn((name: string) => name);
  const payAt = (call: Call, provider: string, perSecond: number, name: string) =>
    call(name, () => pay(name), { rateLimit: { provider, perSecond } });
  handle.mockImplementation((call) =>
    Promise.all([
      ...['first', 'second', 'third'].map((name) => payAt(call, 'slow', 1 / 60, name)),
      ...['fourth', 'fifth'].map((name) => payAt(call, 'quick', 10, name)),
    ]),
  );
  const startMs = Date.now();
  await deliver('a');
  expect(pay.mock.calls.flat().sort()).toEqual(['fifth', 'first', 'fourth']);
  expect(eventsOf('message-waiting').map(({ untilMs }) => Math.round((untilMs! - startMs) / 60_000))).toEqual([1]);
});

it('a call that a pause stops after its start was stored is not left in doubt', async () => {
  const { pool } = await connect();
  const { handle, deliver, eventsOf } = await start({ postgres: pool });
  const calls = 'sendonce.sendonce_dedup_v7_calls';
  const blocker = await pool.connect();
  onTestFinished(() => blocker.release(true));
  await blocker.query(`SELECT pg_advisory_lock(1);
    CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END';
    CREATE TRIGGER stall BEFORE INSERT ON ${calls} FOR EACH ROW WHEN (NEW.name LIKE '%second') EXECUTE FUNCTION stall()`);
  const untilOne = (sql: string) => vi.waitFor(async () => expect((await blocker.query(sql)).rowCount).toBe(1), 15_000);
  const options = { rateLimit: { provider: 'bank', perSecond: 100 } };
  const [isSent, response, pay] = [Promise.withResolvers<void>(), Promise.withResolvers<never>(), vi.fn()];
  handle.mockImplementation(async (call) => {
    await isSent.promise;
    await call('second', pay, options);
  });
  function request(): Promise<never> {
    isSent.resolve();
    return response.promise;
  }
  handle.mockImplementationOnce((call) => call('first', request, options).catch(() => {}));
  const delivered = deliver('a', 'a');
  await untilOne("SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'");
  response.reject(Object.assign(new Error('Slow down.'), { status: 429, retryAfterMs: 300_000 }));
  await untilOne(`SELECT FROM ${calls} WHERE key = 'bank' AND recorded_at > now() + interval '1 min'`);
  await blocker.query('SELECT pg_advisory_unlock(1)');
  await delivered;
  expect([pay.mock.calls, eventsOf('message-waiting').length]).toEqual([[], 1]);
  const { rows } = await pool.query(
    `SELECT result::json -> 'isInDoubt' AS "isInDoubt" FROM ${calls} WHERE namespace = 'a'`,
  );
  expect(rows).toEqual([{ isInDoubt: false }]);
}, 60_000);
