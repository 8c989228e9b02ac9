/** What commits when a transaction meets a failure or a delay at each step of its life. */
import { describe, expect, it, vi } from 'vitest';
import { StoreSetupError, StoreUnavailableError } from '../model/errors.ts';
import { sqlError } from '../testkit/fake-postgres.testkit.ts';
import {
  begins,
  codeOf,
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
import { wantsRestart } from './transactions.ts';
import { WatchedSettings } from './watched-settings.ts';

const fullDisk = () => sqlError('53100');
const unprocessable = () =>
  Object.assign(new Error('never'), { [Symbol.for('@sendonce/consumer/UnprocessableError')]: 1 });

describe('the end of a transaction', () => {
  /** A handler that writes, publishes, and records what it is told afterwards. */
  function setUpListeners() {
    const context = setUp({ maxAttempts: 1 });
    const told: string[] = [];
    const writer = { ...outbox, onCommitted: () => told.push('relay woken') };
    const write = async ({ transaction, client }: Handling) => {
      transaction.onEnd(async (isCommitted) => {
        const state = `committed: ${isCommitted}, ${context.db.inUse} in use, slot: ${transaction.holdsPoolSlot}`;
        await untilQuiet();
        told.push(state);
        throw new Error('A listener’s failure changes no outcome.');
      });
      await publish(client, 'paid', { writer });
      await client.query('INSERT invoice');
      transaction.withCommit({ sql: 'INSERT offset' }, (error) => error);
      return 'result';
    };
    return { ...context, told, write };
  }
  const undone = ['committed: false, 0 in use, slot: false'];

  it('D3: nobody hears of a commit before Postgres has confirmed it', async () => {
    const { db, handle, told, write } = setUpListeners();
    const commit = db.hold('COMMIT');
    const running = handle(write);
    expect([await isPending(running), told, db.committed]).toEqual([true, [], []]);
    commit.release();
    expect(await running).toBe('result');
    expect(db.committed).toEqual(['key a', 'invoice', 'offset', 'events paid']);
    expect(told).toEqual(['relay woken', 'committed: true, 0 in use, slot: false']);
  });

  it('D7: a handler’s error reaches the caller after its key, writes and events have been rolled back', async () => {
    const { db, handle, told, write } = setUpListeners();
    const rollback = db.hold('ROLLBACK');
    const running = handle((handling) => write(handling).then(fails));
    expect([await isPending(running), told]).toEqual([true, []]);
    rollback.release();
    expect([await codeOf(running), db.committed, told]).toEqual(['failed', [], undone]);
    expect(db.requests.at(-1)).toBe('ROLLBACK');
  });

  it.each(['run triggers', 'INSERT offset', 'INSERT events', 'close guard', 'COMMIT'])(
    'D3: if Postgres refuses "%s", nothing commits, and everyone hears so',
    async (statement) => {
      const { db, handle, told, write } = setUpListeners();
      db.fail(statement, sqlError('23505'));
      await expect(handle(write)).rejects.toMatchObject(
        statement === 'INSERT offset' ? { code: '23505' } : { cause: { code: '23505' } },
      );
      expect([db.committed, told]).toEqual([[], undone]);
    },
  );

  it('D7: the rollback waits for a failed handler’s statements, which would commit by themselves after it', async () => {
    const { db, handle } = setUp();
    const running = handle(({ client }) => {
      for (const row of ['x', 'y']) void client.query(`INSERT ${row}`);
      fails();
    });
    expect([await codeOf(running), db.requests.slice(1), db.committed]).toEqual([
      'failed',
      ['INSERT x', 'INSERT y', 'ROLLBACK'],
      [],
    ]);
  });

  it('D3: a guard that had to wait is declared before a statement of ours, and before the COMMIT', async () => {
    const { db, transactions, options } = setUp({ isolationLevel: 'serializable' });
    const handling = (work: (transaction: Handling['transaction']) => unknown) =>
      transactions.run(options, (transaction) => transaction.begin(null).then(() => work(transaction)));
    await handling((transaction) => transaction.query({ sql: 'INSERT ours' }));
    await handling((transaction) => transaction.exec('INSERT for the handler'));
    await handling(({ client }) => publish(client, 'paid'));
    expect(db.committed).toEqual(['ours', 'for the handler', 'events paid']);
  });

  it('D3: all uses of a handler’s client share one session, which the commit waits for', async () => {
    const { db, handle } = setUp();
    await handle(({ transaction }) => {
      for (const row of ['x', 'y']) void transaction.client.query(`INSERT ${row}`);
    });
    expect(db.committed).toEqual(['key a', 'x', 'y']);
  });

  it.each([
    ['a reset connection', new Error('reset'), true],
    ['a shutdown', sqlError('57P01'), true],
    ['a pooler’s error', sqlError('XX000'), true],
    ['a refusal on a connection that then ends', sqlError('23505'), false],
  ])(
    'D3: after %s at COMMIT, the outcome is unknown, and the handler does not run again',
    async (_, cause, responds) => {
      const { db, handle } = setUp();
      db.before('COMMIT', () => {
        db.lastConnection.outage = new StoreUnavailableError('lost; nothing was committed');
        throw cause;
      });
      if (!responds) db.fail('ROLLBACK', new Error('reset'));
      const handler = vi.fn();
      await expect(handle(handler)).rejects.toMatchObject({ commit: 'unknown', cause });
      expect([handler.mock.calls.length, db.lastConnection.ending]).toEqual([1, 'closed']);
    },
  );

  it('a COMMIT that meets the idle timeout has certainly failed, although its connection has ended', async () => {
    const { db, handle } = setUp();
    db.fail('close guard', sqlError('25P03'));
    db.fail('ROLLBACK', new Error('reset'));
    expect(await codeOf(handle(() => {}))).toBe('LEASE_LOST');
  });

  it('D3: a handler that catches an SQL error commits nothing, and the error names the failed statement', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT twice', sqlError('23505'));
    const running = handle(async ({ transaction, client }) => {
      await client.query('INSERT twice').catch(() => {});
      await expect(transaction.query({ sql: 'SELECT ours' })).rejects.toThrow('23505');
    });
    await expect(running).rejects.toMatchObject({ code: 'TRANSACTION_ENDED', message: expect.stringMatching('23505') });
    expect(db.committed).toEqual([]);
  });

  it.each([
    ['STORE_UNAVAILABLE', { outage: new StoreUnavailableError('lost') }],
    ['LEASE_LOST', { outage: new StoreUnavailableError('lost'), isLeaseLost: true }],
  ])('D6: a lost connection ends as %s, whether the handler replaces its error or ignores it', async (code, loss) => {
    const { db, handle } = setUp();
    const lose = () => void Object.assign(db.lastConnection, loss);
    expect([await codeOf(handle(lose)), await codeOf(handle(() => lose() ?? fails()))]).toEqual([code, code]);
    expect(db.committed).toEqual([]);
  });

  it('D6: a full disk is an outage, at COMMIT too, unless the handler has rejected the event', async () => {
    const { db, handle } = setUp();
    const handler = vi.fn<(handling: Handling) => void>();
    db.fail('COMMIT', fullDisk());
    await codeOf(handle(handler));
    const failed = handler.mock.calls[0]![0].transaction;
    expect([failed.outageBehind(new Error())?.code, failed.outageBehind(unprocessable())]).toEqual([
      'STORE_UNAVAILABLE',
      null,
    ]);
  });

  it('work that begins no transaction sends nothing, and gets no client', async () => {
    const { db, transactions, options } = setUp();
    expect(await transactions.run(options, async () => 'duplicate')).toBe('duplicate');
    expect(await codeOf(transactions.run(options, async ({ client }) => client))).toBe('INTERNAL');
    expect(db.requests).toEqual([]);
  });

  it('the application’s advisory locks last until the COMMIT, and stay on the connection after no outcome', async () => {
    const { db, handle } = setUp();
    const lock = ({ client }: Handling) => client.query('SELECT pg_advisory_lock(1)');
    await handle(lock);
    expect(db.requests.at(-1)).toBe('keep locks, unlock all, close guard, COMMIT');
    await codeOf(handle((handling) => lock(handling).then(fails)));
    expect(db.requests.at(-1)).toBe('ROLLBACK, unlock all');
    db.fail('keep locks', sqlError('53200'));
    await codeOf(handle(lock));
    expect(db.requests.at(-1)).toBe('ROLLBACK, unlock all');
  });

  it('O3: deferred triggers that need two search paths run once, before the events are written', async () => {
    const { db, handle } = setUp();
    await handle(async ({ transaction, client }) => {
      await client.query('INSERT invoice');
      await publish(client, 'paid');
      transaction.hasFurtherPath = true;
    });
    expect(db.requests.at(-1)).toBe(
      'run triggers on both paths, SET LOCAL ROLE NONE, INSERT events paid, close guard, COMMIT',
    );
  });

  it('O3: events are written in their final form only with the COMMIT', async () => {
    const { handle } = setUp();
    const statementFor = vi.fn(outbox.statementFor);
    await handle(({ client }) => publish(client, 'paid', { writer: { statementFor } }));
    expect(statementFor.mock.calls).toEqual([[['paid'], true]]);
  });

  it('a statement for the COMMIT keeps its values', async () => {
    const { db, handle } = setUp();
    const statement = { sql: 'INSERT offset', values: [7], isFrequent: true };
    const send = await handle(({ transaction }) => {
      transaction.withCommit(statement, fails);
      return vi.spyOn(db.lastConnection, 'send');
    });
    expect(send.mock.calls[0]![0][0]).toMatchObject(statement);
  });
});

