/** In which order a handler's requests reach Postgres, which of them are refused, and when its work may still commit. */
import { describe, expect, it, vi } from 'vitest';
import { closedError } from '../model/errors.ts';
import { type Client, sqlError } from '../testkit/fake-postgres.testkit.ts';
import {
  codeOf,
  connect,
  fails,
  type Handling,
  isPending,
  joinLibrary,
  opening,
  outbox,
  publish,
  setUp,
  untilQuiet,
  useFakeClock,
} from '../testkit/handlers.testkit.ts';
import { nestedTransaction } from '../transaction/nested-transaction.ts';
import { intercept } from './interception.ts';
import { LogicalConnection } from './logical-connection.ts';
import { Run } from './run.ts';
import { clientForEvents, type SessionUse, sessionOf } from './session-use.ts';

/** Sends a request as a cursor or query object does, which the session cannot rewrite. */
async function sendOpaque(client: Client, sql: string): Promise<unknown> {
  const { session, connection } = sessionOf(client)!;
  return session.runOpaque(connection, sql, () => session.link.send!(sql));
}

const requests: [string, (client: Client) => Promise<unknown>][] = [
  ['a statement', (client) => client.query('INSERT late')],
  ['a query object', (client) => sendOpaque(client, 'INSERT late')],
  ['an event', (client) => publish(clientForEvents(client, 'orders'), 'late')],
];

describe('a request that comes too late', () => {
  it.each([
    ...requests.slice(1),
    ['a call', (client: Client) => sessionOf(client)!.session.pause(Promise.resolve())] as const,
  ])('D3: %s is refused after the COMMIT and after a rollback, and reported only after the COMMIT', async (_, send) => {
    const { db, handle, findings } = setUp();
    const failed: Handling = await handle((handling) => Promise.reject(handling)).catch((handling) => handling);
    expect([await codeOf(send(failed.client)), findings]).toEqual(['TRANSACTION_CLOSED', []]);
    const { client, session } = await handle((handling) => handling);
    expect([await codeOf(send(client)), findings, session.closed]).toEqual(['TRANSACTION_CLOSED', ['late'], true]);
    expect(db.committed).toEqual(['key a']);
  });

  it('D3: a statement is refused after a rollback, and commits by itself after the COMMIT', async () => {
    const { db, handle, findings } = setUp();
    const failed: Handling = await handle((handling) => Promise.reject(handling)).catch((handling) => handling);
    expect([await codeOf(failed.client.query('INSERT refused')), findings]).toEqual(['TRANSACTION_CLOSED', []]);
    const { client } = await handle((handling) => handling);
    await client.query('INSERT late');
    expect([db.committed, findings]).toEqual([['key a', 'INSERT late alone'], ['late-alone']]);
  });

  /** Starts a statement, and after its response `next`, without awaiting either. */
  const leaveChain = (client: Client, next: (client: Client) => Promise<unknown>) =>
    void codeOf(
      client.query('INSERT first').then(async () => {
        // An ORM passes a response through many promises.
        for (let turn = 0; turn < 50; turn++) await null;
        await next(client);
      }),
    );

  it.each(requests)('D3: if %s follows a statement that was not awaited, both commit', async (_, send) => {
    const { db, handle, findings } = setUp();
    await handle(({ client }) => leaveChain(client, send));
    expect([db.committed, findings]).toEqual([['key a', 'first', expect.stringContaining('late')], []]);
  });

  it('D3: if a call follows a statement that was not awaited, nothing commits', async () => {
    const { db, handle } = setUp();
    const running = handle(({ client, session }) => leaveChain(client, () => session.pause(Promise.resolve())));
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_CLOSED', []]);
  });

  it.each(requests)('%s of a nested transaction that has ended is refused, at any depth', async (_, send) => {
    const { db, handle, findings } = setUp();
    await handle(async ({ run, client }) => {
      const nested = (await nestedTransaction(run, async (scope) => scope)).client as Client;
      const deeper = sessionOf(nested)!.clientFor(new LogicalConnection(sessionOf(nested)!.connection)) as Client;
      expect([await codeOf(send(nested)), await codeOf(send(deeper))]).toEqual([
        'TRANSACTION_CLOSED',
        'TRANSACTION_CLOSED',
      ]);
      await client.query('INSERT invoice');
    });
    expect([db.committed, findings]).toEqual([
      ['key a', 'invoice'],
      ['late', 'late'],
    ]);
  });
});

