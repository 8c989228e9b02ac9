/** Which transaction and which claim code finds, wherever it runs. */
import { AsyncResource } from 'node:async_hooks';
import { leftoverError } from '@sendonce/foundation';
import { describe, expect, it, vi } from 'vitest';
import type { Claim } from '../model/claim.ts';
import { outside } from '../orm/joined.ts';
import type { Client } from '../testkit/fake-postgres.testkit.ts';
import { codeOf, fails, opening, setUp, untilQuiet } from '../testkit/handlers.testkit.ts';
import { nestedTransaction } from '../transaction/nested-transaction.ts';
import { Run } from './run.ts';

const claimOf = (eventKey: string) => ({ eventKey }) as Claim;
/** Service code, which is given no client. */
const insert = (row: string) => (Run.joinableClient() as Client).query(`INSERT ${row}`);
/** What the caller's statements are treated as. */
const view = () => ({
  joins: Run.joinableClient() !== null,
  isWatched: Run.observed() !== null,
  mustJoin: ['inside', 'listener'].includes(Run.scope().side),
});

describe('service code', () => {
  it('D3: writes in the transaction of the handler that has called it, while others run', async () => {
    const { db, handle } = setUp();
    const slow = (row: string) => untilQuiet().then(() => insert(row));
    await Promise.all([codeOf(handle(() => slow('x').then(fails))), handle(() => slow('y'), opening('b'))]);
    expect([db.committed, Run.current(), Run.joinableClient()]).toEqual([['key b', 'y'], null, null]);
  });

  it('D3: writes in the innermost transaction, and in the handler’s again after that', async () => {
    const { db, handle } = setUp();
    await handle(async ({ run }) => {
      await codeOf(nestedTransaction(run, () => Run.withCallbackMark(() => insert('undone')).then(fails)));
      await nestedTransaction(run, async (nested) => {
        expect(Run.withCallbackMark(Run.joinableClient)).toBe(nested.client);
        await codeOf(handle(() => insert('other').then(fails), opening('b')));
      });
      await insert('kept');
    });
    expect(db.committed).toEqual(['key a', 'kept']);
  });

  it('D3: that outlives its handler joins nothing, unless that has failed', async () => {
    const { handle } = setUp();
    const later = await handle(() => AsyncResource.bind(view));
    const afterFailure = await handle(() => Promise.reject(AsyncResource.bind(view)), opening('b')).catch((it) => it);
    expect([later(), afterFailure()]).toEqual([
      { joins: false, isWatched: false, mustJoin: true },
      { joins: true, isWatched: false, mustJoin: true },
    ]);
  });

  it('D3: that outlives nested transactions is in the innermost one that has not committed', async () => {
    const { handle } = setUp();
    const leave = async () => AsyncResource.bind(() => Run.joinableClient());
    const left = await handle(async ({ run, client }) => {
      const committed = await nestedTransaction(run, () => nestedTransaction(run, leave));
      const failing = async () => Promise.reject(await nestedTransaction(run, leave));
      const undone = await nestedTransaction(run, failing).catch((it) => it);
      expect([committed() === client, undone() === client]).toEqual([true, false]);
      return [committed, undone];
    });
    expect(left.map((clientOf) => clientOf() === null)).toEqual([true, false]);
  });

  it('that outlives a nested transaction keeps its client if a setting was changed', async () => {
    await setUp().handle(async ({ run, session }) => {
      const later = await nestedTransaction(run, async ({ client }) =>
        AsyncResource.bind(() => Run.joinableClient() === client),
      );
      session.changesSettings = true;
      expect(later()).toBe(true);
    });
  });

  it('joins only inside the transaction, and is watched unless it is sendonce’s own', async () => {
    await setUp().handle(async ({ run }) => {
      const left = { joins: false, isWatched: true, mustJoin: false };
      expect(view()).toEqual({ joins: true, isWatched: true, mustJoin: true });
      expect([await outside(view), await run.runCall(view)]).toEqual([left, left]);
      expect(await outside(() => Run.withCallbackMark(view))).toEqual(left);
      expect(Run.within({ attempt: run, side: 'listener' }, view)).toEqual({ ...left, mustJoin: true });
      expect(Run.own(view)).toEqual({ ...left, isWatched: false });
      expect(Run.own(Run.current)).toBe(run);
    });
    expect([view(), Run.own(view)]).toEqual(Array(2).fill({ joins: false, isWatched: false, mustJoin: true }));
  });

  it('has its writes on other connections refused, unless it has left the transaction', async () => {
    await setUp().handle(async ({ run }) => {
      const left = [await outside(Run.guarded), await run.runCall(Run.guarded)];
      expect([Run.guarded(), ...left]).toEqual([run, null, null]);
    });
  });

  it('is not watched without a transaction, or without a client to warn', async () => {
    const withoutTransaction = new Run();
    withoutTransaction.setOwner({ report() {} });
    expect(await withoutTransaction.execute(view)).toMatchObject({ joins: false, isWatched: false });
    await setUp().transactions.withClient(async (client) => {
      const run = new Run(client);
      expect(await run.execute(view)).toMatchObject({ joins: true, isWatched: false });
      run.report({ kind: 'late', what: '', site: () => null });
    });
  });

  it('D3: is refused in the transaction of another version of sendonce, instead of committing by itself', () => {
    const run = { version: '0.0.1', session: {}, outer: null, isRunning: true, claim: claimOf('a') };
    Run.within({ attempt: run as unknown as Run, side: 'inside' }, () => {
      expect(Run.joinableClient).toThrow('version 0.0.1');
      expect([Run.current(), Run.currentClaim(), Run.withCallbackMark(Run.scope).mark]).toEqual([
        null,
        null,
        undefined,
      ]);
    });
  });

  it('has the marks of the transactions’ callbacks around it, each unused at first', async () => {
    await setUp().handle(() => {
      const mark = Run.withCallbackMark(() => Run.withCallbackMark(Run.scope)).mark!;
      expect(mark).toMatchObject({ isUsed: false, parent: { isUsed: false, parent: null } });
      expect(mark.id).not.toBe(mark.parent!.id);
    });
  });

  it('O1: stays in its ORM’s transaction only if its run just retains the claim of a running one', async () => {
    const orm = {};
    const ormIn = (run: () => Run) =>
      Run.within({ ...Run.scope(), orm }, () => run().execute(() => [Run.scope().orm, Run.currentClaim()]));
    const claim = claimOf('a');
    const retaining = () => ormIn(() => new Run(null, claim));
    expect(await new Run().execute(retaining)).toEqual([orm, claim]);
    expect(await retaining()).toEqual([undefined, claim]);
    const withTransaction = () => setUp().transactions.withClient((client) => ormIn(() => new Run(client)));
    expect(await new Run().execute(withTransaction)).toEqual([undefined, null]);
  });
});