describe('maxTransactionMs', () => {
  it('rolls back a slow handler, whatever that makes of its next statement’s error', async () => {
    useFakeClock();
    const { db, handle } = setUp({ maxTransactionMs: 1_000 });
    for (const onError of [fails, () => {}]) {
      const running = handle(async ({ client }) => {
        await client.query('INSERT early');
        vi.advanceTimersByTime(1_000);
        await client.query('INSERT late').catch(onError);
      });
      expect(await codeOf(running)).toBe('TRANSACTION_TIMEOUT');
    }
    expect([db.committed, db.lastConnection.ending]).toEqual([[], 'closed']);
  });

  it.each([
    ['COMMIT', () => {}, 'ok'],
    ['ROLLBACK', fails, 'failed'],
  ])('does not interrupt a %s', async (statement, handler, expected) => {
    useFakeClock();
    const { db, handle } = setUp({ maxTransactionMs: 1_000 });
    db.before(statement, () => vi.advanceTimersByTime(1_000));
    expect([await codeOf(handle(handler)), db.lastConnection.ending]).toEqual([expected, 'released']);
  });

  it('does not count the wait for another transaction’s lock on the key', async () => {
    useFakeClock();
    const { db, handle } = setUp({ maxTransactionMs: 1_000 });
    db.before('INSERT key', () => vi.advanceTimersByTime(1_000));
    expect(await codeOf(handle(() => {}))).toBe('ok');
  });

  it('does not count an external call, and counts anew after it', async () => {
    useFakeClock();
    const { handleWithCalls } = setUp({ maxTransactionMs: 1_000 });
    const takingMs = (ms: number) =>
      handleWithCalls(async ({ transaction, client, call }) => {
        vi.advanceTimersByTime(transaction.maxTransactionMs! - 1);
        await call(() => vi.advanceTimersByTime(5_000));
        await client.query('INSERT invoice');
        vi.advanceTimersByTime(ms);
      });
    expect([await codeOf(takingMs(999)), await codeOf(takingMs(1_000))]).toEqual(['ok', 'TRANSACTION_TIMEOUT']);
  });
});

