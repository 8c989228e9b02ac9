/** What commits, and what the caller is told, for each way in which a transaction can end. */
import { describe, expect, it, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import { type CallView, StaleRun } from '../model/calls.ts';
import { DedupError, LeaseLostError, StoreSetupError, StoreUnavailableError } from '../model/errors.ts';
import type { Isolation } from '../model/handler.ts';
import type { Outcome } from '../model/outcome.ts';
import { clientSettings } from '../options.ts';
import { deadlock, type ModelClient, ModelStore, nextTurn } from '../testkit/model-store.testkit.ts';

const at = { topic: 'payments', partition: 0 };
const declined = new Error('declined');
const messageOf = (id: string, offset = 0) => ({ id, offset, key: 'account', headers: { 'idempotency-key': id } });
/** Events with a record key each, so that none waits for another with `isolate: 'message'`. */
const batchOf = (ids: string) => [...ids].map((id, offset) => ({ ...messageOf(id, offset), key: id }));
const summaryOf = (outcome: Outcome): string => (outcome.status === 'failed' ? outcome.reason : outcome.status);

/** An event's effect is its idempotency key. The handler fails for the keys in `failing`, after it has written. */
function setUp(options: object = {}) {
  const store = new ModelStore();
  const dedup = createDeduplicator({ store, namespace: 'ledger', commitOffsets: true, ...options });
  const failing = new Set<string>();
  const calls: string[] = [];
  const handle = async (batch: readonly { id: string }[], { client }: { client: ModelClient }): Promise<void> => {
    calls.push(batch.map(({ id }) => id).join(''));
    for (const { id } of batch) {
      await nextTurn();
      client.write(id);
      if (failing.has(id)) throw declined;
    }
  };
  const batch = async (ids: string, isolate: Isolation = 'batch') =>
    (await dedup.processBatch(batchOf(ids), handle, { at, isolate })).map(summaryOf);
  const one = (id: string, offset = 0, position: object = {}) =>
    dedup.process(messageOf(id, offset), (message, context) => handle([message], context), { ...at, ...position });
  return { store, dedup, failing, calls, batch, one };
}

// The batches' keys are in descending order, because claims are sorted by key and handlers must not see that order.
describe('D7: when a handler fails', () => {
  it('its writes, its idempotency key and its offset are rolled back, and the retry takes effect once', async () => {
    const { store, failing, calls, one } = setUp();
    failing.add('a');
    expect(await one('a')).toMatchObject({ status: 'failed', reason: 'handler', error: declined });
    expect(store.commits).toEqual([]);
    failing.clear();
    expect([summaryOf(await one('a')), summaryOf(await one('a', 1))]).toEqual(['processed', 'duplicate']);
    expect([calls, store.effects, store.storedOffset()]).toEqual([['a', 'a'], 'a', 2n]);
  });

  it('every new event of its batch fails, while a duplicate stays a duplicate', async () => {
    const { store, failing, calls, batch } = setUp();
    await batch('d');
    failing.add('b');
    expect(await batch('dcba')).toEqual(['duplicate', 'handler', 'handler', 'handler']);
    expect([store.effects, store.storedOffset()]).toEqual(['d', 1n]);
    failing.clear();
    expect(await batch('dcba')).toEqual(['duplicate', 'processed', 'processed', 'processed']);
    expect([calls, store.effects, store.storedOffset()]).toEqual([['d', 'cba', 'cba'], 'd c b a', 4n]);
  });

  it.each([
    ['c', ['handler', 'processed', 'processed'], 'b a', undefined],
    ['b', ['processed', 'handler', 'processed'], 'c a', 1n],
    ['ca', ['handler', 'processed', 'handler'], 'b', undefined],
  ])('for %s with isolate: message, the others commit in order, and its retry is new', async (...row) => {
    const [bad, outcomes, effects, offset] = row;
    const { store, failing, calls, batch } = setUp();
    for (const id of bad) failing.add(id);
    expect(await batch('cba', 'message')).toEqual(outcomes);
    expect([calls, store.effects, store.storedOffset()]).toEqual([['cba', 'c', 'b', 'a'], effects, offset]);
    failing.clear();
    await batch('cba', 'message');
    expect([store.effects, store.storedOffset()]).toEqual([[effects, ...bad].join(' '), 3n]);
  });

  it('with isolate: message, each event gets the error of its own run', async () => {
    const handle = (batch: readonly { id: string }[]) => Promise.reject(batch.map(({ id }) => id).join(''));
    const outcomes = await setUp().dedup.processBatch(batchOf('ba'), handle, { at, isolate: 'message' });
    expect(outcomes).toMatchObject([{ error: 'b' }, { error: 'a' }]);
  });

  it('with isolate: message, a batch’s only new event does not run a second time', async () => {
    const { store, failing, calls, batch } = setUp();
    await batch('b');
    failing.add('a');
    expect(await batch('ba', 'message')).toEqual(['duplicate', 'handler']);
    expect([calls, store.effects]).toEqual([['b', 'a'], 'b']);
  });

  it('with isolate: message, nothing commits if the failed event’s key cannot be removed', async () => {
    const { store, failing, batch } = setUp();
    store.overrides = { forget: () => nextTurn().then(() => Promise.reject(new Error('connection lost'))) };
    failing.add('a');
    expect([await batch('ba', 'message'), store.commits]).toEqual([['store', 'store'], []]);
  });

  it('by throwing `undefined`, that is a failure too', async () => {
    const { store, dedup } = setUp();
    expect(summaryOf(await dedup.process(messageOf('a'), () => Promise.reject(), at))).toBe('handler');
    expect(store.commits).toEqual([]);
  });
});

describe('D2: when the commit fails', () => {
  const coded = (code: 'TRANSACTION_ENDED' | 'TRANSACTION_MISUSED' | 'TRANSACTION_TIMEOUT') =>
    new DedupError('refused', { code });

  it.each([
    [new Error('connection lost'), 'store'],
    [new StoreUnavailableError('no response'), 'store'],
    [Object.assign(new Error('of another library'), { code: 'TRANSACTION_ENDED' }), 'store'],
    [new LeaseLostError('no keep-alive'), 'lease-lost'],
    [coded('TRANSACTION_ENDED'), 'handler'],
    [coded('TRANSACTION_MISUSED'), 'handler'],
    [coded('TRANSACTION_TIMEOUT'), 'handler'],
  ])('with %s, every event fails with the reason %s, and none runs again', async (error, reason) => {
    const onLeaseLost = vi.fn();
    const { store, calls, batch, one } = setUp({ hooks: { onLeaseLost } });
    await batch('b');
    store.beforeCommit = () => Promise.reject(error);
    expect(await batch('ba')).toEqual([reason, reason]);
    expect(await one('c')).toMatchObject({ reason, error });
    expect(await batch('d', 'message')).toEqual([reason]);
    expect([calls, store.effects]).toEqual([['b', 'a', 'c', 'd'], 'b']);
    const lost = { namespace: 'ledger', keys: [Buffer.from('a'), Buffer.from('b')] };
    expect(onLeaseLost.mock.calls[0]).toEqual(reason === 'lease-lost' ? [lost] : undefined);
  });

  it('because of an outage, the handler is not blamed, so that its event is not dead-lettered', async () => {
    const { store, one } = setUp();
    const error = new StoreUnavailableError('the disk is full');
    store.overrides = { outageBehind: () => error };
    store.beforeCommit = () => Promise.reject(coded('TRANSACTION_ENDED'));
    expect(await one('a')).toMatchObject({ reason: 'store', error });
    store.beforeCommit = () => Promise.reject(new LeaseLostError('no keep-alive'));
    expect(await one('a')).toMatchObject({ reason: 'lease-lost' });
  });

  it('because of one event’s writes, the others commit alone with isolate: message, and the offset stops at it', async () => {
    const { store, batch } = setUp();
    store.beforeCommit = (effects) => effects.includes('b') && Promise.reject(coded('TRANSACTION_ENDED'));
    expect(await batch('dcba', 'message')).toEqual(['processed', 'processed', 'handler', 'processed']);
    expect([store.effects, store.storedOffset()]).toEqual(['d c a', 2n]);
  });

  it('for an unknown reason, no event runs alone, even with isolate: message', async () => {
    const { store, calls, batch } = setUp();
    store.beforeCommit = () => Promise.reject(new Error('connection lost'));
    expect([await batch('ba', 'message'), calls]).toEqual([['store', 'store'], ['ba']]);
  });

  it('with a deadlock, the outcomes are those of the next attempt alone, and the hook hears of the retry', async () => {
    const onTransactionRetry = vi.fn();
    const { store, failing, batch } = setUp({ hooks: { onTransactionRetry } });
    store.beforeCommit = () => {
      store.beforeCommit = () => {};
      failing.add('a');
      throw deadlock;
    };
    expect(await batch('ba', 'message')).toEqual(['processed', 'handler']);
    expect([store.effects, store.storedOffset(), store.settings.isShared]).toEqual(['b', 1n, false]);
    expect(onTransactionRetry.mock.calls).toEqual([[{ namespace: 'ledger', attempt: 1, error: deadlock }]]);
  });

  it('with a deadlock, a shared transaction is not run again, and its events fail', async () => {
    const onTransactionRetry = vi.fn();
    const { store, dedup } = setUp({ hooks: { onTransactionRetry } });
    store.beforeCommit = vi.fn().mockRejectedValueOnce(deadlock);
    const outcomes = await dedup.shareTransaction!([messageOf('a')], at, async ({ run }) => void (await run(() => {})));
    expect([outcomes.map(summaryOf), store.commits, store.settings.isShared]).toEqual([['store'], [], true]);
    expect(onTransactionRetry).not.toHaveBeenCalled();
  });
});

describe('D2: when another consumer holds an idempotency key', () => {
  it('no event of its batch counts as processed', async () => {
    const { store, calls, batch } = setUp();
    store.held = 'b';
    expect([await batch('cba'), await batch('b', 'message')]).toEqual([Array(3).fill('in-progress'), ['in-progress']]);
    expect([calls, store.commits]).toEqual([[], []]);
  });

  it('the other events commit in order with isolate: message, and the offset stops at the held one', async () => {
    const { store, batch } = setUp();
    store.held = 'b';
    expect(await batch('dcba', 'message')).toEqual(['processed', 'processed', 'in-progress', 'processed']);
    expect([store.effects, store.storedOffset()]).toEqual(['d c a', 2n]);
  });

  it('no offset passes an event that has yet to run alone', async () => {
    const { store, batch } = setUp();
    store.held = 'a';
    const offsets: unknown[] = [];
    store.beforeCommit = () => offsets.push(store.storedOffset());
    await batch('dcba', 'message');
    expect([...offsets, store.storedOffset()]).toEqual([undefined, 1n, 2n, 3n]);
  });
});

it('the client’s consumer runs one of two copies that arrive together, since a call would free their key', async () => {
  const { store, calls, one } = setUp();
  const outcomes = await Promise.all([0, 1].map((partition) => one('a', 0, { partition, assignment: {} })));
  expect([outcomes.map(summaryOf), calls, store.effects]).toEqual([['processed', 'duplicate'], ['a'], 'a']);
});

it('while the client refuses its store, events wait, and no handler runs', async () => {
  let refusal: Error | null = new Error('the database is another cluster’s');
  const { calls, one } = setUp({
    [clientSettings]: { topics: [], admitTransaction: () => refusal && Promise.reject(refusal) },
  });
  expect([await one('a'), calls]).toMatchObject([{ reason: 'store', error: refusal }, []]);
  refusal = null;
  expect(summaryOf(await one('a'))).toBe('processed');
  expect(summaryOf(await setUp({ [clientSettings]: { topics: [] } }).one('a'))).toBe('processed');
});

it('the store gets the deduplicator’s time limits, and its reports of a late lock cause one warning', async () => {
  const logger = vi.fn();
  const limits = { waitMs: 1_001, storeTimeoutMs: 1_002, leaseMs: 10_003 };
  const { store, one } = setUp({ ...limits, logger });
  for (const id of 'ab') await one(id).then(() => store.settings.onLateLock!());
  expect(store.settings).toMatchObject({ namespace: 'ledger', topic: 'payments', isShared: false, ...limits });
  expect(logger.mock.calls).toMatchObject([[{ code: 'SENDONCE_LATE_LOCK' }]]);
});

describe('D6: with a checkpoint', () => {
  function withCheckpoint() {
    const parts = setUp();
    const checkpoint = parts.dedup.createCheckpoint!(() => false);
    const next = (id: string, offset: number, position: object = {}) =>
      parts.one(id, offset, { checkpoint, reader: 'first', expectedOffset: BigInt(offset), ...position });
    return { ...parts, checkpoint, next };
  }

  it.each(['its handler', 'its commit'])(
    'an event is not part of the next checkpoint if %s has failed',
    async (what) => {
      const { store, failing, checkpoint, next } = withCheckpoint();
      await next('a', 0);
      await next('b', 1);
      if (what === 'its handler') failing.add('c');
      else store.beforeCommit = (effects) => effects.includes('c') && Promise.reject(new Error('connection lost'));
      await next('c', 2);
      expect(store.storedOffset()).toBe(1n);
      await checkpoint.store();
      expect(store.storedOffset()).toBe(2n);
    },
  );

  it('the offset from before a seek is stored before the next handler runs', async () => {
    const { store, calls, next } = withCheckpoint();
    await next('a', 0);
    await next('b', 1);
    store.beforeCommit = () => Promise.reject(new Error('connection lost'));
    expect([summaryOf(await next('c', 2, { reader: 'second' })), calls]).toEqual(['store', ['a', 'b']]);
  });

  it('the next event’s claim may count on the running event’s key only if that transaction stores the key', async () => {
    const { store, one, next } = withCheckpoint();
    const announced: string[] = [];
    const expectNext = ({ key }: { key: Buffer }, previous?: { key: Buffer }) =>
      announced.push(`${key} after ${previous?.key}`.replaceAll('payments//', ''));
    store.overrides = { expectNext };
    await next('a', 0, { next: messageOf('b') });
    await next('a', 1, { next: messageOf('c') });
    await one('d', 2, { next: messageOf('e') });
    // Earlier releases overlooked this header, so a claim must also look for the key that they stored.
    const lenient = createDeduplicator({ store, namespace: 'ledger', onMissingKey: 'use-position' });
    await lenient.process(messageOf('x'), () => {}, {
      ...at,
      next: { offset: 1, headers: { 'Idempotency-Key': 'y' } },
    });
    store.overrides = { expectNext, findsKeys: false };
    await next('f', 3, { next: messageOf('g') });
    expect(summaryOf(await next('g', 4))).toBe('processed');
    expect(announced).toEqual(['b after a', 'c after undefined', 'e after undefined', 'g after undefined']);
  });
});

describe('D6: with concurrency', () => {
  function withConcurrency() {
    const parts = setUp();
    const concurrent = parts.dedup.createConcurrentCheckpoint!();
    const storeUpTo = (nextOffset: bigint) =>
      concurrent.store({ ...at, topicId: null, reader: null, nextOffset, processedFrom: null }, () => true);
    return { ...parts, storeUpTo, next: (id: string, offset: number) => parts.one(id, offset, { concurrent }) };
  }

  it('an event does not overtake one of its record key that a failover has lost, and the checkpoint finds the loss', async () => {
    const { store, calls, storeUpTo, next } = withConcurrency();
    await next('a', 0);
    await next('b', 1);
    store.failOver();
    expect(await next('c', 2)).toMatchObject({ reason: 'store', error: { code: 'STORE_BEHIND' } });
    expect([calls, await storeUpTo(2n)]).toEqual([['a', 'b'], { isStored: false, lostFrom: 1n }]);
    expect(summaryOf(await next('a', 3)), 'a duplicate overtakes nothing').toBe('duplicate');
  });

  it('an event whose commit has failed is not taken for lost', async () => {
    const { store, storeUpTo, next } = withConcurrency();
    await next('a', 0);
    store.beforeCommit = vi.fn().mockRejectedValueOnce(new Error('connection lost'));
    await next('b', 1);
    expect([await storeUpTo(1n), store.storedOffset()]).toEqual([{ isStored: true, lostFrom: null }, 1n]);
  });

  it('there is no checkpoint without commitOffsets, or if the store has none', () => {
    const store = Object.assign(new ModelStore(), { checkpointKeys: undefined });
    for (const options of [{ commitOffsets: false }, { store }])
      expect(setUp(options).dedup.createConcurrentCheckpoint).toBeUndefined();
  });
});

describe('no event overtakes one of its record key that cannot be committed', () => {
  const sameKey = (ids: string) => [...ids].map((id, offset) => messageOf(id, offset));

  it.each(['its handler', 'its commit', 'its payload'])('if %s is the cause', async (cause) => {
    const { store, dedup, one } = setUp();
    const handle = async (batch: readonly { id: string }[], { client }: { client: ModelClient }) => {
      for (const { id } of batch) client.write(id);
      if (cause === 'its handler' && batch.some(({ id }) => id === 'b')) throw declined;
    };
    const refused = new DedupError('refused', { code: 'TRANSACTION_ENDED' });
    if (cause === 'its commit') store.beforeCommit = (effects) => effects.includes('b') && Promise.reject(refused);
    if (cause === 'its payload') await dedup.process({ ...messageOf('b'), value: 'other' }, () => {}, at);
    const outcomes = await dedup.processBatch(sameKey('cba'), handle, { at, isolate: 'message' });
    expect(outcomes.map(summaryOf)).toEqual([
      'processed',
      cause === 'its payload' ? 'conflict' : 'handler',
      'in-progress',
    ]);
    expect([store.effects, summaryOf(await one('a', 2))]).toEqual(['c', 'processed']);
  });
});

describe('D3: the requests for the call records of a client’s handler', () => {
  function withCalls(guardsGiveUps?: boolean) {
    const { store, dedup } = setUp(
      guardsGiveUps === undefined ? {} : { [clientSettings]: { topics: [], guardsGiveUps } },
    );
    const table = { hasAny: false, isReadable: true, isSetUp: true, isProcessed: false, isFoundByClaim: false };
    const steps: string[] = [];
    const views: CallView[] = [];
    const assignment = {};
    const calls = () => ({
      isReadable: table.isReadable,
      hasRecords: async () => steps.push('check') > 0 && table.hasAny,
      async lookUp(view: CallView) {
        steps.push('look-up');
        views.push(view);
        if (!table.isSetUp) throw new StoreSetupError('the table is missing');
        return { isProcessed: table.isProcessed, rows: [] };
      },
      removeWithCommit: () => steps.push('compare'),
    });
    /** Returns the event's requests, and then its outcome. `next` is the claim in advance. */
    const run = async (id: string, position: object = {}, handle: () => unknown = () => steps.push('handler')) => {
      const expectNext = () => steps.push('next');
      store.overrides = {
        calls: calls(),
        hasCallRecords: table.isFoundByClaim,
        allowCalls: () => ({}),
        expectNext,
      } as never;
      const outcome = await dedup.process(messageOf(id, 5), handle, {
        ...at,
        assignment,
        next: messageOf('z'),
        ...position,
      });
      const isStale = outcome.status === 'failed' && outcome.error instanceof StaleRun;
      return [...steps.splice(0), isStale ? 'restart' : summaryOf(outcome)].join(' ');
    };
    return { table, views, run };
  }

  it.each([undefined, false])('without any, the namespace is checked once (guardsGiveUps: %s)', async (guards) => {
    const { run } = withCalls(guards);
    expect([await run('a'), await run('b')]).toEqual(['check handler next processed', 'handler next processed']);
  });

  it('with some, each event is looked up, and none is claimed in advance', async () => {
    const { table, run } = withCalls();
    table.hasAny = true;
    expect([await run('a'), await run('b')]).toEqual(['check look-up handler processed', 'look-up handler processed']);
    table.isProcessed = table.isFoundByClaim = true;
    expect([await run('c'), await run('c')]).toEqual(['look-up handler processed', 'look-up duplicate']);
  });

  it('a look-up names the offset that the database must have', async () => {
    const { table, views, run } = withCalls();
    table.hasAny = true;
    await run('a');
    await run('b', { expectedOffset: 3n });
    expect(views.map(({ predecessor }) => predecessor)).toEqual([null, { ...at, key: null, expectedOffset: 3n }]);
  });

  it('a claim that finds some restarts a new event with a look-up, but not a duplicate or another caller’s event', async () => {
    const { table, run } = withCalls();
    await run('a');
    table.isFoundByClaim = true;
    expect([await run('a'), await run('x', { assignment: undefined })]).toEqual([
      'next duplicate',
      'handler next processed',
    ]);
    expect([await run('b'), await run('b')]).toEqual(['restart', 'look-up handler processed']);
  });

  it('with onGiveUp, each commit compares them, and only the first event and a give-up need a look-up', async () => {
    const { run } = withCalls(true);
    expect([await run('a'), await run('b'), await run('b'), await run('c', { isGiveUp: true })]).toEqual([
      'look-up handler compare processed',
      'check handler next compare processed',
      'next duplicate',
      'look-up handler compare processed',
    ]);
    expect(await run('x', { assignment: undefined })).toBe('handler next processed');
  });

  it.each([
    ['isSetUp', 'look-up handler processed'],
    ['isReadable', 'look-up handler compare processed'],
  ] as const)('with onGiveUp, a claim is not trusted unless the table %s', async (fact, expected) => {
    const { table, run } = withCalls(true);
    table[fact] = false;
    expect([await run('a'), await run('b')]).toEqual([expected, expected]);
  });

  it.each([
    [{}, 1],
    [{ assignment: undefined }, 2],
  ])('with the position %o, %i copies of an event run at once', async (position, expected) => {
    const { run } = withCalls();
    let [running, most] = [0, 0];
    const handle = async () => {
      most = Math.max(most, ++running);
      await nextTurn();
      running--;
    };
    await Promise.all([run('a', position, handle), run('a', position, handle)]);
    expect(most).toBe(expected);
  });
});

it('an event needs no position', async () => {
  const { dedup } = setUp({ commitOffsets: false });
  expect(summaryOf(await dedup.process({ ...messageOf('a'), topic: 'payments' }, () => {}))).toBe('processed');
});
