/** Which transaction and which claim code finds, wherever it runs. */
import { AsyncResource } from 'node:async_hooks';
import { leftoverError } from '@sendonce/foundation';
import { describe, expect, it, vi } from 'vitest';
import type { Claim } from '../model/claim.ts';
import { outside } from '../orm/joined.ts';
import type { Client } from '../testkit/fake-postgres.testkit.ts';
import { codeOf, fails, opening, setUp, untilQuiet } from '../testkit/handlers.testkit.ts';
import { nestedTransaction } from '../transaction/nested-transaction.ts';
import { Attempt } from './attempt.ts';

const claimOf = (eventKey: string) => ({ eventKey }) as Claim;
/** Service code, which is given no client. */
const insert = (row: string) => (Attempt.joinableClient() as Client).query(`INSERT ${row}`);
/** What the caller's statements are treated as. */
const view = () => ({
  joins: Attempt.joinableClient() !== null,
  isWatched: Attempt.observed() !== null,
  mustJoin: ['inside', 'listener'].includes(Attempt.scope().side),
});

describe('service code', () => {
  it('D3: writes in the transaction of the handler that has called it, while others run', async () => {
    const { db, handle } = setUp();
    const slow = (row: string) => untilQuiet().then(() => insert(row));
    await Promise.all([codeOf(handle(() => slow('x').then(fails))), handle(() => slow('y'), opening('b'))]);
    expect([db.committed, Attempt.current(), Attempt.joinableClient()]).toEqual([['key b', 'y'], null, null]);
  });

  it('D3: writes in the innermost transaction, and in the handler’s again after that', async () => {
    const { db, handle } = setUp();
    await handle(async ({ attempt }) => {
      await codeOf(nestedTransaction(attempt, () => Attempt.withCallbackMark(() => insert('undone')).then(fails)));
      await nestedTransaction(attempt, async (nested) => {
        expect(Attempt.withCallbackMark(Attempt.joinableClient)).toBe(nested.client);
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
    const leave = async () => AsyncResource.bind(() => Attempt.joinableClient());
    const left = await handle(async ({ attempt, client }) => {
      const committed = await nestedTransaction(attempt, () => nestedTransaction(attempt, leave));
      const failing = async () => Promise.reject(await nestedTransaction(attempt, leave));
      const undone = await nestedTransaction(attempt, failing).catch((it) => it);
      expect([committed() === client, undone() === client]).toEqual([true, false]);
      return [committed, undone];
    });
    expect(left.map((clientOf) => clientOf() === null)).toEqual([true, false]);
  });

  it('that outlives a nested transaction keeps its client if a setting was changed', async () => {
    await setUp().handle(async ({ attempt, session }) => {
      const later = await nestedTransaction(attempt, async ({ client }) =>
        AsyncResource.bind(() => Attempt.joinableClient() === client),
      );
      session.changesSettings = true;
      expect(later()).toBe(true);
    });
  });

  it('joins only inside the transaction, and is watched unless it is sendonce’s own', async () => {
    await setUp().handle(async ({ attempt }) => {
      const left = { joins: false, isWatched: true, mustJoin: false };
      expect(view()).toEqual({ joins: true, isWatched: true, mustJoin: true });
      expect([await outside(view), await attempt.runCall(view)]).toEqual([left, left]);
      expect(await outside(() => Attempt.withCallbackMark(view))).toEqual(left);
      expect(Attempt.within({ attempt, side: 'listener' }, view)).toEqual({ ...left, mustJoin: true });
      expect(Attempt.own(view)).toEqual({ ...left, isWatched: false });
      expect(Attempt.own(Attempt.current)).toBe(attempt);
    });
    expect([view(), Attempt.own(view)]).toEqual(Array(2).fill({ joins: false, isWatched: false, mustJoin: true }));
  });

  it('has its writes on other connections refused, unless it has left the transaction', async () => {
    await setUp().handle(async ({ attempt }) => {
      const left = [await outside(Attempt.guarded), await attempt.runCall(Attempt.guarded)];
      expect([Attempt.guarded(), ...left]).toEqual([attempt, null, null]);
    });
  });

  it('is not watched without a transaction, or without a client to warn', async () => {
    const withoutTransaction = new Attempt();
    withoutTransaction.setOwner({ report() {} });
    expect(await withoutTransaction.run(view)).toMatchObject({ joins: false, isWatched: false });
    await setUp().transactions.withClient(async (client) => {
      const attempt = new Attempt(client);
      expect(await attempt.run(view)).toMatchObject({ joins: true, isWatched: false });
      attempt.report({ kind: 'late', what: '', site: () => null });
    });
  });

  it('D3: is refused in the transaction of another version of sendonce, instead of committing by itself', () => {
    const attempt = { version: '0.0.1', session: {}, outer: null, isRunning: true, claim: claimOf('a') };
    Attempt.within({ attempt: attempt as unknown as Attempt, side: 'inside' }, () => {
      expect(Attempt.joinableClient).toThrow('version 0.0.1');
      expect([Attempt.current(), Attempt.currentClaim(), Attempt.withCallbackMark(Attempt.scope).mark]).toEqual([
        null,
        null,
        undefined,
      ]);
    });
  });

  it('has the marks of the transactions’ callbacks around it, each unused at first', async () => {
    await setUp().handle(() => {
      const mark = Attempt.withCallbackMark(() => Attempt.withCallbackMark(Attempt.scope)).mark!;
      expect(mark).toMatchObject({ isUsed: false, parent: { isUsed: false, parent: null } });
      expect(mark.id).not.toBe(mark.parent!.id);
    });
  });

  it('O1: stays in its ORM’s transaction only if its attempt just retains the claim of a running one', async () => {
    const orm = {};
    const ormIn = (attempt: () => Attempt) =>
      Attempt.within({ ...Attempt.scope(), orm }, () =>
        attempt().run(() => [Attempt.scope().orm, Attempt.currentClaim()]),
      );
    const claim = claimOf('a');
    const retaining = () => ormIn(() => new Attempt(null, claim));
    expect(await new Attempt().run(retaining)).toEqual([orm, claim]);
    expect(await retaining()).toEqual([undefined, claim]);
    const withTransaction = () => setUp().transactions.withClient((client) => ormIn(() => new Attempt(client)));
    expect(await new Attempt().run(withTransaction)).toEqual([undefined, null]);
  });
});

describe('the claim, from which the idempotency keys of events are derived,', () => {
  const keyNow = () => Attempt.currentClaim()?.eventKey;

  it('O4: is that of the innermost attempt that has one, also in `outside` and in a call', async () => {
    const attempt = new Attempt(null, claimOf('outer'));
    const keys = await attempt.run(() =>
      Promise.all([
        new Attempt(null, claimOf('inner')).run(keyNow),
        new Attempt().run(keyNow),
        outside(keyNow),
        attempt.runCall(keyNow),
      ]),
    );
    expect([keys, keyNow()]).toEqual([['inner', 'outer', 'outer', 'outer'], undefined]);
  });

  it.each([
    ['returned', () => {}, false],
    ['thrown', fails, true],
  ])('O4: lasts until the handler has %s, and is then gone for code that outlives it', async (_, end, hasFailed) => {
    const attempt = Object.assign(new Attempt(null, claimOf('a')), { onPoolUse: () => null });
    const state = () => [
      keyNow(),
      attempt.isRunning,
      attempt.hasFailed,
      attempt.onPoolUse !== null,
      new Attempt().outer,
    ];
    let later!: typeof state;
    let during: unknown;
    const running = attempt.run(async () => {
      later = AsyncResource.bind(state);
      await untilQuiet();
      during = state();
      end();
    });
    expect(await codeOf(running)).toBe(hasFailed ? 'failed' : 'ok');
    expect([during, later()]).toEqual([
      ['a', true, false, true, attempt],
      [undefined, false, hasFailed, false, null],
    ]);
  });

  it('O4: is found through the attempt’s client from anywhere, and through no other client', async () => {
    const ofOwnStore = {};
    await setUp().transactions.withClient(async (client) => {
      expect([Attempt.claimOf(client), Attempt.claimOf(ofOwnStore)]).toEqual([null, null]);
      for (const each of [client, ofOwnStore]) {
        const attempt = new Attempt(each, claimOf('a'));
        expect(Attempt.claimOf(each)).toEqual(claimOf('a'));
        await attempt.run(() => {});
        expect(Attempt.claimOf(each)).toBeNull();
      }
    });
    new Attempt(ofOwnStore, claimOf('b'));
    new Attempt(ofOwnStore);
    new Attempt('not an object', claimOf('c'));
    expect(Attempt.claimOf(ofOwnStore)).toEqual(claimOf('b'));
  });
});

it('an attempt still tells after its end whether it had a claim', async () => {
  const attempts = [new Attempt(null, claimOf('a')), new Attempt()];
  for (const attempt of attempts) await attempt.run(() => {});
  expect(attempts.map(({ hadClaim }) => hadClaim)).toEqual([true, false]);
});

it('a refusal of a failed run’s code counts once against that run, and only if it has failed another', async () => {
  const leftover = new Attempt();
  const [first, second, third] = ['a', 'b', 'c'].map((message) => leftoverError(message, leftover));
  const countAfter = async (attempt: Attempt, error: unknown) => {
    await codeOf(attempt.run(() => Promise.reject(error)));
    return leftover.otherFailures;
  };
  expect(await countAfter(leftover, first)).toBe(0);
  expect(await countAfter(new Attempt(), first)).toBe(1);
  expect(await countAfter(new Attempt(), first)).toBe(1);
  expect(await countAfter(new Attempt(), Object.assign(second!, { cause: third }))).toBe(2);
});

it('an attempt has an effect once it has written, and may have one if it has no transaction', async () => {
  await setUp().handle(async ({ attempt }) => {
    const before = await attempt.hasEffect();
    await insert('row');
    expect([before, await attempt.hasEffect(), await new Attempt().hasEffect()]).toEqual([false, true, true]);
  });
});

it('an attempt names the call that encloses the caller, if that call is its own and still runs', async () => {
  const [attempt, other] = [new Attempt(), new Attempt()];
  const names = () => [attempt.enclosingCall, other.enclosingCall];
  const later = await attempt.runCall(() => AsyncResource.bind(names), 'refund');
  expect(await attempt.runCall(names, 'charge')).toEqual(['charge', undefined]);
  expect([...later(), ...(await attempt.run(names))]).toEqual(Array(4).fill(undefined));
});

it('a handler cannot run twice in one attempt', () => {
  const [attempt, owner] = [new Attempt(), { report() {} }];
  attempt.setOwner(owner);
  expect(() => attempt.setOwner({ report() {} })).toThrow('twice');
  expect(attempt.owner).toBe(owner);
});

it('code is in a call only while that call of its own handler runs, as a lazy query is', async () => {
  const { handle } = setUp();
  const other = await handle(({ session }) => session);
  await handle(async ({ attempt, session }) => {
    const isInCall = () => [Attempt.isInCallOf(session), Attempt.isInCallOf(other)];
    // biome-ignore lint/suspicious/noThenProperty: An ORM's query starts when it is awaited.
    const lazy = { then: (resolve: (value: unknown) => void) => void untilQuiet().then(isInCall).then(resolve) };
    const later = await attempt.runCall(() => AsyncResource.bind(isInCall));
    expect([isInCall(), await attempt.runCall(() => lazy), later()]).toEqual([
      [false, false],
      [true, false],
      [false, false],
    ]);
  });
});

it('a library’s transaction method learns of each connection that it has got', async () => {
  const [client, onCheckout] = [{}, vi.fn()];
  const connecting = Promise.withResolvers<object>();
  await Attempt.noteCheckout(Promise.resolve());
  Attempt.within({ ...Attempt.noScope, onCheckout }, () => {
    for (const each of [connecting.promise, Promise.reject(new Error('full')), undefined])
      expect(Attempt.noteCheckout(each)).toBe(each);
  });
  connecting.resolve(client);
  await connecting.promise;
  expect(onCheckout.mock.calls.map(([each]) => each.connection() === client)).toEqual([true]);
});