describe('connections and pool slots', () => {
  const inAdvance = (id: string) => ({
    ...opening(id),
    inAdvance: () => ({ ...opening(id), lock: { sql: 'LOCK briefly' } }),
  });

  it('D3: a COMMIT begins the transaction that waits for its slot, which commits its own key', async () => {
    useFakeClock();
    const { db, handle } = setUp();
    db.limiter.lowerTo(1);
    const expectOther = ({ transaction }: Handling) => transaction.expectNext(opening('other'));
    await Promise.all([handle(expectOther), codeOf(handle(fails, inAdvance('b'))), handle(() => {}, opening('c'))]);
    expect(db.requests).toEqual([
      begins('a'),
      'close guard, COMMIT, BEGIN, LOCK briefly, set up, INSERT key b, declare guard',
      'ROLLBACK',
      begins('c'),
      'close guard, COMMIT',
    ]);
    expect([db.committed, db.mostInUse]).toEqual([['key a', 'key c'], 1]);
  });

  it.each([
    ['the COMMIT', 'COMMIT', ['TRANSACTION_ENDED', 'ok', 'ok'], ['key b', 'key c']],
    ['the claim that follows the COMMIT', 'LOCK briefly', ['ok', 'ok', 'ok'], ['key a', 'key b', 'key c']],
  ])('if %s fails, the waiting transaction begins by itself', async (_, statement, codes, committed) => {
    useFakeClock();
    const { db, handle } = setUp();
    db.limiter.lowerTo(1);
    db.fail(statement, sqlError('55P03'));
    const running = [opening('a'), inAdvance('b'), opening('c')].map((each) => codeOf(handle(() => {}, each)));
    expect([await Promise.all(running), db.committed, db.mostInUse]).toEqual([codes, committed, 1]);
    expect(db.requests).toContain(begins('b'));
  });

  it('a transaction without a slot begins no other while a handler waits for one', async () => {
    const { db, transactions, handle } = setUp();
    db.limiter.lowerTo(1);
    const other = () => transactions.withClient((client) => client.query('INSERT order'));
    await Promise.all([handle(other), handle(() => {}, inAdvance('b'))]);
    expect(db.committed).toEqual(['order', 'key a', 'key b']);
  });

  it('a handler that makes a call passes its slot on only when its connection is free', async () => {
    const { db, handle, handleWithCalls } = setUp();
    db.limiter.lowerTo(1);
    await Promise.all([handleWithCalls(({ call }) => call(untilQuiet)), handle(() => {}, opening('b'))]);
    expect([db.committed, db.mostInUse]).toEqual([['key b', 'key a'], 1]);
  });

  it('a transaction that cannot connect gives its slot back', async () => {
    const { db, handle } = setUp();
    db.limiter.lowerTo(1);
    db.fail('connect', new Error('unreachable'));
    const running = Promise.all([codeOf(handle(() => {})), codeOf(handle(() => {}))]);
    expect(await isPending(running)).toBe(false);
    expect(await running).toEqual(['unreachable', 'ok']);
  });

  it.each([
    ['another key', opening('c'), {}],
    ['another idle timeout', opening('b'), { leaseMs: 301 }],
  ])('D3: a transaction that was begun in advance does not go to a caller with %s', async (_, claim, options) => {
    useFakeClock();
    const { db, handle } = setUp();
    await handle(({ transaction }) => transaction.expectNext(opening('b')));
    await handle(() => {}, claim, options);
    vi.advanceTimersByTime(5);
    await untilQuiet();
    expect([db.committed, db.connections.length]).toEqual([['key a', `key ${claim.id}`], 2]);
  });

  it('D3: a claim without an ID takes no transaction that was begun in advance', async () => {
    useFakeClock();
    const { db, handle } = setUp();
    await handle(({ transaction }) => transaction.expectNext({ ...opening('b'), id: null }));
    await handle(() => {}, { ...opening('c'), id: null });
    vi.advanceTimersByTime(5);
    await untilQuiet();
    expect(db.committed).toEqual(['key a', 'key c']);
  });

  it('a run at a raised isolation level neither takes a transaction that was begun in advance, nor begins one', async () => {
    useFakeClock();
    const { db, handle } = setUp();
    await handle(async ({ transaction, client }) => {
      transaction.expectNext(opening('b'));
      if (transaction.attempt === 1) await handle((other) => other.transaction.expectNext(opening('a')), opening('x'));
      await client.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
    });
    expect(db.requests.slice(-2)).toEqual([
      begins('a').replace('BEGIN', 'BEGIN ISOLATION LEVEL serializable'),
      'close guard, COMMIT',
    ]);
    vi.advanceTimersByTime(5);
    await untilQuiet();
  });

  it('a connection that has died in the pool is replaced, and is not blamed for a later failure', async () => {
    useFakeClock();
    const { db, handle } = setUp();
    const dieOnce = () =>
      db.before('BEGIN', () => {
        Object.assign(db.lastConnection, { outage: new StoreUnavailableError('dead'), mayHaveDiedInPool: () => true });
        throw new Error('reset');
      });
    dieOnce();
    await handle(({ client }) => client.query('INSERT invoice'));
    expect(db.committed).toEqual(['key a', 'invoice']);
    dieOnce();
    db.before('connect', () => db.fail('connect', new Error('no password')));
    expect(await codeOf(handle(() => {}))).toBe('no password');
  });

  it('the keep-alive and the report of activities know whether the handler’s statement is running', async () => {
    useFakeClock();
    const { db, transactions, handle } = setUp();
    const seen: unknown[] = [];
    const look = () => {
      vi.advanceTimersByTime(10);
      seen.push([db.lastConnection.lease!.isBusy(), ...transactions.activities()]);
    };
    for (const statement of ['BEGIN', 'SELECT slow', 'COMMIT']) db.before(statement, look);
    await handle(async ({ client }) => {
      look();
      await client.query('SELECT slow');
      await untilQuiet();
      look();
    });
    const idle = [false, { idleMs: 10, statementMs: 0, processId: 100 }];
    expect(seen).toEqual([[false], idle, [true, { idleMs: 0, statementMs: 10, processId: 100 }], idle, [false]]);
  });
});