describe('requests that the handler does not await', () => {
  it('run one at a time and in order, before the COMMIT', async () => {
    const { db, handle } = setUp();
    const slow = db.hold('INSERT 1');
    let handling!: Handling;
    const running = handle((given) => {
      handling = given;
      const { client, session, run } = handling;
      void client.query('INSERT 1');
      expect([session.hasWaiting, run.hasFailed]).toEqual([false, false]);
      void Promise.all([
        publish(client, 'a'),
        sendOpaque(client, 'INSERT 2'),
        connect(client).query('INSERT 3'),
        publish(client, 'b'),
      ]);
      expect(session.hasWaiting).toBe(true);
    });
    expect([await isPending(running), handling.session.closed, handling.run.isRunning]).toEqual([true, false, true]);
    slow.release();
    await running;
    expect([db.committed, handling.run.isRunning, handling.run.hasFailed]).toEqual([
      ['key a', '1', '2', '3', 'events a b'],
      false,
      false,
    ]);
  });

  it.each([
    ['commits', 'INSERT x', 1],
    ['runs again if that work is cut off', 'BEGIN; INSERT x', 2],
  ])('are waited for while a result is held back, and the handler then %s', async (_, sql, expectedRuns) => {
    const { db, handle } = setUp();
    const verdict = Promise.withResolvers<void>();
    const seen: boolean[] = [];
    let runs = 0;
    const running = handle(async ({ client, session: { turnTaker }, run }) => {
      if (++runs > 1) return void (await client.query('INSERT x'));
      const held = { release: verdict.promise, wake() {} };
      turnTaker.withheld.add(held);
      turnTaker.hasDelayedWork = true;
      void verdict.promise.then(() => {
        seen.push(run.isRunning);
        turnTaker.withheld.delete(held);
        return client.query(sql);
      });
    });
    expect(await isPending(running)).toBe(true);
    verdict.resolve();
    await running;
    expect([runs, seen, db.committed]).toEqual([expectedRuns, [true], ['key a', 'x']]);
  });

  it('D3: roll the transaction back if one of them fails', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT invoice', sqlError('23505'));
    const running = handle(({ client }) => void codeOf(client.query('INSERT invoice')));
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_ENDED', []]);
  });

  it('D3: lose their connection if one is still running after the timeout', async () => {
    useFakeClock();
    const { db, handle } = setUp();
    const stuck = db.hold('INSERT stuck');
    const running = codeOf(
      handle(({ client }) => void codeOf(client.query('INSERT stuck')), opening('a'), { timeoutMs: 100 }),
    );
    await untilQuiet();
    vi.advanceTimersByTime(99);
    expect(await isPending(running)).toBe(true);
    vi.advanceTimersByTime(1);
    expect(await isPending(running)).toBe(false);
    stuck.release();
    await untilQuiet();
    expect([await running, db.committed, db.lastConnection.ending]).toEqual(['TRANSACTION_MISUSED', [], 'closed']);
  });

  it('are not waited for once the transaction has timed out', async () => {
    useFakeClock();
    const { db, handle } = setUp({ maxTransactionMs: 100 });
    db.hold('INSERT stuck');
    const running = handle(({ client }) => {
      void client.query('INSERT stuck');
      vi.advanceTimersByTime(100);
    });
    expect(await isPending(running)).toBe(false);
  });

  it.each([
    ['returns', () => {}],
    [
      'sends LISTEN',
      async ({ client }: Handling, waiting: Promise<unknown>) => {
        await codeOf(sendOpaque(client, 'LISTEN c'));
        expect(await isPending(waiting)).toBe(false);
      },
    ],
  ])('D3: stop waiting for an open inner transaction when the handler %s, and nothing commits', async (_, end) => {
    useFakeClock();
    const { db, handle } = setUp();
    let waiting!: Promise<unknown>;
    const running = handle(async (handling) => {
      const holding = connect(handling.client).query('BEGIN; UPDATE t');
      waiting = codeOf(handling.client.query('UPDATE t'));
      await holding;
      await end(handling, waiting);
    });
    expect([await isPending(running), await isPending(waiting)]).toEqual([false, false]);
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_MISUSED', []]);
  });
});

