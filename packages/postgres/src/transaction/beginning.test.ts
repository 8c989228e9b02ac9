/** The model of Postgres fails each of these tests if a row is written without the commit guard. */
import { describe, expect, it, vi } from 'vitest';
import { StoreUnavailableError } from '../model/errors.ts';
import { sessionOf } from '../session/session-use.ts';
import { type Client, sqlError } from '../testkit/fake-postgres.testkit.ts';
import { codeOf, opening, publish, setUp, untilQuiet, useFakeClock } from '../testkit/handlers.testkit.ts';
import { WatchedSettings } from './watched-settings.ts';

/** Runs `sendonce.transaction`. Its steps are SQL, or `publish`. */
function setUpScripts(level: 'low' | 'configured' | 'guessed wrongly', defersBegin: boolean) {
  const context = setUp({ isolationLevel: level === 'configured' ? 'serializable' : null });
  Object.assign(context.db, { defersBegin }, level === 'guessed wrongly' && { defaultLevel: 'repeatable read' });
  const send = (client: Client, step: string) => (step === 'publish' ? publish(client, 'paid') : client.query(step));
  const run = (...steps: string[]) =>
    context.transactions.withClient(async (client) => {
      for (const step of steps) await send(client, step);
    });
  return { ...context, run };
}

const bare = 'SET LOCAL idle_in_transaction_session_timeout = 30000, SHOW role, SHOW transaction_isolation';
const commits = 'close guard, COMMIT';

describe.each(['low', 'configured', 'guessed wrongly'] as const)('at an isolation level that is %s', (level) => {
  describe.each([false, true])('(BEGIN is deferred: %s),', (defersBegin) => {
    it.each([
      [[], []],
      [['INSERT x'], ['x']],
      [['publish'], ['events paid']],
      [['LOCK t'], []],
      [['LOCK t', 'publish'], ['events paid']],
      [
        ['SET LOCAL work_mem = 1', 'SHOW work_mem', 'RESET work_mem', 'NOTIFY n', 'UNLISTEN n', 'LOCK t', 'INSERT x'],
        ['x'],
      ],
      [['SAVEPOINT s', 'RELEASE s', 'LOCK t', 'INSERT x'], ['x']],
      [['BEGIN', 'LOCK t', 'INSERT x', 'COMMIT'], ['x']],
      [['BEGIN', 'BEGIN', 'LOCK t', 'INSERT x', 'COMMIT', 'COMMIT'], ['x']],
      [['BEGIN', 'LOCK t', 'INSERT undone', 'ROLLBACK', 'INSERT x'], ['x']],
      [['BEGIN', 'LOCK t', 'INSERT undone', 'ROLLBACK'], []],
      [
        [
          'SAVEPOINT s',
          'ROLLBACK TO s',
          'LOCK t',
          'INSERT undone',
          'ROLLBACK TO s',
          'INSERT again',
          'ROLLBACK TO s',
          'INSERT x',
        ],
        ['x'],
      ],
      [
        ['SAVEPOINT s', 'INSERT x', 'SAVEPOINT u', 'INSERT undone', 'ROLLBACK TO u', 'INSERT y'],
        ['x', 'y'],
      ],
    ])('D3: %j commits %j, and a LOCK precedes the snapshot', async (steps, committed) => {
      const { db, run } = setUpScripts(level, defersBegin);
      await run(...steps);
      expect([db.committed, db.wasLockLate]).toEqual([committed, false]);
    });

    it('D3: a COMMIT that the session cannot see commits nothing', async () => {
      const { db, transactions } = setUpScripts(level, defersBegin);
      const running = transactions.withClient(async (client) => {
        await client.query('LOCK t');
        await client.query({ runs: 'INSERT half; COMMIT' }).catch(() => {});
      });
      expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_ENDED', []]);
    });

    it('a statement of ours has the guard, and events get the role that began the transaction', async () => {
      const { db, transactions } = setUpScripts(level, defersBegin);
      db.role = 'service';
      await transactions.withClient(async (client) => {
        const { session, connection } = sessionOf(client)!;
        await client.query('SET LOCAL ROLE tenant');
        await session.runOwn(connection, (host) => host.query({ sql: 'INSERT ours' }));
        await publish(client, 'paid');
      });
      expect(db.requests.at(-1)).toContain('SET LOCAL ROLE "service", INSERT events');
    });
  });
});