describe('a transaction that messages share', () => {
  it('D3: each handler has a client of its own, which is refused once the handler has ended', async () => {
    const { db, handle } = setUp();
    await handle(async ({ transaction, client }) => {
      await client.query('SET LOCAL app.tenant = 1');
      expect(transaction.changesSettings).toBe(false);
      await transaction.endHandler(true);
      expect(await codeOf(client.query('INSERT late'))).toBe('TRANSACTION_CLOSED');
      await transaction.client.query('INSERT second');
      await transaction.endHandler(true);
      await transaction.endHandler(true);
      expect(transaction.changesSettings).toBe(true);
    });
    expect(db.committed).toEqual(['key a', 'second']);
    expect(db.requests).not.toContain('touch guard');
  });

  it('a handler that has recovered from an SQL error in an inner transaction succeeds', async () => {
    const { db, handle } = setUp();
    db.fail('INSERT twice', sqlError('23505'));
    await handle(async ({ transaction, client }) => {
      await client.query('BEGIN; INSERT twice').catch(() => client.query('ROLLBACK'));
      await client.query('INSERT invoice');
      await transaction.endHandler(true);
      expect(transaction.changesSettings).toBe(false);
    });
    expect(db.committed).toEqual(['key a', 'invoice']);
  });

  it('a handler that has the transaction to itself may roll back to a savepoint', async () => {
    const { db, handle } = setUp();
    await handle(({ client }) => client.query('INSERT kept; SAVEPOINT s; INSERT undone; ROLLBACK TO s'));
    expect(db.committed).toEqual(['key a', 'kept']);
  });
});

