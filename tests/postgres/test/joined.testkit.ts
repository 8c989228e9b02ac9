import { currentContext, joined, outside } from '@sendonce/client';
import { untilWith } from '@sendonce/test-services/until';
import { expect, it } from 'vitest';
import { billing, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';

export const legsTable = 'CREATE TABLE legs (run text, leg text, PRIMARY KEY (run, leg))';
export const until = untilWith({ timeoutMs: 20_000, intervalMs: 20 });

export const once = { attempts: 1, deadLetterTopic: 'billing.dlq' };
/** Returns the headers of each dead letter as one text. */
export const deadLettersIn = (kafka) =>
  kafka.records('billing.dlq').map(({ headers }) => Object.values(headers).join());

/** Resolves for all callers in the same tick, once `count` are waiting. */
export function barrier(count) {
  const all = Promise.withResolvers<void>();
  return () => {
    if (--count === 0) all.resolve();
    return all.promise;
  };
}

/** A client, and an application-wide database object that `open` creates. */
export async function startService(newDatabase, open, wrap = joined, options = {}) {
  const database = await newDatabase();
  await database.pool.query(legsTable);
  const library = await open(database, wrap);
  const service = await start({ postgres: library.postgres ?? database.pool, ...options });
  return {
    ...database,
    ...service,
    ...library,
    legs: async () =>
      (await database.pool.query('SELECT run || leg AS id FROM legs ORDER BY 1')).rows.map(({ id }) => id),
    said: (code) => service.logs.filter((entry) => entry.code === code).map(({ message }) => message),
    async handle(ids, handler, more = {}) {
      const handle = ({ value }, context) => handler(value.id, context);
      await service.sendonce.publish([...ids].map((id) => order(id)));
      await service.sendonce.consume({ ...billing, concurrency: 8, handle, ...more });
      await service.sendonce.idle();
    },
  };
}

/** Service code that uses `pg` alone. */
export function openPg({ pool }, wrap) {
  const db = wrap(pool);
  return {
    db,
    postgres: db,
    add: (run, leg, on = db) => on.query('INSERT INTO legs VALUES ($1, $2)', [run, leg]),
    has: async (...key) => (await db.query('SELECT FROM legs WHERE run = $1 AND leg = $2', key)).rowCount === 1,
    async transaction(work) {
      const client = await db.connect();
      try {
        await client.query('BEGIN');
        await work(client);
        await client.query('COMMIT');
      } catch (error) {
        await client.query('ROLLBACK');
        throw error;
      } finally {
        client.release();
      }
    },
  };
}

/**
 * What holds for every library. `open` gives `add(run, leg, transaction?)`, `has(run, leg)` and `transaction(work)`. `sharesPool` is whether
 * the library uses the client's pool, and `showsLine` whether the stack trace of its write reaches the application.
 */
export function itJoins(newDatabase, open, { sharesPool = true, showsLine = true } = {}) {
  it('has one effect, with inner transactions as savepoints, and `outside` repeats without a warning', async () => {
    const { handle, add, transaction, legs, sendonce, kafka, said } = await startService(newDatabase, open);
    const book = (id, leg, end) =>
      transaction(async (tx) => {
        await add(id, leg, tx);
        await sendonce.publish({ topic: 'invoices', value: leg }, { transaction: tx });
        end();
      });
    await handle('a', async (id, { attempt }) => {
      await add(id, `-plain${attempt}`);
      await book(id, `-kept${attempt}`, () => {});
      await book(id, '-undone', () => JSON.parse('')).catch(() => {});
      await outside(() => add(id, `-audit${attempt}`));
      if (attempt === 1) throw new Error('interrupted');
    });
    await add('b', '-request');
    expect(await legs()).toEqual(['a-audit1', 'a-audit2', 'a-kept2', 'a-plain2', 'b-request']);
    expect(kafka.records('invoices').map(({ value }) => String(value))).toEqual(['-kept2']);
    expect([...said('SENDONCE_ESCAPED_WRITE'), ...said('SENDONCE_TAKING_TURNS')]).toEqual([]);
  });

  it('commits the events of parallel transactions that they do not name, and fails if a rollback leaves one in doubt', async () => {
    const { handle, add, transaction, legs, kafka, said } = await startService(newDatabase, open);
    const handler = async (id, { publish }) => {
      const announce = (value) => publish({ topic: 'invoices', value });
      const book = (leg) =>
        transaction(async (tx) => {
          await announce(`before ${id}${leg}`);
          await add(id, leg, tx);
          await announce(`after ${id}${leg}`);
          if (id + leg === 'b2') throw new Error('declined');
        }).catch(() => {});
      await Promise.all([...'12'].map(book));
    };
    await handle('ab', handler, once);
    const events = kafka.records('invoices').map(({ value }) => String(value));
    expect([await legs(), events.sort()]).toEqual([
      ['a1', 'a2'],
      ['after a1', 'after a2', 'before a1', 'before a2'],
    ]);
    expect(deadLettersIn(kafka)).toEqual([expect.stringMatching(/rolled back.*"invoices".*{ transaction }/)]);
    expect([...said('SENDONCE_WAIT_EXPIRED'), ...said('SENDONCE_TAKING_TURNS')]).toEqual([]);
  });

  it('uses no attempt for a conflict that a trigger raises and the library passes on', async () => {
    const { handle, add, pool, legs } = await startService(newDatabase, open, joined, { store: { maxAttempts: 1 } });
    await pool.query(`CREATE FUNCTION stale() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE serialization_failure; END';
      CREATE TRIGGER stale BEFORE INSERT ON legs FOR EACH ROW WHEN (NEW.leg = '1') EXECUTE FUNCTION stale()`);
    let runs = 0;
    await handle('a', (id) => add(id, String(++runs)), { attempts: 1, deadLetterTopic: 'billing.dlq' });
    expect(await legs()).toEqual(['a2']);
  });

  it('keeps apart handlers and other code that resume in the same tick', async () => {
    const { handle, add, has, addAll = add, legs } = await startService(newDatabase, open);
    const [written, read] = [barrier(5), barrier(5)];
    const seen = {};
    const look = async (who) => {
      await written();
      const found = await Promise.all([...'abcd'].map((id) => has(id, '1')));
      seen[who] ??= [...'abcd'].filter((_, index) => found[index]).join();
      await read();
    };
    await Promise.all([
      look('request'),
      handle('abcd', async (id, { attempt }) => {
        await add(id, '1');
        await look(id);
        await addAll(id, '2');
        if (attempt === 1 && id < 'c') throw new Error('interrupted');
      }),
    ]);
    expect(seen).toEqual({ a: 'a', b: 'b', c: 'c', d: 'd', request: '' });
    expect(await legs()).toEqual(['a1', 'a2', 'b1', 'b2', 'c1', 'c2', 'd1', 'd2']);
  });

  it('lets work that outlives its handler run as in a route, but only read if that has failed', async () => {
    const { handle, add, has, transaction, legs, said } = await startService(newDatabase, open);
    const ended = Promise.withResolvers();
    const outcomes = {};
    async function listener(id) {
      await ended.promise;
      const steps = [() => has(id, '1'), () => add(id, '1'), () => transaction((tx) => add(id, '2', tx))];
      const outcomeOf = async (step) => step();
      outcomes[id] = [];
      for (const step of steps) outcomes[id].push(await outcomeOf(step).then(ran, refused));
    }
    const [ran, refused] = [() => 'ran', () => 'refused'];
    const listening = [];
    const handler = async (id) => {
      await has(id, '1');
      listening.push(listener(id));
      if (id === 'b') throw new Error('declined');
    };
    await handle('ab', handler, once);
    ended.resolve(null);
    await Promise.all(listening);
    expect(outcomes).toEqual({ a: ['ran', 'ran', 'ran'], b: ['ran', 'refused', 'refused'] });
    expect(await legs()).toEqual(['a1', 'a2']);
    expect(said('SENDONCE_LATE_WORK').join()).toMatch(/had committed/);
    expect(said('SENDONCE_LATE_WORK').join()).toMatch(/had failed/);
  });

  if (sharesPool)
    it('without `joined`, refuses a write and names its place once, but lets a read pass', async () => {
      const { handle, add, has, legs, said, sendonce } = await startService(newDatabase, open, (same) => same);
      await sendonce.transaction(() => has('a', '1'));
      await add('a', '0');
      expect(said('SENDONCE_ESCAPED_WRITE')).toEqual([]);
      await handle(
        'ab',
        async (id) => {
          await add(id, '1');
        },
        once,
      );
      expect(await legs()).toEqual(['a0']);
      expect(said('SENDONCE_ESCAPED_WRITE')).toEqual([
        expect.stringMatching(/insert into \S*legs"? on another connection.*joined\(\)/i),
      ]);
      if (showsLine) expect(said('SENDONCE_ESCAPED_WRITE')[0]).toMatch(/connection, at .*test.joined[\w.-]+:\d+/);
    });

  it('reads, calls and writes, also in an inner transaction; the function of a call is outside', async () => {
    const { handle, add, has, transaction, legs, said } = await startService(newDatabase, open);
    const charge = async (id, attempt, tx) => {
      if (await has(id, '-paid2')) return;
      await currentContext().call('charge', async () => void (await add(id, `-call${attempt}`)));
      await add(id, `-paid${attempt}`, tx);
    };
    const handler = async (id, { attempt }) => {
      await (id === 'b' ? transaction((tx) => charge(id, attempt, tx)) : charge(id, attempt));
      if (attempt === 1) throw new Error('interrupted');
    };
    await handle('abc', handler, { concurrency: 1, deadLetterTopic: 'billing.dlq' });
    expect(await legs()).toEqual([...'abc'].flatMap((id) => [`${id}-call1`, `${id}-paid2`]));
    expect(said('SENDONCE_ESCAPED_WRITE')).toEqual([]);
  });
}

export function itLosesNoUnawaitedWork(newDatabase, open) {
  it.each([
    ['a write', ({ add }, id) => add(id, '1')],
    ['a read and then a write', ({ add, has }, id) => has(id, '1').then(() => add(id, '1'))],
    ['a transaction', ({ add, transaction }, id) => transaction((tx) => add(id, '1', tx))],
  ])('an event whose handler does not await %s has its row', async (_, work) => {
    const service = await startService(newDatabase, open);
    const { handle, has, legs, kafka } = service;
    // Before its first statement, Sequelize reads the database's types, and Prisma loads its engine.
    await has('a', '1');
    const started = [];
    const handler = (id) => void started.push(work(service, id).catch(() => {}));
    await handle('abcdef', handler, { attempts: 1, deadLetterTopic: 'billing.dlq' });
    await Promise.all(started);
    expect([await legs(), deadLettersIn(kafka)]).toEqual([['a1', 'b1', 'c1', 'd1', 'e1', 'f1'], []]);
  });
}