describe('with a joined ORM, which sends a statement only after some promises,', () => {
  const viaOrm = async (client: Client, sql: string) => {
    for (let turn = 0; turn < 50; turn++) await null;
    await new Promise((resolve) => process.nextTick(resolve));
    for (let turn = 0; turn < 50; turn++) await null;
    return client.query(sql);
  };

  /** Resolves to the outcome of a handler that starts these statements, one after the other, without awaiting them. */
  async function unawaited(chain: readonly string[], start: (handling: Handling) => unknown = () => {}) {
    joinLibrary();
    const { db, handle } = setUp();
    const send = async (client: Client) => {
      for (const sql of chain) await (sql === chain[0] ? viaOrm(client, sql) : client.query(sql));
    };
    const code = await codeOf(handle((handling) => void Promise.allSettled([start(handling), send(handling.client)])));
    await untilQuiet();
    return [code, ...db.committed];
  }

  it.each([
    [['INSERT x'], ['ok', 'key a', 'x']],
    [
      ['SELECT 1', 'SELECT 2', 'SELECT 3', 'SELECT 4'],
      ['ok', 'key a'],
    ],
    [
      ['SELECT 1', 'SELECT 2', 'INSERT x'],
      ['ok', 'key a', 'x'],
    ],
    [
      ['INSERT x', 'INSERT y'],
      ['ok', 'key a', 'x', 'y'],
    ],
    [
      ['BEGIN', 'INSERT x', 'COMMIT'],
      ['ok', 'key a', 'x'],
    ],
    [['BEGIN', 'INSERT x'], ['TRANSACTION_MISUSED']],
  ])('D3: a chain %j that was not awaited ends as %j', async (chain, expected) => {
    expect(await unawaited(chain)).toEqual(expected);
  });

  it.each([
    ['is running', ({ client }: Handling) => client.query('INSERT x')],
    ['arrives with it', ({ client }: Handling) => viaOrm(client, 'INSERT x')],
  ])('a chain of reads goes on if a write %s', async (_, start) => {
    expect(await unawaited(['SELECT 1', 'SELECT 2'], start)).toEqual(['ok', 'key a', 'x']);
  });

  it('a chain of reads that never ends fails the handler after the timeout', async () => {
    joinLibrary();
    useFakeClock();
    const { db, handle } = setUp();
    const poll = async (client: Client) => {
      for (let count = 0; count < 10; count++) {
        await (count === 0 ? viaOrm(client, 'SELECT 1') : client.query('SELECT 1'));
        if (count > 0) vi.advanceTimersByTime(50);
      }
    };
    const running = handle(({ client }) => void codeOf(poll(client)), opening('a'), { timeoutMs: 100 });
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_CLOSED', []]);
  });

  it.each([
    ['nothing', () => {}, false],
    ['a statement', ({ client }: Handling) => client.query('INSERT x'), true],
  ])(
    'if the handler has left %s running, code that follows it finds isRunning to be %s',
    async (_, start, expected) => {
      let isRunning: unknown;
      await unawaited([], async (handling) => {
        void start(handling);
        await new Promise((resolve) => process.nextTick(resolve));
        isRunning = handling.run.isRunning;
      });
      expect(isRunning).toBe(expected);
    },
  );

  it('a run is running again while its session waits for the ORM’s write', async () => {
    let isRunning: unknown;
    await unawaited([], async ({ client, run }) => {
      await viaOrm(client, 'INSERT x');
      isRunning = run.isRunning;
    });
    expect(isRunning).toBe(true);
  });
});