describe('a handler in a savepoint', () => {
  /** Runs each handler in a savepoint of one transaction. Resolves to their outcomes. */
  function inSavepoints(
    { transactions, options, inRun }: ReturnType<typeof setUp>,
    ...handlers: ((handling: Handling) => unknown)[]
  ) {
    return transactions.run(options, async (transaction) => {
      await transaction.begin(opening('a'));
      const outcomes = [];
      for (const handler of handlers) {
        const work = () => inRun(transaction, handler).then(() => transaction.endHandler());
        const running = transaction.savepoint(work, wantsRestart);
        outcomes.push(await codeOf(running));
        await running.catch((error) => wantsRestart(error) && Promise.reject(error));
      }
      return outcomes;
    });
  }

  it('D7: its failure undoes only its own writes and events, also a write that is still running', async () => {
    const context = setUp();
    const write = (name: string) => async (handling: Handling) => {
      await publish(handling.client, name);
      void handling.client.query(`INSERT ${name}`);
      if (name === 'b') fails();
    };
    expect(await inSavepoints(context, write('a'), write('b'), write('c'))).toEqual(['ok', 'failed', 'ok']);
    expect(context.db.committed).toEqual(['key a', 'a', 'c', 'events a c']);
  });

  it('D3: it fails if it has caught an SQL error, and the next handler’s error names its own cause', async () => {
    const context = setUp();
    const catching = (code: string) => (handling: Handling) => {
      context.db.fail('INSERT', sqlError(code));
      return handling.client.query('INSERT twice').catch(() => {});
    };
    expect(await inSavepoints(context, catching('23505'))).toEqual(['TRANSACTION_ENDED']);
    let message = '';
    const second = async (handling: Handling) => {
      await catching('23503')(handling);
      ({ message } = await handling.client.query('SELECT 1').catch((error) => error));
    };
    await inSavepoints(context, catching('23505'), second);
    expect(message).toContain('23503');
  });

  it('a conflict that it replaces with another error still runs the whole transaction again', async () => {
    const context = setUp();
    context.db.fail('INSERT b', sqlError('40P01'));
    const write = (name: string) => (handling: Handling) => handling.client.query(`INSERT ${name}`).catch(fails);
    expect(await inSavepoints(context, write('a'), write('b'))).toEqual(['ok', 'ok']);
    expect(context.db.committed).toEqual(['key a', 'a', 'b']);
  });

  it('if its rollback fails, nothing of it commits', async () => {
    const context = setUp();
    context.db.fail('rollback to', sqlError('53200'));
    const running = inSavepoints(context, ({ client }) => client.query('INSERT half').then(fails));
    expect([await codeOf(running), context.db.committed]).toEqual(['TRANSACTION_ENDED', []]);
  });

  it('nothing is sent for it once the connection has left the transaction', async () => {
    const context = setUp();
    const running = inSavepoints(context, ({ client }) => client.query({ runs: 'ROLLBACK' }));
    expect([await codeOf(running), context.db.requests.slice(2)]).toEqual([
      'TRANSACTION_ENDED',
      ['ROLLBACK', 'ROLLBACK'],
    ]);
  });

  it('an earlier handler’s full disk and autosave do not concern it', async () => {
    const context = setUp();
    context.db.fail('INSERT large', fullDisk());
    const saved = ({ client, session, transaction }: Handling) => {
      session.autosave = true;
      expect(transaction.outageBehind(new Error())).toBeNull();
      return client.query('INSERT saved');
    };
    const outcomes = await inSavepoints(context, ({ client }) => client.query('INSERT large'), saved, saved);
    expect([outcomes, context.db.committed]).toEqual([
      ['53100', 'ok', 'ok'],
      ['key a', 'saved', 'saved'],
    ]);
  });

  it('autosave’s savepoint is released before an inner transaction sets its own', async () => {
    const { db, handle } = setUp();
    await handle(async ({ client, session }) => {
      session.autosave = true;
      await client.query('INSERT saved');
      await client.query('BEGIN; INSERT undone; ROLLBACK');
    });
    expect(db.committed).toEqual(['key a', 'saved']);
  });
});

