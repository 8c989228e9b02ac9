/** Application code replaces `query` on a client of a handler, to time or to spy on its statements. */
import { mock } from 'node:test';
import { joined, outside } from '@sendonce/client';
import pg from 'pg';
import { describe, expect, it, vi } from 'vitest';
import { billing, idsIn, order, start, usePGlite } from '../../../packages/client/src/testkit/service.testkit.ts';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';

const newDatabase = useDatabases({ migrated: true });
const insert = 'INSERT INTO invoices VALUES ($1)';

function timed(client, seen) {
  const query = client.query.bind(client);
  client.query = (...args) => seen.push(args[0]) && query(...args);
  return client;
}

/** Handles three events that each fail once after their INSERT, on the client that `clientFor` returns. */
async function outcomeOf(postgres, clientFor) {
  const { sendonce, warnings } = await start({ postgres });
  const seen = [];
  const handle = async ({ value }, context) => {
    const client = await clientFor({ client: context.client, postgres, seen });
    await client.query(insert, [value.id]);
    client.release?.();
    if (context.attempt === 1) throw new Error('interrupted');
  };
  await sendonce.consume({ ...billing, handle });
  await sendonce.publish([...'abc'].map((id) => order(id)));
  await sendonce.idle();
  const unexpected = warnings().filter((code) => code !== 'SENDONCE_CONSUMER_TROUBLE');
  return { ids: await idsIn(postgres, 'invoices'), seen, unexpected };
}
const oneEffectEach = { ids: [...'abc'], seen: Array(6).fill(insert), unexpected: [] };

it.each([
  ['an arrow function', ({ client, seen }) => timed(client, seen)],
  [
    'an arrow function on a joined pool’s client',
    async ({ postgres, seen }) => timed(await joined(postgres).connect(), seen),
  ],
  [
    'an async function without this',
    ({ client, seen }) => {
      const { query } = client;
      client.query = async function logged(text, values) {
        seen.push(await text.trim());
        return query.call(client, text, values);
      };
      return client;
    },
  ],
  [
    'one that calls pg’s prototype with its this',
    ({ client, seen }) => {
      client.query = function (...args) {
        seen.push(args[0]);
        return pg.Client.prototype.query.apply(this, args);
      };
      return client;
    },
  ],
  [
    'one that keeps the last query on the client until its release, to find leaks',
    async ({ postgres, seen }) => {
      const client = await joined(postgres).connect();
      const { query, release } = client;
      client.query = (...args) => {
        client.lastQuery = args;
        return query.apply(client, args);
      };
      client.release = () => {
        seen.push(client.lastQuery[0]);
        Object.assign(client, { query, release });
        return release.apply(client);
      };
      return client;
    },
  ],
  [
    'one that release removes again',
    async ({ postgres, seen }) => {
      const client = await joined(postgres).connect();
      const { query, release } = client;
      client.release = () => Object.assign(client, { query, release }).release();
      return timed(client, seen);
    },
  ],
  [
    'one that sets a flag afterwards',
    ({ client, seen }) => (client.isTimed ? client : Object.assign(timed(client, seen), { isTimed: true })),
  ],
  [
    'one that sets a flag first',
    ({ client, seen }) => (client.isTimed ? client : timed(Object.assign(client, { isTimed: true }), seen)),
  ],
])('a wrapper sees each statement once, and the writes stay in the transaction: %s', async (_, clientFor) => {
  expect(await outcomeOf((await newDatabase()).connect({ max: 3 }), clientFor)).toEqual(oneEffectEach);
});

describe('on PGlite', () => {
  const db = usePGlite();
  it('a wrapper sees each statement once', async () => {
    expect(await outcomeOf(db, ({ client, seen }) => timed(client, seen))).toEqual(oneEffectEach);
  });
});

it('deleting a wrapper and its flag restores the client, and neither reaches the pool', async () => {
  const pool = (await newDatabase()).connect({ max: 1 });
  const { sendonce } = await start({ postgres: pool, relay: false });
  const seen = [];
  await sendonce.transaction(async ({ client }) => {
    timed(Object.assign(client, { isTimed: true }), seen);
    await client.query('SELECT 1');
    delete client.query;
    delete client.isTimed;
    await client.query('SELECT 2');
    expect(client.isTimed).toBeUndefined();
  });
  const real = await pool.connect();
  real.release();
  expect([seen, real.query === pg.Client.prototype.query, 'isTimed' in real]).toEqual([['SELECT 1'], true, false]);
});

it('an arrow function that calls pg’s prototype cannot write past the transaction', async () => {
  const { pool, connect } = await newDatabase();
  const { sendonce } = await start({ postgres: connect(), relay: false });
  const writing = sendonce.transaction(async ({ client }) => {
    if (typeof client.query === 'function') client.query = (...args) => pg.Client.prototype.query.apply(client, args);
    await client.query(insert, ['a']);
    throw new Error('interrupted');
  });
  await expect(writing).rejects.toThrow('interrupted');
  expect(await idsIn(pool, 'invoices')).toEqual([]);
});