describe('the handler’s transaction control', () => {
  it.each([
    ['INSERT x; COMMIT; INSERT y', ['INSERT', 'COMMIT', 'INSERT']],
    ['BEGIN; INSERT x; COMMIT', ['BEGIN', 'INSERT', 'COMMIT']],
    ["INSERT 'a\\'; COMMIT; --'", ['INSERT', 'COMMIT']],
  ])('D3: %j commits nothing if the handler then fails', async (sql, commands) => {
    const { db, handle } = setUp();
    let results: unknown;
    const running = handle(async ({ client }) => {
      results = await client.query(sql);
      fails();
    });
    expect([await codeOf(running), db.committed]).toEqual(['failed', []]);
    expect(results).toMatchObject(commands.map((command) => ({ command })));
  });

  it.each([
    ['on', "INSERT 'a\\'; COMMIT; --'", "'a\\'"],
    ['off', "INSERT 'a\\'; COMMIT; --'", "'a\\'; COMMIT; --'"],
    ['on', "INSERT 'a\\''; COMMIT; --'", "'a\\''; COMMIT; --'"],
    ['off', "INSERT 'a\\''; COMMIT; --'", "'a\\''"],
  ])('with standard_conforming_strings %s, %j is split as Postgres would split it', async (setting, sql, row) => {
    const { db, handle } = setUp();
    db.rows['SHOW standard_conforming_strings'] = [{ standard_conforming_strings: setting }];
    await handle(({ client }) => client.query(sql));
    expect(db.committed).toEqual(['key a', row]);
  });

  it('a text without transaction control or savepoints is sent whole, in one request', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      await client.query("INSERT 'a\\'; INSERT y");
      await client.query('COMMIT');
    });
    expect(db.requests.slice(1, -1)).toEqual(["INSERT 'a\\', INSERT y"]);
  });

  it('a ROLLBACK with a backslash in its text still recovers from an error', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT twice', sqlError('23505'));
    await handle(({ client }) =>
      client.query('BEGIN; INSERT twice').catch(() => client.query("ROLLBACK; INSERT 'a\\'")),
    );
    expect(db.committed).toEqual(['key a', "'a\\'"]);
  });

  it.each([
    ['a ROLLBACK without BEGIN', (client: Client) => client.query('ROLLBACK'), 'TRANSACTION_ENDED'],
    ['a BEGIN without an end', (client: Client) => client.query('BEGIN'), 'TRANSACTION_MISUSED'],
    ['a COMMIT in a query object', (client: Client) => sendOpaque(client, 'SELECT 1; COMMIT'), 'TRANSACTION_MISUSED'],
    ['a hidden COMMIT', (client: Client) => client.query({ text: 'SELECT 1', runs: 'COMMIT' }), 'TRANSACTION_ENDED'],
    [
      'a hidden ROLLBACK in a query object',
      (client: Client) => client.query({ runs: 'ROLLBACK' }),
      'TRANSACTION_ENDED',
    ],
  ])('D3: after %s, nothing commits, not even a statement that was already waiting', async (_, send, code) => {
    const { db, handle } = setUp();
    const running = handle(({ client }) =>
      Promise.allSettled([send(client), client.query('INSERT next'), publish(client, 'paid')]),
    );
    expect([await codeOf(running), db.committed]).toEqual([code, []]);
  });

  it('the first failure is the one that the handler’s later requests and its caller get', async () => {
    const { handle } = setUp();
    const running = handle(async ({ client, session }) => {
      expect(session.hasFailed).toBe(false);
      await client.query('ROLLBACK');
      await codeOf(sendOpaque(client, 'COMMIT'));
      expect([
        await codeOf(publish(client, 'paid')),
        await codeOf(client.query('ROLLBACK TO s')),
        session.hasFailed,
      ]).toEqual(['TRANSACTION_ENDED', 'ok', true]);
    });
    await expect(running).rejects.toMatchObject({ code: 'TRANSACTION_ENDED' });
  });

  it('a statement that is sent while a BEGIN is pending is never rolled back silently', async () => {
    const { db, handle } = setUp();
    const running = handle(async ({ client }) => {
      await Promise.all([client.query('BEGIN; SELECT 1'), client.query('INSERT parallel')]);
      await client.query('ROLLBACK');
    });
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_MISUSED', []]);
  });

  it('statements that are sent together after a BEGIN belong to its transaction', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      await client.query('BEGIN');
      await Promise.all([client.query('INSERT x'), client.query('INSERT y')]);
      await client.query('ROLLBACK');
      expect(sessionOf(client)!.connection).toMatchObject({ queuedBegins: 0, pendingRequests: 0 });
    });
    expect(db.committed).toEqual(['key a']);
  });

  it('O1: each rollback is counted when it is requested, so that a publish which is still validating notices it', async () => {
    const { handle } = setUp();
    const counts = await handle(async ({ client, session }) => {
      const seen = [];
      for (const sql of ['BEGIN', 'SAVEPOINT s', 'SELECT 1; ROLLBACK TO s', 'RELEASE s', 'ROLLBACK']) {
        const running = client.query(sql);
        seen.push(`${session.rollbacks} ${sessionOf(client)!.connection.rollbacks}`);
        await running;
      }
      return seen;
    });
    expect(counts).toEqual(['0 0', '0 0', '1 1', '1 1', '2 2']);
  });

  it.each([
    ['SAVEPOINT s; SELECT 1', false],
    ['ROLLBACK TO s', true],
    ['rollback\n  to s', true],
  ])('D3: for a shared transaction, %j counts as a rollback to a savepoint: %s', async (sql, expected) => {
    for (const send of [sendOpaque, (client: Client, text: string) => client.query(text)]) {
      await setUp().handle(async ({ client, session }) => {
        await client.query('SAVEPOINT s');
        await send(client, sql);
        await send(client, 'SELECT 1');
        expect(session.hasRolledBackToSavepoint).toBe(expected);
      });
    }
  });

  it('D3: in a shared transaction, a handler that has caught an SQL error fails before the next one starts', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT twice', sqlError('23505'));
    const next = vi.fn();
    const running = handle(async ({ client, transaction }) => {
      await codeOf(client.query('INSERT twice'));
      await client.query('COMMIT');
      await transaction.endHandler(true).then(next);
    });
    expect([await codeOf(running), next.mock.calls]).toEqual(['TRANSACTION_ENDED', []]);
  });

  it('an inner transaction’s own code does not wait for that transaction on another connection', async () => {
    useFakeClock();
    const { handle } = setUp();
    const running = handle(async ({ client }) => {
      const inner = connect(client);
      await inner.query('BEGIN');
      await inner.query('UPDATE t SET x = 1');
      await client.query('UPDATE t SET y = 1');
      await inner.query('COMMIT');
    });
    expect([await isPending(running), await codeOf(running)]).toEqual([false, 'ok']);
  });

  it('a handler that has made its transaction READ ONLY still commits its events', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      await client.query('SET TRANSACTION READ ONLY');
      await publish(client, 'paid');
    });
    expect(db.committed).toEqual(['key a', 'events paid']);
  });

  it('D3: a READ ONLY handler that catches an SQL error commits nothing', async () => {
    const { db, handle } = setUp();
    const running = handle(({ client }) => codeOf(client.query('SET TRANSACTION READ ONLY; INSERT refused')));
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_ENDED', []]);
  });

  /** The last statement takes the inner transaction's setting out of effect, so that the session must restore it for deferred triggers. */
  async function writeForTenant({ client }: Handling): Promise<void> {
    await client.query('BEGIN; SET LOCAL app.tenant = 1; INSERT x; COMMIT');
    await client.query('SELECT 1');
  }

  it('deferred triggers get the settings under which an inner transaction has written', async () => {
    const { db, handle } = setUp();
    await handle(writeForTenant);
    expect(db.requests.slice(-2)).toEqual(['set for commit', 'close guard, COMMIT']);
    db.fail('set for commit', sqlError('22023'));
    expect(await codeOf(handle(writeForTenant))).toBe('TRANSACTION_ENDED');
  });

  it('a session that has failed sends nothing more before the rollback', async () => {
    const { db, handle } = setUp();
    const running = handle(async (handling) => {
      await writeForTenant(handling);
      await handling.client.query('SET TRANSACTION READ ONLY; ROLLBACK');
    });
    expect(await codeOf(running)).toBe('TRANSACTION_ENDED');
    expect(db.requests.slice(-2)).toEqual([expect.stringContaining('READ ONLY'), 'ROLLBACK']);
  });
});

