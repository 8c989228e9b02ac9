/** The statements of a handler's transaction, through the store's own interface. Several of their rules need two sessions. */
import { randomUUID } from 'node:crypto';
import { type PostgresService, startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator } from '../src/index.ts';
import type { ClaimRequest, CommittedKey, DedupTransaction, NextOffset } from '../src/model/store.ts';
import { type PostgresStoreOptions, postgresStore } from '../src/postgres/index.ts';
import { messageOf } from '../src/testing/messages.ts';

type Transaction = DedupTransaction<pg.PoolClient>;

const schema = `claims_${randomUUID().slice(0, 8)}`;
let service: PostgresService;
let pool: pg.Pool;
/** How many requests the pool's clients have sent. */
let requests = 0;

/** The tables of today, and those of a database that lacks the optional migrations. */

beforeAll(async () => {
  service = await startPostgres();
  class Client extends pg.Client {
    override query(...args: unknown[]): never {
      requests++;
      return Reflect.apply(super.query, this, args) as never;
    }
  }
  const options = '-c synchronous_commit=off -c lock_timeout=7s';
  pool = new pg.Pool({ connectionString: service.url, Client, options, application_name: schema });
  await postgresStore({ pool, table: `${schema}.claims` }).ensureSchema();
}, 120_000);
afterAll(async () => {
  await pool.query(`DROP SCHEMA ${schema} CASCADE`);
  await pool.end();
  await service.close();
});

const hourMs = 3_600_000;
const rollBack = new Error('roll back');
const source = { topic: 'payments', partition: 0, offset: 0n };
const requestOf = (key: string | Buffer): ClaimRequest => ({
  key: Buffer.from(key),
  fingerprint: null,
  source,
  note: null,
});

async function setUp(options: PostgresStoreOptions = {}) {
  const table = `${schema}.claims`;
  const store = postgresStore({ pool, table, ...options });
  const setEpoch = (epoch: number) => pool.query(`UPDATE ${table}_state SET epoch = $1`, [epoch]);
  await pool.query(`DELETE FROM ${table}_keys_0; DELETE FROM ${table}_keys_1; DELETE FROM ${table}_keys_2;
    DELETE FROM ${table}_offsets; UPDATE ${table}_state SET epoch = 0, spare_dirty = false, rotated_at = now()`);
  await store.open(hourMs);
  const defaults = { namespace: 'ledger', waitMs: 30_000, storeTimeoutMs: 30_000, leaseMs: 30_000, onRetry() {} };
  const run = <T>(work: (transaction: Transaction) => Promise<T>, settings: object = {}) =>
    store.transaction({ ...defaults, ...settings }, work);
  /** Runs `work` after the claim of a new key. */
  const claimed = <T>(work: (transaction: Transaction) => Promise<T>, settings?: object) =>
    run((transaction) => transaction.claim([requestOf(randomUUID())]).then(() => work(transaction)), settings);
  /** Claims a key for each letter, and resolves to the letters of those that were new. */
  const claimIn = async (transaction: Transaction, keys: string): Promise<string> => {
    const responses = await transaction.claim([...keys].map(requestOf));
    return [...keys].filter((_, index) => responses[index] === 'fresh').join('');
  };
  const claim = (keys: string, settings?: object) => run((transaction) => claimIn(transaction, keys), settings);
  /** Like `claim`, but rolls back. */
  async function probe(keys: string): Promise<string> {
    let fresh = '';
    const probing = run(async (transaction) => {
      fresh = await claimIn(transaction, keys);
      throw rollBack;
    });
    await expect(probing).rejects.toBe(rollBack);
    return fresh;
  }
  /** Claims keys in a transaction that stays open until the returned function ends it. */
  async function hold(keys: string): Promise<(commits: boolean) => Promise<unknown>> {
    const [held, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()];
    const holding = run(async (transaction) => {
      await claimIn(transaction, keys);
      held.resolve();
      if (!(await ended.promise)) throw rollBack;
    });
    await Promise.race([held.promise, holding]);
    const end = (commits: boolean) => {
      ended.resolve(commits);
      return holding.catch(() => {});
    };
    onTestFinished(async () => void (await end(false)));
    return end;
  }
  return { table, store, setEpoch, run, claimed, claimIn, claim, probe, hold };
}