it.each([
  ['at once', () => {}],
  ['after a statement', (client) => client.query('SELECT 1')],
])('a wrapper that calls pg’s prototype on the real client is refused, and does not last: %s', async (_, before) => {
  const pool = (await newDatabase()).connect({ max: 1, idleTimeoutMillis: 0 });
  const { sendonce } = await start({ postgres: pool, relay: false });
  const real = await pool.connect();
  real.release();
  const write = async (client, id) => {
    await before(client);
    if (id === 'b') client.query = (...args) => pg.Client.prototype.query.apply(real, args);
    await client.query(insert, [id]).catch(() => {});
  };
  await sendonce.transaction(({ client }) => write(client, 'a'));
  await expect(sendonce.transaction(({ client }) => write(client, 'b'))).rejects.toThrow('real client');
  await sendonce.transaction(({ client }) => write(client, 'c'));
  expect(await idsIn(pool, 'invoices')).toEqual(['a', 'c']);
});

it.each([
  ['in the transaction', (work) => work()],
  ['in outside()', outside],
])('a wrapper that calls the real client cannot commit through a joined pool’s client %s', async (_, run) => {
  const pool = (await newDatabase()).connect({ max: 1, idleTimeoutMillis: 0 });
  const { sendonce } = await start({ postgres: pool, relay: false });
  const real = await pool.connect();
  real.release();
  const send = real.query.bind(real);
  const writing = sendonce.transaction(async () => {
    const client = await joined(pool).connect();
    await client.query('SELECT 1');
    client.query = (...args) => send(...args);
    for (const sql of ['BEGIN', `INSERT INTO invoices VALUES ('a')`, 'COMMIT'])
      await run(() => client.query(sql)).catch(() => {});
    client.release();
  });
  await expect(writing).rejects.toMatchObject({ code: 'TRANSACTION_MISUSED' });
  expect(await idsIn(pool, 'invoices')).toEqual([]);
});

describe.each([
  ['the handler’s client', (client) => client],
  ['a joined pool’s client', (_, pool) => joined(pool).connect()],
])('on %s', (_, clientOf) => {
  it.each([
    ['Vitest’s spyOn', (client) => vi.spyOn(client, 'query').mock.calls],
    [
      'the mock.method of node:test, which reads the property’s descriptor',
      (client) => {
        const spy = mock.method(client, 'query');
        return { map: (read) => spy.mock.calls.map((call) => read(call.arguments)) };
      },
    ],
    [
      'a spy that is assigned, as Jest’s is',
      (client) => {
        client.query = vi.fn(client.query);
        return client.query.mock.calls;
      },
    ],
    [
      'a spy that is defined and passes on its this, as Sinon’s does',
      (client) => {
        const [{ query }, calls] = [client, []];
        function value(...args) {
          calls.push(args);
          return query.apply(this, args);
        }
        Object.defineProperty(client, 'query', { value, writable: true, configurable: true });
        return calls;
      },
    ],
  ])('%s sees only the application’s statements, which stay in the transaction', async (_, spyOn) => {
    const pool = (await newDatabase()).connect({ max: 1 });
    const { sendonce, warnings } = await start({ postgres: pool, relay: false, maxTransactionMs: 3_000 });
    const spies = [];
    const write = (id) =>
      sendonce.transaction(async (transaction) => {
        const client = await clientOf(transaction.client, pool);
        spies.push(spyOn(client));
        for (const sql of ['BEGIN', insert, 'COMMIT']) await client.query(sql, sql === insert ? [id] : undefined);
        if (id === 'b') throw new Error('interrupted');
      });
    await write('a');
    await expect(write('b')).rejects.toThrow('interrupted');
    expect(spies.map((calls) => calls.map(([sql]) => sql))).toEqual(Array(2).fill(['BEGIN', insert, 'COMMIT']));
    expect([await idsIn(pool, 'invoices'), warnings()]).toEqual([['a'], []]);
  });
});

describe.each(['inherited', 'assigned', 'assignedAndLate'])('a method of the pool’s client that is %s', (method) => {
  async function startWithMethods() {
    class Client extends pg.Client {
      #insert = insert;
      inherited(id) {
        return this.query(this.#insert, [id]);
      }
    }
    const postgres = (await newDatabase()).connect({ Client });
    postgres.on('connect', (client) => {
      client.assigned = (id) => client.query(insert, [id]);
      client.assignedAndLate = (id) => Promise.resolve().then(() => client.assigned(id));
    });
    return { postgres, ...(await start({ postgres })) };
  }

  it('writes in the transaction, even as its first statement', async () => {
    const { sendonce, postgres } = await startWithMethods();
    const failing = sendonce.transaction(({ client }) =>
      client[method]('a').then(() => Promise.reject(new Error('no'))),
    );
    await expect(failing).rejects.toThrow('no');
    const written = await sendonce.transaction(({ client }) => client[method]('b'));
    expect([written.rowCount, await idsIn(postgres, 'invoices')]).toEqual([1, ['b']]);
  });

  it('is refused after a call, also in the runs that find the call recorded', async () => {
    const { sendonce, postgres } = await startWithMethods();
    const outcomes = [];
    const handle = async ({ value }, { client, call }) => {
      await call('charge', () => 'charged');
      if (outcomes.length === 5) return void (await client.query(insert, [value.id]));
      outcomes.push(await client[method](value.id).catch(({ code }) => code));
    };
    await sendonce.consume({ ...billing, handle });
    await sendonce.publish(order('a'));
    await sendonce.idle();
    expect([outcomes, await idsIn(postgres, 'invoices')]).toEqual([Array(5).fill('OUTSIDE_TRANSACTION'), ['a']]);
  });
});