describe('round trips', () => {
  it.each(['low', 'guessed wrongly', 'configured'] as const)(
    'a first query shares BEGIN’s request (level: %s)',
    async (level) => {
      const { db, run } = setUpScripts(level, true);
      await run('INSERT x', 'LOCK t', 'INSERT y');
      const first = expect.stringMatching(/^BEGIN[^,]*, set up, declare guard, INSERT x$/);
      expect(db.requests).toEqual([first, 'LOCK t', 'INSERT y', commits]);
    },
  );

  it('at READ COMMITTED, an inner transaction shares BEGIN’s request, and a LOCK follows it', async () => {
    const { db, run } = setUpScripts('low', true);
    await run('BEGIN', 'LOCK t', 'COMMIT');
    expect(db.requests.splice(0).slice(0, 2)).toEqual([
      'BEGIN, set up, declare guard, SAVEPOINT sendonce_inner_1',
      'LOCK t',
    ]);
    await run('LOCK t');
    expect(db.requests).toEqual(['BEGIN, set up, declare guard', 'LOCK t', commits]);
  });

  it('a wrong guess of the level costs only the first transaction a second BEGIN', async () => {
    const { db, run } = setUpScripts('guessed wrongly', false);
    const rest = ['LOCK t', 'declare guard', 'INSERT x', commits];
    await run('LOCK t', 'INSERT x');
    expect(db.requests.splice(0)).toEqual(['BEGIN, set up, declare guard', `ROLLBACK, BEGIN, ${bare}`, ...rest]);
    await run('LOCK t', 'INSERT x');
    expect(db.requests).toEqual([`BEGIN, ${bare}`, ...rest]);
  });

  it('a run at a raised level does not change the guess', async () => {
    const { db, run } = setUpScripts('low', false);
    await run('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
    db.requests.length = 0;
    await run('LOCK t');
    expect(db.requests).toEqual(['BEGIN, set up, declare guard', 'LOCK t', commits]);
  });

  it('the guard is looked for only after a rollback that may have closed it', async () => {
    const { db, run } = setUpScripts('configured', false);
    await run('INSERT x', 'SAVEPOINT s', 'ROLLBACK TO s', 'INSERT y');
    await run('SAVEPOINT s', 'INSERT x', 'INSERT y', 'RELEASE s');
    expect(db.requests).not.toContain('find guard');
  });

  it('PGlite’s transactions have the guard from the start, at any level', async () => {
    const { db, run } = setUpScripts('configured', false);
    db.isRemote = false;
    await run('LOCK t');
    expect(db.requests).toEqual(['BEGIN ISOLATION LEVEL serializable, set up, declare guard', 'LOCK t', commits]);
  });
});

describe('a transaction that would have to begin again', () => {
  it.each([
    ['ROLLBACK', 'guessed wrongly'],
    ['declare guard', 'configured'],
  ] as const)('D3: commits nothing and closes its connection if "%s" fails', async (statement, level) => {
    const { db, transactions } = setUpScripts(level, false);
    db.fail(statement, new Error('no response'));
    const running = transactions.withClient((client) => client.query('INSERT x'));
    expect([await codeOf(running), db.committed, db.lastConnection.ending]).toEqual([
      'STORE_UNAVAILABLE',
      [],
      'closed',
    ]);
  });
});

it('a failure to declare the guard is reported as the connection’s outage, if there is one', async () => {
  const { db, transactions } = setUpScripts('configured', false);
  const outage = new StoreUnavailableError('lost');
  db.before('declare guard', () => {
    db.lastConnection.outage = outage;
    throw new Error('reset');
  });
  let seen: unknown;
  await codeOf(transactions.withClient((client) => client.query('INSERT x').catch((error) => (seen = error))));
  expect(seen).toBe(outage);
});

it('a transaction whose LOCK has failed before the guard can recover through its savepoint', async () => {
  const { db, transactions } = setUpScripts('configured', false);
  db.fail('LOCK', sqlError('55P03'));
  await transactions.withClient(async (client) => {
    await codeOf(client.query('SAVEPOINT s; LOCK t NOWAIT'));
    expect(await codeOf(client.query('INSERT refused'))).toBe('25P02');
    await client.query('ROLLBACK TO s; INSERT x');
  });
  expect(db.committed).toEqual(['x']);
});

describe('a message’s transaction', () => {
  it.each([
    ['read committed', ['LOCK t'], 0],
    ['repeatable read', ['LOCK t'], 1],
    ['serializable', ['SET LOCAL work_mem = 1', 'LOCK t'], 1],
    ['serializable', ['SET LOCAL work_mem = 1; LOCK t; SELECT 1', 'LOCK u'], 1],
    ['serializable', ['SELECT 1', 'LOCK t'], 0],
    ['serializable', ['SELECT 1; LOCK t; SELECT 2'], 0],
  ])('at %s, the handler’s %j lead to %i warnings of a late lock', async (level, statements, warnings) => {
    const { db, handle } = setUp();
    db.defaultLevel = level;
    const onLateLock = vi.fn();
    await handle(
      async ({ transaction, client }) => {
        await transaction.query({ sql: 'SELECT ours' });
        for (const sql of statements) await client.query(sql);
      },
      opening('a'),
      { onLateLock },
    );
    expect([onLateLock.mock.calls.length, db.committed]).toEqual([warnings, ['key a']]);
  });

  it('D3: takes its snapshot after the lock on the keys, and gives the claim’s rows to the deduplicator', async () => {
    const { db, transactions, options } = setUp({ isolationLevel: 'repeatable read' });
    const noteBackend = vi.fn();
    db.onConnect = (connection) => Object.assign(connection, { noteBackend });
    const rows = await transactions.run(options, async (transaction) => {
      const claimed = await transaction.begin(opening('a'));
      expect(db.wasLockLate).toBe(false);
      await transaction.client.query('LOCK t');
      return claimed;
    });
    expect([rows, noteBackend.mock.calls]).toEqual([[{ value: 'INSERT key a' }], [[100]]]);
  });
});

it('a BEGIN without a query reports no backend', async () => {
  const { db, transactions } = setUpScripts('configured', false);
  db.onConnect = (connection) => Object.assign(connection, { noteBackend: expect.unreachable });
  expect(await transactions.withClient(() => transactions.activities()[0]!.processId)).toBeNull();
});

describe('watched settings', () => {
  it.each(['low', 'configured'] as const)(
    'are read without an early snapshot, and restored (level: %s)',
    async (level) => {
      const { db, transactions } = setUpScripts(level, false);
      WatchedSettings.of(db).add('search_path');
      await transactions.withClient(async (client) => {
        await client.query('SET search_path = tenant');
        await client.query('LOCK t');
      });
      expect([db.requests.at(-1), db.wasLockLate]).toEqual([
        expect.stringContaining('restore search_path initial'),
        false,
      ]);
    },
  );

  it('are read once the pool’s listeners have set the connection up, in a request of their own', async () => {
    const { db, run } = setUpScripts('low', true);
    const listener = db.hold('listener');
    db.onConnect = (connection) => Object.assign(connection, { awaitSetUp: () => db.runStep('listener') });
    WatchedSettings.of(db).add('search_path');
    const running = run('INSERT x');
    await untilQuiet();
    expect(db.requests).toEqual([]);
    listener.release();
    await running;
    expect(db.requests).toEqual(['BEGIN, set up, declare guard', 'INSERT x', commits]);
  });

  it('are no longer read once the role has lost the privilege for them', async () => {
    const { db, run } = setUpScripts('low', false);
    WatchedSettings.of(db).add('app.secret');
    db.fail('set up', sqlError('42501', { message: 'permission denied to examine "app.secret"' }));
    expect([await codeOf(run()), WatchedSettings.of(db).has('app.secret')]).toEqual(['STORE_SETUP', false]);
  });

  it('need no wait for listeners in a transaction that has already begun', async () => {
    useFakeClock();
    const { db, handle } = setUp();
    WatchedSettings.of(db).add('search_path');
    await handle(({ transaction }) => transaction.expectNext(opening('b')));
    db.lastConnection.awaitSetUp = expect.unreachable;
    await handle(() => {}, opening('b'));
    expect([db.committed, db.connections.length]).toEqual([['key a', 'key b'], 1]);
  });
});