describe('an external call', () => {
  it('D3: runs without a connection or a slot, and the key and reads are then repeated in a new transaction', async () => {
    const { db, transactions, handleWithCalls } = setUp();
    await handleWithCalls(async ({ transaction, client, session, call }) => {
      await client.query('SELECT order');
      const held = await call(() => [
        db.inUse,
        transaction.holdsPoolSlot,
        transactions.activities(),
        session.link.isDetached,
      ]);
      expect(held).toEqual([0, false, [], true]);
      await client.query('INSERT invoice');
      transaction.expectNext(opening('b'));
    });
    expect(db.requests).toEqual([
      begins('a'),
      'SELECT order',
      'SET LOCAL ROLE NONE, SET LOCAL search_path = pg_catalog, pg_temp, find writes',
      'ROLLBACK',
      begins('a'),
      'SELECT order',
      'INSERT invoice',
      'close guard, COMMIT',
    ]);
    expect(db.committed).toEqual(['key a', 'invoice']);
  });

  it('D3: the key commits even if the call is all that the handler does', async () => {
    const { db, handleWithCalls } = setUp();
    await handleWithCalls(({ call }) => call(() => {}));
    expect([db.requests, db.committed]).toEqual([
      [begins('a'), 'ROLLBACK', begins('a'), 'close guard, COMMIT'],
      ['key a'],
    ]);
  });

  it('D3: a handler that starts without a transaction gets one for its first statement, or at its end', async () => {
    const { db, handle, handleWithCalls } = setUp();
    await handle(() => {}, opening('earlier'));
    const write = async ({ client, session, call }: Handling) => {
      expect(await call(() => [db.connections.length, session.link.isDetached])).toEqual([1, true]);
      await client.query('INSERT invoice');
    };
    await handleWithCalls(write, { startsSuspended: true });
    await handleWithCalls(() => {}, { startsSuspended: true });
    expect(db.committed).toEqual(['key earlier', 'key a', 'invoice', 'key a']);
  });

  it('is refused after a write through a function, which its rollback has lost', async () => {
    const { db, handleWithCalls } = setUp();
    const charge = vi.fn();
    const running = handleWithCalls(async (handling) => {
      await handling.client.query('SELECT write(x)');
      expect(await codeOf(handling.call(charge))).toBe('CALL_MISUSED');
    });
    expect([await codeOf(running), charge.mock.calls, db.committed]).toEqual(['TRANSACTION_CLOSED', [], []]);
  });

  it('needs no check for writes if the handler has only wrapped query', async () => {
    const { db, handleWithCalls } = setUp();
    await handleWithCalls(({ session, call }) => {
      session.link.hasWrapper = true;
      return call(() => {});
    });
    expect(db.requests[1]).toBe('ROLLBACK');
  });

  it('is not made if the check for writes fails, and nothing commits even if the handler goes on', async () => {
    const { db, handleWithCalls } = setUp();
    db.fail('find writes', sqlError('53200'));
    const charge = vi.fn();
    const running = handleWithCalls(async ({ client, call }) => {
      await client.query('SELECT order');
      await codeOf(call(charge));
      await codeOf(client.query('INSERT invoice'));
    });
    expect([await codeOf(running), charge.mock.calls, db.committed]).toEqual(['STORE_UNAVAILABLE', [], []]);
  });

  it.each([[fails], [() => {}]])(
    'D3: if the key cannot be claimed again, that error ends the transaction, whatever the handler does (%#)',
    async (onError) => {
      const { db, handleWithCalls } = setUp();
      const running = handleWithCalls(async ({ client, call }) => {
        await call(() => db.fail('connect', new Error('unreachable')));
        await client.query('INSERT invoice').catch(onError);
      });
      expect([await codeOf(running), db.committed]).toEqual(['unreachable', []]);
    },
  );

  it('D7: a handler that fails during it leaves no transaction behind for its waiting statement', async () => {
    const { db, handleWithCalls } = setUp();
    let writing!: Promise<unknown>;
    const running = handleWithCalls(async ({ client, call }) => {
      void call(untilQuiet);
      writing = codeOf(client.query('INSERT invoice'));
      while (db.inUse > 0) await new Promise(setImmediate);
      fails();
    });
    expect([await codeOf(running), await writing]).toEqual(['failed', 'TRANSACTION_CLOSED']);
    expect(db.requests).toEqual([begins('a'), 'ROLLBACK']);
  });

  it('a handler that fails while its transaction is being suspended ends after the rollback', async () => {
    const { db, handleWithCalls } = setUp();
    const rollback = db.hold('ROLLBACK');
    const running = codeOf(
      handleWithCalls(async ({ call }) => {
        void call(() => {});
        await rollback.reached;
        fails();
      }),
    );
    expect(await isPending(running)).toBe(true);
    rollback.release();
    expect(await running).toBe('failed');
  });

  it.each([
    [null, 'read committed', 1],
    [null, 'repeatable read', 2],
    ['read committed', 'repeatable read', 1],
    ['serializable', 'read committed', 2],
  ] as const)(
    'at level %s and default %s, rows that change meanwhile lead to %i runs',
    async (isolationLevel, level, runs) => {
      const { db, handleWithCalls } = setUp({ isolationLevel });
      db.defaultLevel = level;
      const attempts = await handleWithCalls(async ({ transaction, client, call }) => {
        await client.query('SELECT price');
        await call(() => Object.assign(db.rows, { 'SELECT price': [{ price: 2 }] }));
        await client.query('INSERT invoice');
        expect(transaction.keepsSnapshot).toBe(runs === 2);
        return transaction.attempt;
      });
      expect([attempts, db.committed]).toEqual([runs, ['key a', 'invoice']]);
    },
  );

  it('a query in its function fails the handler, instead of waiting for ever', async () => {
    const { db, handleWithCalls } = setUp();
    const running = handleWithCalls(({ client, call }) =>
      call(async () => {
        const querying = codeOf(client.query('INSERT invoice'));
        expect(await isPending(querying)).toBe(false);
        expect(await querying).toBe('TRANSACTION_MISUSED');
      }),
    );
    await expect(running).rejects.toMatchObject({ code: 'TRANSACTION_MISUSED' });
    expect(db.committed).toEqual([]);
  });

  it('is refused once its handler has ended', async () => {
    const { handleWithCalls } = setUp();
    const { call } = await handleWithCalls((handling) => handling);
    expect(await codeOf(call(() => {}))).toBe('TRANSACTION_ENDED');
  });

  it('leaves no advisory lock on the connection, and needs no savepoint of the earlier transaction', async () => {
    const { db, handleWithCalls } = setUp();
    await handleWithCalls(async ({ client, session, call }) => {
      await client.query('SELECT pg_advisory_lock(1)');
      await client.query('SELECT pg_advisory_unlock(1)');
      session.autosave = true;
      await client.query('SET ROLE tenant');
      await call(() => {});
      expect(db.requests.join()).not.toContain('keep locks');
      expect(db.requests.slice(-2)).toEqual([expect.stringMatching(/^SET LOCAL ROLE NONE/), 'ROLLBACK, unlock all']);
      await client.query('SELECT write(invoice)');
      await client.query('SELECT pg_advisory_unlock(1)');
      expect(db.requests.join()).toContain('keep locks');
    });
    expect(db.committed).toEqual(['key a', 'invoice']);
  });
});