const inProgress = { name: 'InProgressError' };

describe('D3: a claim', () => {
  it('finds an idempotency key new only once in its namespace, alone and in a batch', async () => {
    const { claim, probe } = await setUp();
    await claim('abcde', { namespace: 'other' });
    expect(await probe('ab')).toBe('ab');
    const fresh = [await claim('b'), await claim('b'), await claim('abc'), await claim('abc'), await claim('de')];
    expect(fresh).toEqual(['b', '', 'ac', '', 'de']);
  });

  it('tells apart keys that differ only in a byte that is not UTF-8', async () => {
    const { run } = await setUp();
    const claim = (...bytes: number[]) => run((each) => each.claim(bytes.map((byte) => requestOf(Buffer.of(0, byte)))));
    expect([await claim(0xfd), await claim(0xfe)]).toEqual([['fresh'], ['fresh']]);
    expect(await claim(0xfe, 0xff)).toEqual([expect.any(Object), 'fresh']);
  });

  it.each([1, 2])('of %i keys stores what a duplicate is compared with', async (count) => {
    const { run } = await setUp();
    const full = {
      key: Buffer.of(0xfe),
      fingerprint: Buffer.of(0, 0xff),
      source: { topic: 'payments', partition: 3, offset: 2n ** 53n + 1n },
      note: 'trace',
    };
    const bare = { ...requestOf('bare'), source: { topic: null, partition: null, offset: null } };
    const both = [bare, full];
    const records = [];
    for (const batch of count === 1 ? [[bare], [full]] : [both]) {
      const processedAtMs = await run((each) => each.claim(batch).then(() => each.startedAtMs));
      records.push(
        ...batch.map(({ key, ...rest }) => ({
          ...rest,
          result: null,
          processedAtMs: expect.closeTo(processedAtMs, 0),
        })),
      );
    }
    expect(await run((each) => each.claim(both.map(({ key }) => requestOf(key))))).toEqual(records);
  });

  it.each(['a', 'ab'])('of "%s" is refused after waitMs if another transaction holds the key', async (keys) => {
    const { claim, hold } = await setUp();
    await hold('a');
    await expect(claim(keys, { waitMs: 0, storeTimeoutMs: 5_000 })).rejects.toMatchObject(inProgress);
  });

  it.each([
    ['a', true, ''],
    ['a', false, 'a'],
    ['ab', true, 'b'],
    ['ab', false, 'ab'],
  ])('of "%s" waits for the holder of "a", and if its commit is %s, finds "%s" new', async (keys, commits, fresh) => {
    const { claim, hold } = await setUp();
    const end = await hold('a');
    const claiming = claim(keys);
    const waits = "SELECT FROM pg_stat_activity WHERE application_name = $1 AND wait_event_type = 'Lock'";
    await vi.waitUntil(async () => (await pool.query(waits, [schema])).rowCount, { timeout: 30_000, interval: 2 });
    await end(commits);
    expect(await claiming).toBe(fresh);
  });

  it('makes the commit durable, and leaves the handler its other settings', async () => {
    const { run, claimIn } = await setUp();
    const names = ['synchronous_commit', 'lock_timeout', 'enable_seqscan'];
    const sql = `SELECT ARRAY[${names.map((name) => `current_setting('${name}')`)}] AS settings`;
    for (const keys of ['a', 'a', 'bc']) {
      const { rows } = await run((each) => claimIn(each, keys).then(() => each.client.query(sql)));
      expect(rows).toEqual([{ settings: ['on', '7s', 'on'] }]);
    }
  });
});