describe('a conflict', () => {
  const retryItself = async ({ client, transaction }: Handling, outcomes: unknown[]) => {
    outcomes.push(await codeOf(client.query(`BEGIN; INSERT run${transaction.attempt}; COMMIT`)));
    if (outcomes.at(-1) === 'ok') return;
    await client.query('ROLLBACK');
    outcomes.push(await codeOf(client.query('INSERT retried')));
  };

  it('D3: runs the whole handler again, even if that catches the error and tries again by itself', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT run', sqlError('40001'));
    const outcomes: unknown[] = [];
    await handle((handling) => retryItself(handling, outcomes));
    expect([outcomes, db.committed]).toEqual([
      ['40001', 'TRANSACTION_CLOSED', 'ok'],
      ['key a', 'run2'],
    ]);
  });

  it('that the application’s function has raised may be handled by the handler', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT run', sqlError('40001', { routine: 'exec_stmt_raise' }));
    await handle((handling) => retryItself(handling, []));
    expect(db.committed).toEqual(['key a', 'retried']);
  });

  it('is what a handler that has caught it ends with', async () => {
    const { db, handle } = setUp();
    const conflict = sqlError('40P01');
    db.fail('INSERT x', conflict);
    const failures: unknown[] = [];
    await handle(({ client, session }) => codeOf(client.query('INSERT x')).then(() => failures.push(session.failure)));
    expect(failures).toEqual([conflict, null]);
  });

  it('a stricter isolation level runs the handler again, even if an ORM replaces that error', async () => {
    const { db, handle } = setUp();
    await handle(({ client }) => client.query('BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT x; COMMIT').catch(fails));
    expect(db.committed).toEqual(['key a', 'x']);
  });
});