describe('a setting that a handler makes', () => {
  it('is restored in the request that commits, after the deferred triggers', async () => {
    joinLibrary();
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      await client.query('SET search_path = tenant');
      await client.query('SET LOCAL timezone = UTC');
    });
    expect([db.requests.at(-1), db.lastConnection.ending]).toEqual([
      'run triggers, SET LOCAL ROLE NONE, restore search_path initial, close guard, COMMIT',
      'released',
    ]);
  });

  it('is reset after the COMMIT if its earlier value is unknown, and its connection is closed', async () => {
    const { db, handle } = setUp();
    await handle(async ({ transaction, client }) => {
      transaction.expectNext(opening('b'));
      await client.query('SET work_mem = 1');
    });
    expect(db.requests.at(-1)).toMatch(
      /^close guard, COMMIT, BEGIN [^,]*, restore work_mem null, COMMIT, BEGIN [^,]*$/,
    );
    expect([db.committed, db.lastConnection.ending]).toEqual([['key a'], 'closed']);
  });

  it('is reset with all others if its name is computed, which leaves no transaction open', async () => {
    const { db, handle, findings } = setUp();
    const computed = ({ client }: Handling) => client.query("SELECT set_config('app.' || 'tenant', 'a', false)");
    await handle(computed);
    expect(db.requests.slice(-2)).toEqual([expect.stringMatching(/COMMIT, BEGIN.*, RESET ALL, COMMIT/), 'ROLLBACK']);
    expect([db.lastConnection.ending, findings]).toEqual(['released', []]);
    Object.assign(db, { maySetUpConnections: true });
    await handle(computed);
    expect([db.lastConnection.ending, findings]).toEqual(['closed', ['closed-connection']]);
  });

  it.each([
    [[], 'released'],
    [['SELECT 1'], 'closed'],
  ])('can be read first only before any other statement: after %j, the connection is %s', async (earlier, ending) => {
    const { db, handle } = setUp();
    await handle(async ({ client }) => {
      for (const sql of earlier) await client.query(sql);
      await client.query('SET app.tenant = 1');
    });
    expect(db.lastConnection.ending).toBe(ending);
  });

  it('fails only one deferred BEGIN once its privilege is revoked', async () => {
    const { db, transactions } = setUp();
    db.defersBegin = true;
    WatchedSettings.of(db).add('app.secret');
    db.fail('set up', sqlError('42501', { message: 'permission denied to examine "app.secret"' }));
    expect(await codeOf(transactions.withClient((client) => client.query('SELECT 1')))).not.toBe('ok');
    expect(WatchedSettings.of(db).has('app.secret')).toBe(false);
  });
});