it('D5: a claim inserts its keys in the order of their bytes, so that two claims cannot deadlock', async () => {
  const { table, claim } = await setUp();
  await claim('cab');
  const { rows } = await pool.query(`SELECT key FROM ${table}_keys_0 ORDER BY ctid`);
  expect(rows.map(({ key }) => key).join('')).toBe('abc');
});

it('D3: an event does not count as new if something else has kept its key from being inserted', async () => {
  const { table, claim } = await setUp();
  await pool.query(`CREATE UNIQUE INDEX intruder ON ${table}_keys_0 (partition)`);
  onTestFinished(async () => void (await pool.query(`DROP INDEX ${schema}.intruder`)));
  await claim('a');
  for (const keys of ['b', 'ab']) await expect(claim(keys)).rejects.toMatchObject({ code: 'STORE_CHANGED' });
});

describe('D8: while the key tables rotate', () => {
  it('each key is kept for a whole generation after its own, and no longer', async () => {
    const { table, store, claim, probe } = await setUp();
    const [singles, batches] = ['abcdefghij', 'ABCDEFGHIJ'];
    for (let epoch = 0; epoch < singles.length; epoch++) {
      await claim(singles + batches, { namespace: `other ${epoch}` });
      const isNew = (_: string, own: number) => own === epoch || epoch > own + 3 + (own % 2);
      for (const letters of [singles, batches]) {
        const keys = [...letters.slice(0, epoch + 1)];
        const fresh = keys.filter(isNew).join('');
        expect(await probe(keys.join('')), `a batch in epoch ${epoch}`).toBe(fresh);
        let alone = '';
        for (const key of letters === singles ? keys : []) alone += await probe(key);
        if (letters === singles) expect(alone, `alone in epoch ${epoch}`).toBe(fresh);
      }
      await claim(singles[epoch]!);
      await claim(`${batches[epoch]}${epoch}`);
      if (epoch % 2 === 1) expect([await store.maintain(), await store.maintain()]).toEqual(['advanced', 'cleared']);
      else {
        expect(await store.maintain(), 'the generation is younger than the retention').toBe('none');
        await pool.query(`UPDATE ${table}_state SET rotated_at = rotated_at - interval '61 minutes'`);
        expect(await store.maintain()).toBe('overlap-begun');
      }
    }
  });

  it.each([0, 1, 2, 3, 4, 5])(
    'a transaction of epoch %i holds its key against those of the next epoch',
    async (epoch) => {
      const { setEpoch, claim, hold } = await setUp();
      await setEpoch(epoch);
      await hold('a');
      await setEpoch(epoch + 1);
      for (const keys of ['a', 'ab']) await expect(claim(keys, { waitMs: 1 })).rejects.toMatchObject(inProgress);
    },
  );

  it.each([0, 1])('no step ends or clears the next epoch while a transaction of epoch %i runs', async (epoch) => {
    const { table, store, setEpoch, hold } = await setUp();
    await setEpoch(epoch);
    const end = await hold('a');
    await pool.query(`UPDATE ${table}_state SET epoch = epoch + 1, spare_dirty = true`);
    expect(await store.maintain()).toBe('busy');
    await end(true);
    expect(await store.maintain()).toBe(epoch === 0 ? 'advanced' : 'cleared');
  });

  it.each([1, 2])('a running transaction of epoch %i does not hold up that epoch’s step', async (epoch) => {
    const { table, store, hold } = await setUp();
    await pool.query(`UPDATE ${table}_state SET epoch = $1, spare_dirty = true`, [epoch]);
    await hold('a');
    expect(await store.maintain()).toBe(epoch === 1 ? 'advanced' : 'cleared');
  });

  it.each(['a', 'ab'])('a process that has missed a step claims "%s" in the current tables', async (keys) => {
    const { setEpoch, claim } = await setUp();
    await setEpoch(1);
    await claim(keys);
    await setEpoch(5);
    expect(await claim(keys)).toBe('');
  });

  it.each([1, 3, 5])('a claim of epoch %i respects a key that only one of its two tables has', async (epoch) => {
    const { table, setEpoch, claim } = await setUp();
    for (const [keys, own] of [
      ['a', epoch - 1],
      ['c', epoch + 1],
    ] as const) {
      await setEpoch(own);
      await claim(keys);
    }
    await setEpoch(epoch - 1);
    await claim('abc', { namespace: 'other' });
    await setEpoch(epoch);
    expect([await claim('abc'), await claim('a'), await claim('c')]).toEqual(['b', '', '']);
    const { rows } = await pool.query(`SELECT key FROM ${table}_keys ORDER BY namespace, key`);
    expect(rows.map(({ key }) => key).join('')).toBe('abbc' + 'abc');
  });

  it.each([0, 1])('in epoch %i, a transaction changes or removes only its own keys, in every table', async (epoch) => {
    const { setEpoch, run, claimIn, claim } = await setUp();
    await setEpoch(epoch);
    await claim('abc', { namespace: 'other' });
    await run(async (transaction) => {
      await claimIn(transaction, 'abcd');
      await transaction.forget([Buffer.from('a'), Buffer.from('d')]);
      await transaction.keepResults([{ key: Buffer.from('b'), result: '"é"' }]);
      await transaction.keepNotes!([{ key: Buffer.from('c'), note: 'trace' }]);
    });
    const bare = { result: null, note: null };
    // Two epochs after an overlap, only its second table is left.
    for (const later of [epoch + 3, 0]) {
      await setEpoch(later);
      const read = (namespace: string) =>
        run((each) => each.claim([...'abcd'].map(requestOf)).then((found) => Promise.reject(found)), { namespace });
      await expect(read('ledger')).rejects.toMatchObject([
        'fresh',
        { ...bare, result: '"é"' },
        { ...bare, note: 'trace' },
        'fresh',
      ]);
      await expect(read('other')).rejects.toMatchObject([bare, bare, bare, 'fresh']);
    }
  });
});

