/** When a function runs again, and what its runs leave behind. */

import { syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { RerunRequested } from '../model/errors.ts';
import { IsolationLevelRequired } from '../session/inner-transactions.ts';
import { Run } from '../session/run.ts';
import { sqlError } from '../testkit/fake-postgres.testkit.ts';
import {
  codeOf,
  fails,
  type Handling,
  isPending,
  opening,
  publish,
  setUp,
  untilQuiet,
} from '../testkit/handlers.testkit.ts';
import { wantsRestart } from './transactions.ts';

async function write({ client, transaction }: Handling): Promise<number> {
  await publish(client, `run${transaction.attempt}`);
  await client.query(`INSERT run${transaction.attempt}`);
  transaction.withCommit({ sql: `INSERT offset${transaction.attempt}` }, (cause) => new Error(`${cause}`));
  return transaction.attempt;
}

it.each(['INSERT key', 'INSERT run', 'run triggers', 'INSERT offset', 'INSERT events', 'COMMIT'])(
  'D3: after a conflict at "%s", only the second run’s writes and events commit',
  async (statement) => {
    const { db, handle } = setUp();
    db.fail(statement, sqlError('40001'));
    expect([await handle(write), db.committed]).toEqual([2, ['key a', 'run2', 'offset2', 'events run2']]);
  },
);

it.each([
  ['its own error', new Error('failed')],
  ['another system’s error with a conflict’s code', Object.assign(new Error(), { code: '40001' })],
  ['an error that has a level', Object.assign(new Error(), { level: 'serializable' })],
  ['a request for the level that it has', new IsolationLevelRequired('repeatable read')],
])('D7: a handler that throws %s does not run again', async (_, error) => {
  const { handle } = setUp({ isolationLevel: 'repeatable read' });
  const handler = vi.fn().mockRejectedValueOnce(error);
  await expect(handle(handler)).rejects.toBe(error);
});

it('a raised isolation level lasts through later conflicts, but not into the next transaction', async () => {
  const { db, handle } = setUp({ maxAttempts: 3 });
  db.fail('COMMIT', sqlError('40001'));
  await handle(({ client }) => client.query('BEGIN ISOLATION LEVEL SERIALIZABLE; COMMIT'));
  await handle(() => {});
  const serializable = 'BEGIN ISOLATION LEVEL serializable';
  expect(db.requests.flatMap((each) => /^BEGIN[^,]*/.exec(each) ?? [])).toEqual([
    'BEGIN',
    serializable,
    serializable,
    'BEGIN',
  ]);
});

it('each retry waits about twice as long as the last, up to half a second, without a connection', async () => {
  const { db, handle } = setUp({ maxAttempts: 9 });
  const waits: unknown[] = [];
  vi.spyOn(Math, 'random').mockReturnValue(0);
  vi.spyOn(timers, 'setTimeout').mockImplementation(async (ms) => {
    await untilQuiet();
    waits.push(db.inUse === 0 && ms);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  expect(await codeOf(handle(() => Promise.reject(sqlError('40P01'))))).toBe('40P01');
  expect(waits).toEqual([5, 10, 20, 40, 80, 160, 250, 250]);
});

it('a requested rerun is rolled back, and uses up no attempt', async () => {
  const { db, handle } = setUp();
  const errors = [new RerunRequested(), sqlError('40001'), new RerunRequested()];
  expect([...errors, new IsolationLevelRequired('serializable'), new Error()].map(wantsRestart)).toEqual([
    true,
    true,
    true,
    true,
    false,
  ]);
  const attempts: number[] = [];
  await handle(async (handling) => {
    attempts.push(await write(handling));
    if (errors.length > 0) throw errors.shift();
  });
  expect([attempts, db.committed]).toEqual([
    [1, 1, 2, 2],
    ['key a', 'run2', 'offset2', 'events run2'],
  ]);
});

it.each([
  [false, ['key b', 'order', 'key a']],
  [true, ['order', 'key a', 'key b']],
])(
  'if runsHandlersSerially is %s, work that starts after a slow handler commits as %j',
  async (isSerial, committed) => {
    const { db, transactions, handle } = setUp();
    if (isSerial) transactions.runsHandlersSerially = true;
    const slow = Promise.withResolvers<void>();
    const running = Promise.all([
      handle(() => slow.promise),
      codeOf(handle(fails, opening('x'))),
      handle(() => 'b', opening('b')),
    ]);
    await untilQuiet();
    expect(await isPending(transactions.withClient((client) => client.query('INSERT order')))).toBe(false);
    slow.resolve();
    expect([await running, db.committed]).toEqual([[undefined, 'failed', 'b'], committed]);
  },
);

it('a handler that another has started does not wait for its caller’s pool slot', async () => {
  const { db, handle } = setUp();
  db.limiter.lowerTo(1);
  const inner = () => new Run().execute(() => handle(() => {}, opening('b')));
  expect(await handle(() => isPending(inner()))).toBe(false);
  expect(db.committed).toEqual(['key b', 'key a']);
});

it('a handler that was started by a handler of another database, or by one that has ended, waits for a slot', async () => {
  const { db, handle } = setUp();
  db.limiter.lowerTo(1);
  const two = () => Promise.all([handle(() => {}), handle(() => {})]);
  await setUp().handle(two);
  const { run } = await handle((handling) => handling);
  await Run.within({ attempt: run, side: 'inside' }, two);
  expect(db.mostInUse).toBe(1);
});

it('sendonce.transaction gets a longer idle timeout under sendonce dev, so that it survives a breakpoint', async () => {
  const leaseMs = async () => {
    const { db, transactions } = setUp();
    await transactions.withClient(() => {});
    return db.lastConnection.lease!.leaseMs;
  };
  expect(await leaseMs()).toBe(30_000);
  vi.stubEnv('SENDONCE_DEV', JSON.stringify({ brokers: '', clusterId: '', password: '' }));
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await leaseMs()).toBe(3_600_000);
});

it.each([null, 60_000])(
  'with maxTransactionMs %s, sendonce.transaction commits only after its function',
  async (maxTransactionMs) => {
    const { db, transactions } = setUp({ maxTransactionMs });
    const slow = (end: () => unknown) =>
      transactions.withClient(async (client) => {
        await untilQuiet();
        await client.query(`INSERT ${end.name}`);
        return end();
      });
    const succeeds = () => 'result';
    expect([await slow(succeeds), await codeOf(slow(fails)), db.committed]).toEqual(['result', 'failed', ['succeeds']]);
  },
);
