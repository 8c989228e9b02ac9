/** A timeout ends a handler's wait for a lock. A locked table is an outage, and anything else is the event's own failure. */
import { joined, outside, UnprocessableError } from '@sendonce/client';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import { describe, expect, it, onTestFinished } from 'vitest';
import { billing, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { once, until } from './joined.testkit.ts';

const newDatabase = useDatabases();
const limits = ['maxTransactionMs', 'lock_timeout', 'statement_timeout'];
const insert = (id, { client }) => client.query('INSERT INTO invoices VALUES ($1)', [id]);

/** Starts a service with one of the `limits`. `configOf` returns further options of its pool. */
async function setUp(limit, configOf = () => ({})) {
  const database = await newDatabase();
  const { maxTransactionMs, ...settings } = limit === null ? {} : { [limit]: 600 };
  await database.pool.query('CREATE TABLE seats AS SELECT 1 AS id');
  // The tables are created without the timeout.
  await (await start({ postgres: database.pool, relay: false })).sendonce.close();
  const postgres = database.connect({ ...settings, ...(await configOf(database)) });
  const { sendonce, kafka } = await start({ postgres, maxTransactionMs, migrate: false, relay: false });
  const holder = await database.pool.connect();
  onTestFinished(() => holder.release(true));
  const attempts = [];
  return {
    ...database,
    postgres,
    sendonce,
    attempts,
    hold: (sql) => holder.query(`BEGIN; ${sql}`),
    free: () => holder.query('COMMIT'),
    invoices: async () => (await database.pool.query('TABLE invoices')).rows.map(({ id }) => id).join(''),
    deadLetters: () => kafka.records('billing.dlq').length,
    async consume(handler, more = {}) {
      for (const id of 'ab')
        await sendonce.producer.send({ ...order(id), value: JSON.stringify({ id }), partition: 0 });
      function handle({ value }, context) {
        attempts.push(context.attempt);
        return handler(value.id, context);
      }
      await sendonce.consume({ ...billing, ...once, handle, ...more });
    },
  };
}

async function expectWait({ sendonce, attempts, free, invoices, deadLetters }, reason = 'table "invoices" is locked') {
  await until(() => expect(attempts.length + deadLetters()).toBeGreaterThan(1));
  expect([sendonce.health().reasons.join(), deadLetters()]).toEqual([expect.stringContaining(reason), 0]);
  await free();
  await sendonce.idle();
  expect([await invoices(), deadLetters(), new Set(attempts)]).toEqual(['ab', 0, new Set([1])]);
}

async function expectDeadLetter({ consume, sendonce, invoices, deadLetters }, handler) {
  await consume((id, context) => (id === 'a' ? handler(context.client) : insert(id, context)));
  await sendonce.idle();
  expect([await invoices(), deadLetters()]).toEqual(['b', 1]);
}

async function asRestrictedRole({ pool, name, url }, connections, more = '') {
  await pool.query(`CREATE ROLE ${name} LOGIN PASSWORD 'a' CONNECTION LIMIT ${connections};
    GRANT USAGE ON SCHEMA sendonce TO ${name}; GRANT ALL ON ALL TABLES IN SCHEMA sendonce, public TO ${name};
    GRANT ALL ON ALL SEQUENCES IN SCHEMA sendonce TO ${name}; GRANT ALL ON ALL FUNCTIONS IN SCHEMA sendonce TO ${name}; ${more}`);
  return { connectionString: Object.assign(new URL(url), { username: name, password: 'a' }).href };
}

describe('events wait for a locked table, and health() names it', () => {
  it.each(limits)('under %s, with a pool of one', async (limit) => {
    const service = await setUp(limit, () => ({ max: 1 }));
    await service.hold('LOCK invoices');
    await service.consume(insert);
    await expectWait(service);
  });

  it('if the lock fills the pool', async () => {
    const service = await setUp('maxTransactionMs', () => ({ max: 3 }));
    await service.hold('LOCK invoices');
    let routes = null;
    await service.consume((id, context) => {
      routes ??= Promise.all([1, 2, 3].map(() => outside(() => service.postgres.query('TABLE invoices'))));
      return insert(id, context);
    });
    await until(() => expect(service.sendonce.health().reasons.join()).toContain('table "invoices" is locked'));
    await service.free();
    await Promise.all([routes, service.sendonce.idle()]);
    expect([await service.invoices(), service.deadLetters()]).toEqual(['ab', 0]);
  });

  it('if a deferred trigger meets a lock that allows reads', async () => {
    const service = await setUp('lock_timeout');
    await service.pool.query(`CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE public.seats SET id = 1; RETURN NEW; END $$;
      CREATE CONSTRAINT TRIGGER book AFTER INSERT ON invoices INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION book()`);
    await service.hold('CREATE INDEX ON seats (id)');
    await service.consume(insert);
    await expectWait(service, 'table "seats" is locked');
  });

  it('if a joined pool’s error is replaced, and the migration itself still waits', async () => {
    const service = await setUp('statement_timeout');
    await service.hold('TABLE invoices');
    const migration = service.pool.query('ALTER TABLE invoices ADD note text');
    await until(async () =>
      expect((await service.pool.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount).toBe(1),
    );
    const client = joined(service.postgres);
    await service.consume((id) => insert(id, { client }).catch(() => Promise.reject(new Error('Could not book.'))));
    await expectWait(service);
    await migration;
  });

  it('if the handler reads the table on another connection of the pool', async () => {
    const service = await setUp('maxTransactionMs');
    await service.hold('LOCK invoices');
    await service.consume((id, context) => service.postgres.query('TABLE invoices').then(() => insert(id, context)));
    await expectWait(service);
  });

  it('behind PgBouncer', async () => {
    const service = await setUp('maxTransactionMs', async ({ server, name }) => ({
      connectionString: Object.assign(new URL(await server.startPgBouncer()), { pathname: `/${name}` }).href,
    }));
    await service.hold('LOCK invoices');
    await service.consume(insert);
    await expectWait(service);
  });

  it('if the role may open no connection beside the pool', async () => {
    const service = await setUp('statement_timeout', async (on) => ({ ...(await asRestrictedRole(on, 1)), max: 1 }));
    await service.hold('LOCK invoices');
    await service.consume(insert);
    await expectWait(service);
  });
});

describe('the event uses its attempts', () => {
  it.each(limits)('if it waits for a row under %s, even while another table is locked', async (limit) => {
    const service = await setUp(limit);
    await service.pool.query('CREATE TABLE other ()');
    await service.hold('LOCK other; UPDATE seats SET id = 1');
    await expectDeadLetter(service, (client) => client.query('UPDATE seats SET id = 1'));
  });

  it.each([
    ['a slow query', 'statement_timeout', (client) => client.query('SELECT pg_sleep(60)')],
    [
      'a slow query after its own LOCK',
      'maxTransactionMs',
      (client) => client.query('LOCK seats; SELECT pg_sleep(60)'),
    ],
    ['a hang', 'maxTransactionMs', () => new Promise(() => {})],
  ])('at once after %s under %s', async (_, limit, handler) => {
    const service = await setUp(limit);
    await service.hold('CREATE TEMP TABLE scratch (); CREATE TABLE fresh ()');
    await expectDeadLetter(service, handler);
    expect(service.attempts).toEqual([1, 1]);
  });

  it.each([
    ['asks with NOWAIT', (client) => client.query('LOCK seats NOWAIT')],
    ['rejects it', (client) => client.query('TABLE seats').catch(() => Promise.reject(new UnprocessableError('No.')))],
  ])('if the handler %s', async (_, handler) => {
    const service = await setUp('lock_timeout');
    await service.hold('LOCK seats');
    await expectDeadLetter(service, handler);
  });

  it('at once after a hang, while another service waits for a table', async () => {
    const service = await setUp('maxTransactionMs');
    await service.hold('LOCK seats');
    const other = service.pool.query('TABLE seats');
    await expectDeadLetter(service, () => new Promise(() => {}));
    await Promise.all([service.free(), other]);
    expect(service.attempts).toEqual([1, 1]);
  });

  it('after a slow query of a role that may not read pg_locks', async () => {
    const service = await setUp('statement_timeout', (on) =>
      asRestrictedRole(on, -1, 'REVOKE ALL ON pg_locks FROM PUBLIC'),
    );
    await expectDeadLetter(service, (client) => client.query('SELECT pg_sleep(60)'));
  });
});

it('sendonce.transaction rejects with the driver’s error', async () => {
  const { sendonce, hold } = await setUp('lock_timeout');
  await hold('LOCK invoices');
  await expect(outside(() => sendonce.transaction((context) => insert('a', context)))).rejects.toMatchObject({
    code: '55P03',
  });
});

it.each(['batch', 'message'])('processBatch blames the store, with isolate: %s', async (isolate) => {
  const { postgres, hold } = await setUp('statement_timeout');
  const store = postgresStore({ pool: postgres, table: 'sendonce.sendonce_dedup' });
  await using dedup = createDeduplicator({ store, namespace: 'billing' });
  await hold('LOCK invoices');
  const messages = [...'ab'].map((id) => ({ topic: 'orders', value: id, headers: { 'idempotency-key': id } }));
  const failure = { reason: 'store', error: { code: 'STORE_UNAVAILABLE', cause: { code: '57014' } } };
  const outcomes = await dedup.processBatch(messages, (_, context) => insert('a', context), { isolate });
  expect(outcomes).toMatchObject([failure, failure]);
});

it('without a timeout, health() names the lock’s holder although the pool is full', async () => {
  const service = await setUp(null, () => ({ max: 1 }));
  await service.hold('LOCK invoices');
  await service.consume(insert);
  await until(() => expect(service.sendonce.health().reasons.join()).toMatch(/for a lock that Postgres process \d+/));
  await service.free();
  await service.sendonce.idle();
  expect([await service.invoices(), service.attempts]).toEqual(['ab', [1, 1]]);
});