const offsetOf = (nextOffset: bigint, more: Partial<NextOffset> = {}): NextOffset => ({
  topic: 'payments',
  partition: 0,
  topicId: 'one',
  nextOffset,
  reader: 'second',
  processedFrom: null,
  ...more,
});

describe.each([
  ['with the COMMIT', true],
  ['at once', undefined],
])('D6: an offset that is stored %s', (_, mayDefer) => {
  /** The stored offset of `payments`, partition 0, is 5. Its neighbours have 50. */
  async function withOffsets() {
    const parts = await setUp();
    const write = (offsets: NextOffset[], settings?: object) =>
      parts.claimed((each) => each.storeOffsets(offsets, mayDefer), settings);
    await write([offsetOf(50n)], { namespace: 'other' });
    await write([
      offsetOf(50n, { topic: 'orders' }),
      offsetOf(50n, { partition: 1 }),
      offsetOf(5n, { reader: 'first' }),
    ]);
    return { ...parts, write, row: async () => (await parts.store.offsets('ledger', ['payments']))[0] };
  }

  it.each<[string, NextOffset, object]>([
    ['moves on', offsetOf(2n ** 53n + 1n, { expectedOffset: 5n }), { nextOffset: 2n ** 53n + 1n, reader: 'second' }],
    ['keeps a topic ID that it does not know', offsetOf(6n, { topicId: null }), { nextOffset: 6n, topicId: 'one' }],
    ['does not move back for duplicates', offsetOf(4n), { nextOffset: 5n, reader: 'first' }],
    ['does not change the reader for duplicates', offsetOf(5n), { nextOffset: 5n, reader: 'first' }],
    ['moves back for a new event', offsetOf(3n, { processedFrom: 2n, expectedOffset: 2n }), { nextOffset: 3n }],
    ['names the reader that has replaced its last event', offsetOf(5n, { processedFrom: 4n }), { reader: 'second' }],
    ['moves back for a recreated topic', offsetOf(3n, { topicId: 'two' }), { nextOffset: 3n, topicId: 'two' }],
  ])('%s', async (_, offset, expected) => {
    const { write, row } = await withOffsets();
    await write([offset]);
    expect(await row()).toMatchObject(expected);
  });

  it.each<[string, Partial<NextOffset>, bigint | null]>([
    ['is lower', { expectedOffset: 6n }, 5n],
    ['is missing', { expectedOffset: 1n, partition: 2 }, null],
    ['is of another topic ID', { expectedOffset: 1n, topicId: 'two' }, null],
    ['is lower, in the second partition', { expectedOffset: 51n, partition: 1, nextOffset: 60n }, 50n],
  ])('rolls its transaction back if the stored one %s', async (_, more, stored) => {
    const { run, claimIn, probe, row } = await withOffsets();
    const writing = run(async (transaction) => {
      await claimIn(transaction, 'a');
      await transaction.storeOffsets([offsetOf(60n, { topic: 'orders' }), offsetOf(9n, more)], mayDefer);
    });
    await expect(writing).rejects.toMatchObject({ code: 'STORE_BEHIND', expected: more.expectedOffset, stored });
    expect([await probe('a'), (await row())?.nextOffset]).toEqual(['a', 5n]);
  });

  it('is compared only with what is expected of its own partition', async () => {
    const { write, row } = await withOffsets();
    await write([offsetOf(6n), offsetOf(51n, { partition: 1, expectedOffset: 50n })]);
    await write([offsetOf(7n, { expectedOffset: 6n }), offsetOf(51n, { topic: 'orders', expectedOffset: 50n })]);
    expect(await row()).toMatchObject({ nextOffset: 7n });
  });

  it('can be read by a later transaction', async () => {
    const { write, claimed } = await withOffsets();
    await write([offsetOf(50n, { partition: 3 })]);
    const read = (partition: number) => claimed((each) => each.readOffset!('payments', partition));
    expect([await read(0), await read(2)]).toEqual([5n, 0n]);
  });

  it('fails its transaction as a fault of the set-up if the table is missing', async () => {
    const { table, claimed } = await setUp();
    const writing = claimed(async (transaction) => {
      await transaction.client.query(`ALTER TABLE ${table}_offsets RENAME TO gone`);
      await transaction.storeOffsets([offsetOf(1n)], mayDefer);
    });
    await expect(writing).rejects.toMatchObject({ code: 'STORE_SETUP' });
  });
});

