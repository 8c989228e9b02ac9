/** A helper wraps `query` with an arrow function that calls pg's own method instead of ours. */
import { joined, outside } from '@sendonce/client';
import { describe, expect, it } from 'vitest';
import { billing, idsIn, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { allowQueuedQueries, useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases({ migrated: true });
const insert = 'INSERT INTO invoices VALUES ($1)';
const lockSession = 'SELECT pg_advisory_lock_shared(1)';
const refusal = { code: 'TRANSACTION_MISUSED', message: expect.stringMatching(/real client.*connect event/) };
const repeatableRead = { options: '-c default_transaction_isolation=repeatable\\ read' };

/** Starts a service whose connections keep pg's method in a property, bound and unbound, and in a variable. */
async function service(poolOptions = {}, clientOptions = { relay: false }) {
  allowQueuedQueries();
  const { pool: admin, connect } = await newDatabase();
  const pool = connect({ max: 3, ...poolOptions });
  const methods = new Map();
  pool.on('connect', (real) => {
    Object.assign(real, { boundQuery: real.query.bind(real), plainQuery: real.query, audit: admin.query.bind(admin) });
    methods.set(real.processID, real.boundQuery);
    real.query("SET application_name = 'shop'");
  });
  const started = await start({ postgres: pool, ...clientOptions });
  const wrap = (client, holder) => {
    const { query } = client;
    const method = { variable: methods.get(client.processID), ours: query }[holder];
    client.query = (...args) => (method ? method(...args) : client[holder](...args));
  };
  const stored = async () => ({
    rows: await idsIn(admin, 'invoices'),
    events: (await admin.query('TABLE sendonce.sendonce_outbox')).rowCount,
  });
  return { ...started, pool, wrap, stored };
}

describe.each([
  ['READ COMMITTED', {}],
  ['REPEATABLE READ', repeatableRead],
])('at %s', (_, poolOptions) => {
  it.each(['boundQuery', 'plainQuery', 'variable'])(
    'a statement that goes through %s is refused even if its error is caught, and the pool works',
    async (holder) => {
      const { sendonce, wrap, stored } = await service(poolOptions);
      const place = (id) =>
        sendonce.transaction(async ({ client, publish }) => {
          if (id === 'b') wrap(client, holder);
          await client.query(insert, [id]).catch(() => {});
          await publish(order(id));
        });
      await place('a');
      await expect(place('b')).rejects.toMatchObject(refusal);
      await place('c');
      expect(await stored()).toEqual({ rows: ['a', 'c'], events: 2 });
    },
  );
});

it.each(['COMMIT', 'ROLLBACK'])('a %s through a variable is refused, and nothing is written', async (end) => {
  const { sendonce, wrap, stored } = await service();
  const ending = sendonce.transaction(async ({ client }) => {
    await client.query(insert, ['a']);
    wrap(client, 'variable');
    await Promise.allSettled([client.query(end), client.query(insert, ['queued'])]);
    await client.query(insert, ['later']).catch(() => {});
  });
  await expect(ending).rejects.toMatchObject(refusal);
  await sendonce.transaction(({ client }) => client.query(insert, ['next']));
  expect(await stored()).toEqual({ rows: ['next'], events: 0 });
});

it('a wrapper that calls ours keeps its connection, whether the transaction commits or not', async () => {
  const { sendonce, pool } = await service();
  const processIds = new Set();
  for (const statement of ['SELECT 1', 'SELECT 1 / 0', 'SELECT 2']) {
    const running = sendonce.transaction(({ client }) => {
      const query = client.query.bind(client);
      client.query = (...args) => query(...args);
      processIds.add(client.processID);
      return client.query(statement);
    });
    await running.catch((error) => expect(error.code).toBe('22012'));
  }
  const real = await pool.connect();
  real.release();
  expect([[...processIds], real.connection.listenerCount('readyForQuery')]).toEqual([[real.processID], 1]);
});

it('a method that is bound to another pool still goes there, beside a wrapper', async () => {
  const { sendonce, wrap, stored } = await service();
  const failing = sendonce.transaction(async ({ client }) => {
    wrap(client, 'ours');
    await client.query(insert, ['a']);
    await outside(() => client.audit(insert, ['audit']));
    throw new Error('sold out');
  });
  await expect(failing).rejects.toThrow('sold out');
  expect((await stored()).rows).toEqual(['audit']);
});

it('a method that is bound to another pool also goes there when the wrapper itself calls it', async () => {
  const { sendonce, stored } = await service();
  const failing = sendonce.transaction(async ({ client }) => {
    const query = client.query.bind(client);
    client.query = (...args) => outside(() => client.audit(insert, ['audit'])).then(() => query(...args));
    await client.query(insert, ['a']);
    throw new Error('sold out');
  });
  await expect(failing).rejects.toThrow('sold out');
  expect((await stored()).rows).toEqual(['audit']);
});

it('a method that is bound to a joined pool stays in the transaction when the wrapper calls it', async () => {
  const { sendonce, pool, stored } = await service();
  const db = joined(pool);
  const failing = sendonce.transaction(async ({ client }) => {
    client.joinedQuery = db.query.bind(db);
    expect(client.query).toBeTypeOf('function');
    client.query = (...args) => client.joinedQuery(...args);
    await client.query(insert, ['a']);
    throw new Error(`sold out after ${(await client.query('TABLE invoices')).rowCount}`);
  });
  await expect(failing).rejects.toThrow('sold out after 1');
  expect((await stored()).rows).toEqual([]);
});

describe('in a handler that makes a call', () => {
  it('a wrapper that is kept in a variable writes in the transaction, however often it is called', async () => {
    const { sendonce, wrap, stored } = await service({}, {});
    const handle = async ({ value }, { client, call, attempt }) => {
      wrap(client, 'ours');
      const { query } = client;
      await query('SELECT 1');
      await call('charge', async () => 'paid');
      await query(insert, [value.id]);
      if (attempt === 1) throw new Error('interrupted');
    };
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect((await stored()).rows).toEqual(['a']);
  });

  it('a wrapper that has sent nothing does not get the call refused for an advisory lock of the connection', async () => {
    const { sendonce, wrap } = await service({ onConnect: (real) => real.query(lockSession) }, {});
    const { promise: outcome, resolve } = Promise.withResolvers();
    const handle = async (_, { client, call }) => {
      wrap(client, 'boundQuery');
      resolve(await call('charge', async () => 'paid').catch((error) => error.code));
    };
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    expect(await outcome).toBe('paid');
  });

  it.each(['finished', 'running'])('the call is refused after a %s write through a variable', async (state) => {
    const { sendonce, wrap } = await service({}, {});
    const { promise: outcome, resolve } = Promise.withResolvers();
    const handle = async (_, { client, call, attempt }) => {
      if (attempt > 1) return;
      wrap(client, 'variable');
      const writing = client.query(insert, ['a']).catch(() => {});
      if (state === 'finished') await writing;
      resolve(await call('charge', async () => 'paid').catch((error) => error.code));
    };
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    expect(await outcome).toBe('TRANSACTION_MISUSED');
  });

  it.each(['variable', 'boundQuery'])(
    'a write through %s fails after the call, instead of committing by itself',
    async (holder) => {
      const { sendonce, wrap, stored } = await service({}, {});
      const { promise: outcome, resolve } = Promise.withResolvers();
      const handle = async (_, { client, call }) => {
        await client.query('SELECT 1');
        wrap(client, holder);
        await call('charge', async () => 'paid');
        resolve(await client.query(insert, ['a']).catch((error) => error.message));
      };
      await sendonce.consume({ ...billing, handle });
      await sendonce.publish(order('a'));
      expect(await outcome).toContain('on another connection');
      expect((await stored()).rows).toEqual([]);
    },
  );
});