describe('the claim, from which the idempotency keys of events are derived,', () => {
  const keyNow = () => Run.currentClaim()?.eventKey;

  it('O4: is that of the innermost run that has one, also in `outside` and in a call', async () => {
    const run = new Run(null, claimOf('outer'));
    const keys = await run.execute(() =>
      Promise.all([
        new Run(null, claimOf('inner')).execute(keyNow),
        new Run().execute(keyNow),
        outside(keyNow),
        run.runCall(keyNow),
      ]),
    );
    expect([keys, keyNow()]).toEqual([['inner', 'outer', 'outer', 'outer'], undefined]);
  });

  it.each([
    ['returned', () => {}, false],
    ['thrown', fails, true],
  ])('O4: lasts until the handler has %s, and is then gone for code that outlives it', async (_, end, hasFailed) => {
    const run = Object.assign(new Run(null, claimOf('a')), { onPoolUse: () => null });
    const state = () => [keyNow(), run.isRunning, run.hasFailed, run.onPoolUse !== null, new Run().outer];
    let later!: typeof state;
    let during: unknown;
    const running = run.execute(async () => {
      later = AsyncResource.bind(state);
      await untilQuiet();
      during = state();
      end();
    });
    expect(await codeOf(running)).toBe(hasFailed ? 'failed' : 'ok');
    expect([during, later()]).toEqual([
      ['a', true, false, true, run],
      [undefined, false, hasFailed, false, null],
    ]);
  });

  it('O4: is found through the run’s client from anywhere, and through no other client', async () => {
    const ofOwnStore = {};
    await setUp().transactions.withClient(async (client) => {
      expect([Run.claimOf(client), Run.claimOf(ofOwnStore)]).toEqual([null, null]);
      for (const each of [client, ofOwnStore]) {
        const run = new Run(each, claimOf('a'));
        expect(Run.claimOf(each)).toEqual(claimOf('a'));
        await run.execute(() => {});
        expect(Run.claimOf(each)).toBeNull();
      }
    });
    new Run(ofOwnStore, claimOf('b'));
    new Run(ofOwnStore);
    new Run('not an object', claimOf('c'));
    expect(Run.claimOf(ofOwnStore)).toEqual(claimOf('b'));
  });
});