it('D6: without mayDefer, storeOffsets itself rejects, and with it, the offset costs no request', async () => {
  const { claimed } = await setUp();
  const behind = [offsetOf(2n, { expectedOffset: 1n })];
  const refused = claimed((each) => each.storeOffsets(behind).catch(() => Promise.reject(rollBack)));
  await expect(refused).rejects.toBe(rollBack);
  await claimed(async (transaction) => {
    const before = requests;
    await transaction.storeOffsets([offsetOf(1n)], true);
    expect(requests).toBe(before);
  });
});

describe('D6: a claim that looks for an earlier transaction’s key', () => {
  it.each([0, 1, 2, 3, 4, 5])('of epoch %i finds only that very claim, until the key expires', async (epoch) => {
    const { setEpoch, run, claimIn } = await setUp();
    await setEpoch(epoch);
    const key = Buffer.of(0xfe);
    const processedAtMs = await run((each) => each.claim([requestOf(key)]).then(() => each.startedAtMs));
    const finds = (expected: CommittedKey | null, keys = 'a', namespace = 'ledger') =>
      run(
        async (transaction) => {
          expect(transaction.hasExpectedKey).toBe(false);
          if (expected !== null) transaction.expectKey!(expected);
          await claimIn(transaction, keys);
          return transaction.hasExpectedKey;
        },
        { namespace },
      );
    const own = { key, processedAtMs };
    const others = [
      null,
      { ...own, key: Buffer.of(0xff) },
      ...[-2, 2].map((ms) => ({ key, processedAtMs: processedAtMs + ms })),
    ];
    for (const other of others) expect(await finds(other)).toBe(false);
    expect([await finds(own), await finds(own, 'bc'), await finds(own, 'a', 'other')]).toEqual([true, true, false]);
    await setEpoch(epoch + 3);
    expect(await finds(own)).toBe(true);
  });

  it('is offered only where it is possible, and causes no serialization failures', async () => {
    const offers = async (...given: Parameters<typeof setUp>) =>
      (await setUp(...given)).claimed(async (each) => each.findsKeys);
    expect([await offers(), await offers({ isolationLevel: 'serializable' })]).toEqual([true, false]);
    const offered: unknown[] = [];
    await (await setUp()).claimed(async ({ attempt, findsKeys, client }) => {
      offered.push([attempt, findsKeys]);
      await client.query('BEGIN ISOLATION LEVEL SERIALIZABLE').then(() => client.query('COMMIT'));
    });
    expect(offered).toEqual([
      [1, true],
      [2, false],
    ]);
  });

  it('under serializable finds it without a predicate lock, which would conflict with other claims', async () => {
    const { run } = await setUp({ isolationLevel: 'serializable' });
    const key = Buffer.from('earlier');
    const processedAtMs = await run((each) => each.claim([requestOf(key)]).then(() => each.startedAtMs));
    const search = (expected: CommittedKey | null) =>
      run(async (transaction) => {
        if (expected !== null) transaction.expectKey!(expected);
        await transaction.claim([requestOf(randomUUID())]);
        const { rows } = await transaction.client.query(`SELECT relation::regclass::text FROM pg_locks
          WHERE mode = 'SIReadLock' AND virtualtransaction =
            (SELECT virtualxid FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'virtualxid') ORDER BY 1`);
        return { isFound: transaction.hasExpectedKey, locks: rows };
      });
    const { locks } = await search(null);
    expect(await search({ key, processedAtMs })).toEqual({ isFound: true, locks });
    expect(await search({ key: Buffer.from('lost'), processedAtMs })).toEqual({ isFound: false, locks });
  });
});