describe('events', () => {
  it('O1: are undone by a rollback that was requested after them, and by no earlier one', async () => {
    const { db, handle } = setUp();
    const slowly = async () => untilQuiet().then(() => outbox);
    await handle(async ({ client, session }) => {
      await client.query('SAVEPOINT s');
      await Promise.all([
        session.defer(sessionOf(client)!.connection, slowly, ['undone'], 1),
        client.query('SELECT 1; ROLLBACK TO s'),
        session.defer(sessionOf(client)!.connection, slowly, ['kept'], 1),
      ]);
    });
    expect(db.committed).toEqual(['key a', 'events kept']);
  });

  it('O1: survive a rollback to a later savepoint, whose text has failed after setting it', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT twice', sqlError('23505'));
    await handle(async ({ client }) => {
      await publish(client, 'kept');
      await client.query('SAVEPOINT s; INSERT twice').catch(() => client.query('ROLLBACK TO s'));
    });
    expect(db.committed).toEqual(['key a', 'events kept']);
  });

  it('O1: above a megabyte are written at once, in order, and only once', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      await publish(client, 'small');
      void publish(client, 'large', { bytes: 2 ** 20 });
      await client.query('INSERT x');
      await publish(client, 'last');
    });
    expect(db.committed).toEqual(['key a', 'events small large', 'x', 'events last']);
  });

  it('O1: that cannot be written at once fail their publish, and the transaction', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT events', sqlError('42501'));
    let published: unknown;
    const running = handle(async ({ client }) => {
      published = await codeOf(publish(client, 'large', { bytes: 2 ** 21 }));
    });
    expect([await codeOf(running), published, db.committed]).toEqual([
      'TRANSACTION_ENDED',
      'the events were not written',
      [],
    ]);
  });

  it('O1: belong to their own inner transaction, although another has used the connection since', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client, session }) => {
      const [first, second] = [connect(client), connect(client)];
      await first.query('BEGIN');
      expect(session.hasOverlapped).toBe(false);
      await second.query('BEGIN');
      await publish(first, 'undone');
      await first.query('ROLLBACK');
      await publish(second, 'kept');
      await second.query('COMMIT');
      expect(session.hasOverlapped).toBe(true);
    });
    expect(db.committed).toEqual(['key a', 'events kept']);
  });

  it.each([
    ['an inner transaction, whose code has published them', 'BEGIN; INSERT undone', async () => {}, 'ROLLBACK'],
    [
      'a nested one, which may have',
      'BEGIN; SAVEPOINT nested; INSERT undone',
      untilQuiet,
      'ROLLBACK TO nested; COMMIT',
    ],
  ])('O1: that name no transaction fail the run at the rollback of %s', async (_, begin, pause, end) => {
    const { db, handle } = setUp();
    const running = handle(async ({ client }) => {
      const inner = connect(client);
      await inner.query(begin);
      await pause();
      await publish(clientForEvents(client, 'orders'), 'unnamed');
      await inner.query(end);
    });
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_MISUSED', []]);
  });

  it('O1: that name the handler’s client fail the run if another transaction’s rollback would undo them', async () => {
    const { db, handle } = setUp();
    const running = handle(async ({ client }) => {
      const inner = connect(client);
      await inner.query('BEGIN; INSERT undone');
      await publish(client, 'paid');
      await inner.query('ROLLBACK');
    });
    expect([await codeOf(running), db.committed]).toEqual(['TRANSACTION_MISUSED', []]);
  });

  it('an intercepted statement reaches its function instead of Postgres, and fails with it', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      const send = () => client.query('INSERT $1', ['mark']);
      const add = ({ session, connection }: SessionUse) => session.defer(connection, () => outbox, ['paid'], 1);
      expect(await intercept('mark', send, add)).toMatchObject({ command: 'SELECT' });
      expect(await codeOf(intercept('mark', send, async () => fails()))).toBe('failed');
    });
    expect(db.committed).toEqual(['key a', 'events paid']);
  });
});