describe('D6: a timeout while the server cannot say whether a table is locked', () => {
  const timedOut = () => sqlError('55P03', { routine: 'ProcessInterrupts' });
  const insert = ({ client }: Handling) => client.query('INSERT slow');

  function setUpTimeout(rules = {}) {
    const context = setUp({ maxAttempts: 1, ...rules });
    Object.assign(context.db, { inspect: () => Promise.reject(new Error('no response')) });
    return context;
  }

  it.each<[string, (handling: Handling) => unknown, string]>([
    ['is an outage, even if the handler replaces the error', fails, 'STORE_UNAVAILABLE'],
    ['gives way to the handler’s rejection of the event', () => Promise.reject(unprocessable()), 'never'],
    ['gives way to a conflict', () => Promise.reject(sqlError('40001')), '40001'],
    ['gives way to another outage', () => Promise.reject(new StoreUnavailableError('other')), 'other'],
    ['gives way to a rerun', ({ session }) => session.turnTaker.rerunAtEnd('again') && fails(), 'ok'],
    [
      'gives way to a refusal',
      (handling) => handling.transaction.refuse(new StoreSetupError('refused')) && fails(),
      'refused',
    ],
  ])('%s', async (_, then, expected) => {
    const { db, handle } = setUpTimeout();
    db.fail('INSERT slow', timedOut());
    const running = handle((handling) => insert(handling).catch(() => then(handling)));
    const [code, message] = [await codeOf(running), await running.then(String, (error) => error.message)];
    expect([code, message]).toContain(expected);
  });

  it('is no outage without an event that could wait', async () => {
    const { db, transactions } = setUpTimeout();
    db.fail('INSERT slow', timedOut());
    expect(await codeOf(transactions.withClient((client) => client.query('INSERT slow')))).toBe('55P03');
  });

  it('is an outage in a savepoint too', async () => {
    const { db, handle } = setUpTimeout();
    db.fail('INSERT slow', timedOut());
    const outage = await handle(async (handling) => {
      await codeOf(handling.transaction.savepoint(() => insert(handling), wantsRestart));
      return handling.transaction.outageBehind(new Error());
    });
    expect(outage?.code).toBe('STORE_UNAVAILABLE');
  });

  it.each([
    ['is dead', new StoreUnavailableError('dead'), true, 'STORE_UNAVAILABLE'],
    ['is alive', null, true, 'TRANSACTION_TIMEOUT'],
    ['is idle', new StoreUnavailableError('dead'), false, 'TRANSACTION_TIMEOUT'],
  ])('at maxTransactionMs, is first checked for a connection that %s', async (_, outage, isBusy, code) => {
    useFakeClock();
    const { db, handle } = setUpTimeout({ maxTransactionMs: 50 });
    const stuck = db.hold('INSERT slow');
    const started = Promise.withResolvers<void>();
    let expiry!: Promise<unknown>;
    const running = handle((handling) => {
      const connection = db.lastConnection;
      Object.assign(connection, { checkBackend: async () => void Object.assign(connection, { outage }) });
      expiry = codeOf(handling.transaction.expiry!);
      started.resolve();
      return Promise.race([handling.transaction.expiry, ...(isBusy ? [insert(handling)] : [])]);
    });
    running.catch(() => {});
    await (isBusy ? stuck.reached : started.promise);
    await vi.advanceTimersByTimeAsync(50);
    stuck.release();
    await codeOf(running);
    expect(await expiry).toBe(code);
  });
});

it('D6: a fault in the set-up is an outage, whatever the handler makes of it', async () => {
  const { db, handle } = setUp();
  const [first, second] = [new StoreSetupError('first'), new StoreSetupError('second')];
  const seen: unknown[] = [];
  const running = handle(({ transaction }) => {
    seen.push(transaction.outageBehind(new Error()), transaction.refuse(first), transaction.refuse(second));
    seen.push(transaction.fault, transaction.outageBehind(unprocessable()));
    fails();
  });
  await expect(running).rejects.toBe(first);
  expect(seen).toEqual([null, first, second, first, first]);
  const lacking = handle(({ transaction }) => {
    Object.assign(db.lastConnection, { lacksSetUp: true });
    seen.push(transaction.outageBehind(new Error())?.code);
  });
  expect([await codeOf(lacking), seen.at(-1), db.committed]).toEqual(['STORE_SETUP', 'STORE_SETUP', []]);
});

it('a transaction knows its role at BEGIN, and which settings the handler has made', async () => {
  await setUp().handle(async ({ transaction, client }) => {
    const before = transaction.hasSet('app.tenant');
    await client.query("SET LOCAL app.tenant = 'a'");
    expect([before, transaction.hasSet('app.tenant'), transaction.hasSet('app.other')]).toEqual([false, true, false]);
    expect(transaction.settingsAtBegin.get('role')).toBe('none');
  });
});

it.each([true, false])('D3: a run learns from its transaction whether it has committed: %s', async (commits) => {
  const { db, handle } = setUp();
  if (!commits) db.fail('COMMIT', sqlError('23505'));
  let handling!: Handling;
  let early!: Promise<boolean>;
  await codeOf(
    handle((given) => {
      handling = given;
      early = handling.transaction.outcome;
      expect([...handling.transaction.openRuns()]).toEqual([handling.session.turnTaker]);
    }),
  );
  expect([await early, await handling.transaction.outcome, handling.run.hasFailed]).toEqual([
    commits,
    commits,
    !commits,
  ]);
});

it('a transaction that has made a call says so when it asks for its next slot', async () => {
  const { db, handleWithCalls } = setUp();
  const [take, noteCall] = [vi.spyOn(db.limiter, 'take'), vi.spyOn(db.limiter, 'noteCall')];
  await handleWithCalls(({ call, client }) => call(() => {}).then(() => client.query('INSERT paid')));
  expect([take.mock.calls.map(([, taker]) => taker?.hasCalled), noteCall.mock.calls.length]).toEqual([
    [undefined, true],
    1,
  ]);
});