describe('D3: a claim that is sent in advance, with the previous COMMIT,', () => {
  interface Next {
    readonly request: ClaimRequest;
    readonly previous: CommittedKey | undefined;
    readonly namespace: string;
  }

  /** Commits the key `a` and announces `b`. The next transaction then claims what `change` makes of that announcement. */
  async function claimAfter(change: (next: Next) => Partial<Next>) {
    // How long a connection has been held must not depend on this machine's speed.
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    const parts = await setUp();
    const announced = await parts.run(async (transaction): Promise<Next> => {
      await parts.claimIn(transaction, 'a');
      const previous = { key: Buffer.from('a'), processedAtMs: transaction.startedAtMs };
      transaction.expectNext!(requestOf('b'), previous);
      return { request: requestOf('b'), previous, namespace: 'ledger' };
    });
    const { request, previous, namespace } = { ...announced, ...change(announced) };
    const before = requests;
    const result = await parts.run(
      async (transaction) => {
        if (previous !== undefined) transaction.expectKey!(previous);
        const [response] = await transaction.claim([request]);
        return { response, hasKey: transaction.hasExpectedKey, isAdopted: requests === before };
      },
      { namespace },
    );
    return { ...parts, result };
  }

  it('serves the next transaction without a request', async () => {
    const { result, probe } = await claimAfter(() => ({}));
    expect([result, await probe('abc')]).toEqual([{ response: 'fresh', hasKey: true, isAdopted: true }, 'c']);
  });

  it.each<[string, (next: Next) => Partial<Next>, boolean, string]>([
    ['key', () => ({ request: requestOf('c') }), true, 'b'],
    ['fingerprint', ({ request }) => ({ request: { ...request, fingerprint: Buffer.of(1) } }), true, 'c'],
    ['offset', ({ request }) => ({ request: { ...request, source: { ...source, offset: 1n } } }), true, 'c'],
    ['namespace', () => ({ namespace: 'other' }), false, 'bc'],
    ['earlier key', ({ previous }) => ({ previous: { ...previous!, key: Buffer.from('z') } }), false, 'c'],
    ['time of the earlier key', ({ previous }) => ({ previous: { ...previous!, processedAtMs: 1 } }), false, 'c'],
  ])('does not serve a claim with another %s', async (_, change, hasKey, fresh) => {
    const { result, probe } = await claimAfter(change);
    expect([result, await probe('abc')]).toEqual([{ response: 'fresh', hasKey, isAdopted: false }, fresh]);
  });

  it('does not hold up that COMMIT’s outcome while another transaction holds its key', async () => {
    const { run, claimIn, probe, hold } = await setUp();
    await hold('b');
    await run((each) => claimIn(each, 'a').then(() => each.expectNext!(requestOf('b'))), { waitMs: hourMs });
    expect(await probe('a')).toBe('');
  });
});