describe('an external call', () => {
  it.each([
    ...requests,
    ['a query object that reads', (client: Client) => sendOpaque(client, 'SELECT 1')] as const,
    ['a failure', (client: Client) => client.query('ROLLBACK')] as const,
  ])('D3: is refused after %s, which its rollback would lose', async (_, send) => {
    const { handleWithCalls } = setUp();
    const charge = vi.fn();
    await codeOf(handleWithCalls(({ client, call }) => send(client).then(() => call(charge))));
    expect(charge).not.toHaveBeenCalled();
  });

  it('starts after the earlier statements, and holds later ones back', async () => {
    const { db, handleWithCalls } = setUp();
    const slow = db.hold('SELECT earlier');
    const charge = vi.fn(() => untilQuiet().then(() => db.inUse));
    const running = handleWithCalls(({ client, call }) =>
      Promise.all([client.query('SELECT earlier'), call(charge), client.query('INSERT later')]),
    );
    await untilQuiet();
    expect(charge).not.toHaveBeenCalled();
    slow.release();
    expect([(await running)[1], db.committed]).toEqual([0, ['key a', 'later']]);
  });

  it('is not made if an earlier statement then fails the handler', async () => {
    const { db, handleWithCalls } = setUp({ maxAttempts: 1 });
    db.fail('SELECT', sqlError('40001'));
    const charge = vi.fn();
    const running = handleWithCalls(({ client, call }) => Promise.allSettled([client.query('SELECT 1'), call(charge)]));
    expect([await codeOf(running), charge.mock.calls]).toEqual(['40001', []]);
  });

  it('O1: in an inner transaction leaves that able to roll back what follows the call', async () => {
    const { db, handleWithCalls } = setUp();
    await handleWithCalls(async ({ client, call }) => {
      await client.query('BEGIN; SELECT 1');
      await call(() => {});
      await publish(client, 'undone');
      await client.query('INSERT undone; ROLLBACK');
    });
    expect([db.committed, db.requests.filter((each) => each === 'SELECT 1').length]).toEqual([['key a'], 2]);
  });

  it('lets a parallel transaction’s reads go first, so that both make their calls before either writes', async () => {
    useFakeClock();
    const { db, handleWithCalls } = setUp();
    await handleWithCalls(({ client, call }) =>
      Promise.all(
        ['x', 'y'].map(async (row) => {
          const inner = connect(client);
          await inner.query('BEGIN');
          await inner.query('SELECT price()');
          await call(() => {});
          await inner.query(`INSERT ${row}`);
          await inner.query('COMMIT');
        }),
      ),
    );
    expect(db.committed).toEqual(['key a', 'x', 'y']);
  });
});