it('a run still tells after its end whether it had a claim', async () => {
  const attempts = [new Run(null, claimOf('a')), new Run()];
  for (const run of attempts) await run.execute(() => {});
  expect(attempts.map(({ hadClaim }) => hadClaim)).toEqual([true, false]);
});

it('a refusal of a failed run’s code counts once against that run, and only if it has failed another', async () => {
  const leftover = new Run();
  const [first, second, third] = ['a', 'b', 'c'].map((message) => leftoverError(message, leftover));
  const countAfter = async (run: Run, error: unknown) => {
    await codeOf(run.execute(() => Promise.reject(error)));
    return leftover.otherFailures;
  };
  expect(await countAfter(leftover, first)).toBe(0);
  expect(await countAfter(new Run(), first)).toBe(1);
  expect(await countAfter(new Run(), first)).toBe(1);
  expect(await countAfter(new Run(), Object.assign(second!, { cause: third }))).toBe(2);
});

it('a run has an effect once it has written, and may have one if it has no transaction', async () => {
  await setUp().handle(async ({ run }) => {
    const before = await run.hasEffect();
    await insert('row');
    expect([before, await run.hasEffect(), await new Run().hasEffect()]).toEqual([false, true, true]);
  });
});

it('a run names the call that encloses the caller, if that call is its own and still runs', async () => {
  const [run, other] = [new Run(), new Run()];
  const names = () => [run.enclosingCall, other.enclosingCall];
  const later = await run.runCall(() => AsyncResource.bind(names), 'refund');
  expect(await run.runCall(names, 'charge')).toEqual(['charge', undefined]);
  expect([...later(), ...(await run.execute(names))]).toEqual(Array(4).fill(undefined));
});

it('a handler cannot run twice in one attempt', () => {
  const [run, owner] = [new Run(), { report() {} }];
  run.setOwner(owner);
  expect(() => run.setOwner({ report() {} })).toThrow('twice');
  expect(run.owner).toBe(owner);
});

it('code is in a call only while that call of its own handler runs, as a lazy query is', async () => {
  const { handle } = setUp();
  const other = await handle(({ session }) => session);
  await handle(async ({ run, session }) => {
    const isInCall = () => [Run.isInCallOf(session), Run.isInCallOf(other)];
    // biome-ignore lint/suspicious/noThenProperty: An ORM's query starts when it is awaited.
    const lazy = { then: (resolve: (value: unknown) => void) => void untilQuiet().then(isInCall).then(resolve) };
    const later = await run.runCall(() => AsyncResource.bind(isInCall));
    expect([isInCall(), await run.runCall(() => lazy), later()]).toEqual([
      [false, false],
      [true, false],
      [false, false],
    ]);
  });
});

it('a library’s transaction method learns of each connection that it has got', async () => {
  const [client, onCheckout] = [{}, vi.fn()];
  const connecting = Promise.withResolvers<object>();
  await Run.noteCheckout(Promise.resolve());
  Run.within({ ...Run.noScope, onCheckout }, () => {
    for (const each of [connecting.promise, Promise.reject(new Error('full')), undefined])
      expect(Run.noteCheckout(each)).toBe(each);
  });
  connecting.resolve(client);
  await connecting.promise;
  expect(onCheckout.mock.calls.map(([each]) => each.connection() === client)).toEqual([true]);
});