describe('D7: a handler’s', () => {
  it('failure in a savepoint undoes its writes, but not the claim', async () => {
    const { run, claimIn, probe } = await setUp();
    await run(async (transaction) => {
      await claimIn(transaction, 'ab');
      const failing = transaction.savepoint(async () => {
        await transaction.forget([Buffer.from('a')]);
        await transaction.client.query('SELECT 1 / 0');
      });
      await expect(failing).rejects.toMatchObject({ code: '22012' });
    });
    expect(await probe('ab')).toBe('');
  });

  it.each([
    ['40P01', { status: 'processed', attempt: 2 }],
    ['23505', { status: 'failed', reason: 'handler' }],
    ['53100', { status: 'failed', reason: 'store' }],
  ])('SQL error %s in its first attempt gives the outcome %j', async (state, expected) => {
    await using dedup = createDeduplicator({ store: (await setUp()).store, namespace: 'ledger' });
    const raise = `DO $$ BEGIN RAISE EXCEPTION 'No space left on device' USING ERRCODE = '${state}'; END $$`;
    const outcome = await dedup.process(messageOf('a'), (_, { client, attempt }) =>
      client.query(attempt === 1 ? raise : 'SELECT 1'),
    );
    expect(outcome).toMatchObject(expected);
  });

  it('client is closed when that handler has ended', async () => {
    const { claimed } = await setUp();
    await claimed(async (transaction) => {
      const { client } = transaction;
      await transaction.endHandler!();
      await expect(client.query('SELECT 1')).rejects.toMatchObject({ code: 'TRANSACTION_CLOSED' });
    });
  });

  it.each<[string, string | null, (client: pg.PoolClient) => Promise<unknown>]>([
    ['query', null, (client) => client.query('SELECT 1')],
    ['use of the pool', 'pool', () => pool.query('SELECT 1')],
    ['change of a setting', 'settings', (client) => client.query('SET LOCAL work_mem = 1024')],
  ])('%s gives its shared transaction the hazard %s', async (_, hazard, work) => {
    await using dedup = createDeduplicator({ store: (await setUp()).store, namespace: 'ledger' });
    let shared!: { readonly hazard?: string | null };
    await dedup.shareTransaction!([messageOf('a'), messageOf('b')], source, async (transaction) => {
      shared = transaction;
      await transaction.run((_, { client }) => work(client));
    });
    expect(shared.hazard).toBe(hazard);
  });

  it('transaction expires after maxTransactionMs', async () => {
    const { run, claimIn } = await setUp({ maxTransactionMs: 20 });
    const expiring = run((each) => claimIn(each, 'a').then(() => each.maxTransactionMs === 20 && each.expiry));
    await expect(expiring).rejects.toMatchObject({ code: 'TRANSACTION_TIMEOUT' });
  });
});