describe('what the session tells the client', () => {
  it.each([
    [[], false, false],
    [['SELECT 1'], false, false],
    [['UPDATE t'], true, true],
    [['BEGIN; UPDATE t; ROLLBACK'], false, false],
    [['UPDATE t', 'SELECT failing'], true, false],
    [['CREATE TEMP TABLE t', 'UPDATE t'], true, false],
    [['create local\n temporary table t', 'UPDATE t'], true, false],
  ])('after %j, hasEffect is %s and hasLastingWrite is %s', async (statements, ...expected) => {
    const { db, handle } = setUp();
    db.fail('SELECT failing', sqlError('22012'));
    let seen: unknown;
    await codeOf(
      handle(async ({ client, session }) => {
        for (const sql of statements) await codeOf(client.query(sql));
        seen = [await session.hasEffect(), session.hasLastingWrite];
      }),
    );
    expect(seen).toEqual(expected);
  });

  const undoneEvent = async ({ client }: Handling) => {
    await client.query('BEGIN');
    await publish(client, 'a');
    await client.query('ROLLBACK');
  };

  it.each([
    ['no statement', () => {}, [{}], false],
    ['a read', ({ client }: Handling) => client.query('SELECT 1'), [], false],
    ['a read whose function has written', ({ client }: Handling) => client.query('SELECT 1'), [{}], true],
    ['an event that was undone', undoneEvent, [], false],
    ['an event that was undone, and a hidden write', undoneEvent, [{}], true],
    ['a read, if Postgres cannot be asked', ({ client }: Handling) => client.query('SELECT 1'), null, true],
  ])('a handler that can make calls has an effect by its locks, after %s', async (_, work, locks, expected) => {
    const { db, handleWithCalls } = setUp();
    if (locks === null) db.fail('find writes', sqlError('57014'));
    else db.rows['find writes'] = locks;
    let seen: unknown;
    await codeOf(
      handleWithCalls(async (handling) => {
        await work(handling);
        seen = await handling.session.hasEffect();
      }),
    );
    expect(seen).toBe(expected);
  });

  it.each([
    ['has succeeded', () => {}, true, true],
    ['has failed', fails, false, false],
    ['has made a setting', ({ client }: Handling) => client.query("SET LOCAL app.tenant = 'a'"), true, false],
    ['has left a transaction open', ({ client }: Handling) => client.query('BEGIN; UPDATE t'), false, false],
  ])(
    'late work runs as in a route only once a handler without settings has succeeded: it %s',
    async (_, work, ...end) => {
      const seen: boolean[] = [];
      let session!: Handling['session'];
      await codeOf(
        setUp().handle((handling): unknown => {
          session = handling.session;
          seen.push(session.isOver, session.isTestRun, session.hasSucceeded, session.freesLateWork);
          return work(handling);
        }),
      );
      expect([...seen, session.hasSucceeded, session.freesLateWork]).toEqual([false, false, false, false, ...end]);
    },
  );

  it('a handler that has caught a data error runs again with autosave, and is then warned', async () => {
    const { db, handle, findings } = setUp();
    let runs = 0;
    await handle(async ({ client, session }) => {
      runs++;
      session.autosave = undefined;
      db.fail('INSERT duplicate', sqlError('23505'));
      await codeOf(client.query('INSERT duplicate'));
      await client.query('INSERT invoice');
    });
    expect([runs, db.committed, findings]).toEqual([2, ['key a', 'invoice'], ['caught-error']]);
  });

  it('an abandoned session commits nothing, and closes its connection', async () => {
    const { db, handle } = setUp();
    const running = handle(({ session }) => session.abandon(closedError()));
    expect([await codeOf(running), db.committed, db.lastConnection.ending]).toEqual([
      'TRANSACTION_CLOSED',
      [],
      'closed',
    ]);
  });

  it.each([
    [false, 'ok'],
    [true, 'TRANSACTIONS_OVERLAP'],
  ])('with failOnOverlap %s, a second transaction that takes the first one’s lock ends as %s', async (isSet, code) => {
    useFakeClock();
    const { handle, findings } = setUp();
    const lock = 'SELECT FROM t FOR UPDATE';
    const running = handle(async ({ client, session }) => {
      if (!isSet) session.failsOnOverlap = false;
      const inner = connect(client);
      await inner.query('BEGIN');
      await inner.query(lock);
      const second = codeOf(client.query(lock));
      await untilQuiet();
      vi.advanceTimersByTime(10_000);
      await second;
      await inner.query('COMMIT');
    });
    expect([await codeOf(running), findings.includes('overlap')]).toEqual([code, true]);
  });

  it('D6: a cursor’s full disk counts as an outage', async () => {
    await setUp().handle(({ session, transaction }) => {
      session.noteOpaqueError(sqlError('53100'));
      expect(transaction.outageBehind(new Error())).toMatchObject({ code: 'STORE_UNAVAILABLE' });
    });
  });

  it('an ORM’s timeouts around a request learn how long it has waited in the queue', async () => {
    const { db, handle } = setUp();
    const slow = db.hold('SELECT slow');
    const told: string[] = [];
    const marked = (name: string | null, work: () => Promise<unknown>) =>
      Run.withCallbackMark(() => {
        if (name !== null)
          Run.scope().mark!.waits = {
            start: () => told.push(`${name} waits`),
            stop: () => told.push(`${name} goes on`),
          };
        return work();
      });
    const running = handle(({ client }) =>
      Promise.all([
        client.query('SELECT slow'),
        marked('outer', () => marked(null, () => marked('inner', () => client.query('SELECT 1')))),
      ]),
    );
    await untilQuiet();
    expect(told).toEqual(['inner waits', 'outer waits']);
    slow.release();
    await running;
    expect(told.slice(2)).toEqual(['inner goes on', 'outer goes on']);
  });

  it('idle time and a statement’s time count from the last request’s end and start', async () => {
    useFakeClock();
    vi.advanceTimersByTime(1_000);
    const { db, handle } = setUp();
    await handle(async ({ client, session }) => {
      const times = () => vi.advanceTimersByTime(10) && [session.idleMs, session.statementMs];
      const seen = [times()];
      db.before('SELECT', () => seen.push(times()));
      await client.query('SELECT 1');
      expect([...seen, times(), session.running]).toEqual([[10, 0], [0, 10], [10, 0], null]);
    });
  });
});
