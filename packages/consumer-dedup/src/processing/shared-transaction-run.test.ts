import type { Transaction } from '@electric-sql/pglite';
import { beforeAll, expect, it, vi } from 'vitest';
import { createDeduplicator } from '../deduplicator.ts';
import type { SharedCall } from '../model/handler.ts';
import type { DeduplicatorOptions } from '../options.ts';
import { type PostgresStore, pgliteStore } from '../postgres/index.ts';
import { usePGlite } from '../testkit/pglite.testkit.ts';

const db = usePGlite();
beforeAll(async () => {
  await db().exec('CREATE TABLE effects (namespace text, key text, xid text DEFAULT pg_current_xact_id()::text)');
});

const at = { topic: 'payments', partition: 0 };
let namespaces = 0;

/** `a=1` is the key `a` with the value `1`. */
function messagesOf(keys: string) {
  return keys.split(' ').map((text, offset) => {
    const [key, value = '{ "amount": 1 }'] = text.split('=');
    return { offset, value, headers: { 'idempotency-key': key } };
  });
}

function setUp(options: Partial<DeduplicatorOptions<PostgresStore<Transaction>>> = {}) {
  const namespace = `shared-${namespaces++}`;
  const dedup = createDeduplicator({ store: pgliteStore({ db: db() }), namespace, commitOffsets: true, ...options });
  const calls: string[] = [];
  const share = async (keys: string, after?: (key: string, client: Transaction) => unknown, most = 100) => {
    const ran: SharedCall[] = [];
    const together = await dedup.shareTransaction!(messagesOf(keys), at, async ({ count, run }) => {
      while (ran.length < Math.min(count, most) && !ran.at(-1)?.hasFailed) {
        const call = await run(async ({ headers: { 'idempotency-key': key = '' } }, { client }) => {
          calls.push(key);
          await client.query('INSERT INTO effects VALUES ($1, $2)', [namespace, key]);
          await after?.(key, client);
          return key;
        });
        ran.push(call);
      }
    });
    const outcomes = [];
    for (const call of ran) outcomes.push(await call.finish(at));
    return { together: together.map(({ status }) => status), statuses: outcomes.map(({ status }) => status), outcomes };
  };
  const stored = async () => {
    const sql = `SELECT string_agg(key, '' ORDER BY key) AS keys FROM effects WHERE namespace = $1 GROUP BY xid ORDER BY 1`;
    const { rows } = await db().query<{ keys: string }>(sql, [namespace]);
    return { transactions: rows.map(({ keys }) => keys), offset: (await dedup.offsets(['payments']))[0]?.nextOffset };
  };
  return { dedup, calls, share, stored };
}

it.each([false, true])(
  'D3: several events commit in one shared transaction, and duplicates skip the handler (legacyKeys: %s)',
  async (legacyKeys) => {
    const { share, stored, calls } = setUp({ legacyKeys, keepResult: true });
    await share('b');
    const { together, statuses, outcomes } = await share('c b a c');
    expect(statuses).toEqual(['processed', 'duplicate', 'processed', 'duplicate']);
    expect(together).toEqual(statuses);
    expect(outcomes[3]).toMatchObject({ first: { result: 'c', source: { offset: 0n } } });
    expect(calls).toEqual(['b', 'c', 'a']);
    expect(await stored()).toEqual({ transactions: ['ac', 'b'], offset: 4n });
  },
);

it.each([
  ['conflicts with an already stored event', 'a old=2 b'],
  ['conflicts with an earlier event of that transaction', 'a a=2 b'],
  ['has no idempotency key', 'a =1 b'],
])(
  'D2: when an event in a shared transaction %s, the deduplicator commits only the preceding events',
  async (_, keys) => {
    const { share, stored } = setUp({ legacyKeys: true });
    await share('old');
    expect((await share(keys)).statuses).toEqual(['processed']);
    expect((await stored()).offset).toBe(1n);
    expect((await share('b')).statuses).toEqual(['processed']);
  },
);

it('D7: when the caller of shareTransaction() runs the handlers of only some events, the other events stay unprocessed', async () => {
  const { share, stored } = setUp();
  expect((await share('a b c', undefined, 0)).together).toEqual([]);
  await share('a b c', undefined, 2);
  expect(await stored()).toEqual({ transactions: ['ab'], offset: 2n });
  expect((await share('a b c')).statuses).toEqual(['duplicate', 'duplicate', 'processed']);
});

const deadlock = "DO $$ BEGIN RAISE EXCEPTION USING ERRCODE = '40P01'; END $$";

it.each([
  ['throws', () => Promise.reject(new Error('poison'))],
  ['swallows an SQL error', (client: Transaction) => client.query('SELECT 1 / 0').catch(() => {})],
  ['rolls back', (client: Transaction) => client.query('ROLLBACK')],
])(
  'D7: when two events share a transaction and the second one’s handler %s, both are rolled back, and the first then succeeds in its own transaction',
  async (_, fail) => {
    const { share, stored } = setUp();
    const { together, statuses } = await share('a b', (key, client) => key === 'b' && fail(client));
    expect(together).toEqual(['failed', 'failed']);
    expect(statuses).toEqual(['processed', 'failed']);
    expect(await stored()).toEqual({ transactions: ['a'], offset: 1n });
  },
);

it.each([
  ['a deadlock', deadlock],
  ['a request for a stricter isolation level', 'BEGIN ISOLATION LEVEL SERIALIZABLE'],
  ['a statement that fails only in a shared transaction', 'SELECT 1 / 0'],
])(
  'D3: when a transaction that several events share is interrupted by %s, the deduplicator rolls it back and retries each event in its own transaction',
  async (_, sql) => {
    const { share, stored, calls } = setUp();
    const { statuses } = await share('a b c', (_key, client) => calls.length === 2 && client.query(sql));
    expect(statuses).toEqual(['processed', 'processed']);
    expect(calls).toEqual(['a', 'b', 'a', 'b']);
    expect(await stored()).toEqual({ transactions: ['a', 'b'], offset: 2n });
  },
);

it.each([false, true])(
  'in a shared transaction, the deduplicator calls the onMessage hook once per event and stores the `note` that the hook returns (first attempt fails: %s)',
  async (fails) => {
    const events: string[] = [];
    const { share, calls } = setUp({
      hooks: {
        onMessage: (_, { offset }) => {
          events.push(`start ${offset}`);
          return { note: `note ${offset}`, onOutcome: ({ status }) => events.push(`${status} ${offset}`) };
        },
      },
    });
    await share('a b', () => fails && calls.length === 2 && Promise.reject(new Error('once')));
    expect(events).toEqual(['start 0', 'start 1', 'processed 0', 'processed 1']);
    const { outcomes } = await share('b={"amount":\t1} a');
    expect(outcomes.map((each) => each.status === 'duplicate' && each.first.note)).toEqual(['note 1', 'note 0']);
  },
);

it('D6: when the store has lost offsets that it had committed, shareTransaction() fails with STORE_BEHIND and commits nothing', async () => {
  const { dedup, stored } = setUp();
  const messages = messagesOf('a b c').slice(2);
  let call!: SharedCall;
  const outcomes = await dedup.shareTransaction!(messages, { ...at, expectedOffset: 2n }, async ({ run }) => {
    call = await run(() => {});
  });
  expect(outcomes).toMatchObject([{ status: 'failed', reason: 'store', error: { code: 'STORE_BEHIND' } }]);
  expect(await call.finish(null)).toMatchObject({ status: 'failed', reason: 'store' });
  expect(await stored()).toEqual({ transactions: [], offset: undefined });
});

it.each([
  ['swallows an SQL error', ['SAVEPOINT audit', 'SELECT 1 / 0'], 'failed'],
  [
    'leaves a savepoint open',
    ['SAVEPOINT audit', "UPDATE effects SET key = 'A' WHERE key = 'a' AND xid = pg_current_xact_id()::text"],
    'processed',
  ],
])(
  'D7: when several events share a transaction and one handler %s, the next handler cannot roll back to the first one’s savepoint',
  async (_, first, status) => {
    const { share, stored } = setUp();
    const { statuses } = await share('a b', async (key, client) => {
      if (key === 'b') await client.query('ROLLBACK TO SAVEPOINT audit');
      else for (const sql of first) await client.query(sql).catch(() => {});
    });
    expect(statuses).toEqual(status === 'failed' ? ['failed'] : ['processed', 'failed']);
    expect((await stored()).transactions).toEqual(status === 'failed' ? [] : ['A']);
  },
);

it('events commit together in their shared transaction even if their handlers roll back a failed inner transaction', async () => {
  const { share, stored } = setUp();
  await share('a b', (_, client) => client.exec('BEGIN; SELECT 1 / 0').catch(() => client.exec('ROLLBACK')));
  expect((await stored()).transactions).toEqual(['ab']);
});

it('D1: when a handler in shareTransaction() overwrites its event’s idempotency key and then throws, the retry still stores the original idempotency key', async () => {
  const { dedup } = setUp({ key: ({ decodedValue }) => (decodedValue as { id: string }).id });
  const messageOf = () => ({ offset: 0, value: 'avro', decodedValue: { id: 'a' } });
  let call!: SharedCall;
  await dedup.shareTransaction!([messageOf()], at, async ({ run }) => {
    call = await run(({ decodedValue }) => {
      if (decodedValue.id === 'A') return;
      decodedValue.id = 'A';
      throw new Error('once');
    });
  });
  expect((await call.finish(at)).status).toBe('processed');
  expect((await dedup.process(messageOf(), () => {}, at)).status).toBe('duplicate');
});

it('when a handler runs SET LOCAL in a shared transaction, each event is processed in its own transaction instead', async () => {
  const { share, stored, calls } = setUp();
  const { together, statuses } = await share('a b', (_, client) => client.query("SET LOCAL app.tenant = 'a'"));
  expect([together, statuses]).toEqual([
    ['failed', 'failed'],
    ['processed', 'processed'],
  ]);
  expect(calls).toEqual(['a', 'a', 'b']);
  expect((await stored()).transactions).toEqual(['a', 'b']);
});

it('a shared transaction whose first event conflicts offers no event to its caller', async () => {
  const { dedup, share } = setUp();
  await share('a');
  const work = vi.fn(async () => {});
  expect(await dedup.shareTransaction!(messagesOf('a=2 b'), at, work)).toEqual([]);
  expect(work).not.toHaveBeenCalled();
});

it.each([
  ['a deadlock', 'deadlock', deadlock],
  ['a setting', 'settings', "SET LOCAL app.tenant = 'a'"],
  ['another error', null, 'SELECT 1 / 0'],
])('after %s in its second handler, a shared transaction rolls back with the hazard %s', async (_, hazard, sql) => {
  const { dedup, stored } = setUp();
  let transaction!: { hazard?: unknown };
  const outcomes = await dedup.shareTransaction!(messagesOf('a b'), at, async (shared) => {
    transaction = shared;
    await shared.run(() => {});
    await shared.run((_message, { client }) => client.query(sql));
  });
  expect(outcomes.map(({ status }) => status)).toEqual(['failed', 'failed']);
  expect(transaction.hazard).toBe(hazard);
  expect((await stored()).offset).toBeUndefined();
});

it('an event that a hazard keeps out of a shared transaction fails with SHARING_INTERRUPTED', async () => {
  const { dedup } = setUp();
  const outcomes = await dedup.shareTransaction!(messagesOf('a b'), at, async ({ run }) => {
    await run((_, { client }) => client.query("SET LOCAL app.tenant = 'a'"));
    await run(() => {});
  });
  expect(outcomes[1]).toMatchObject({ status: 'failed', reason: 'handler', error: { code: 'SHARING_INTERRUPTED' } });
});

it('an event that the caller has copied is processed again after a rollback', async () => {
  const { dedup } = setUp();
  const handler = vi.fn().mockRejectedValueOnce(new Error('once'));
  let call!: SharedCall;
  await dedup.shareTransaction!(messagesOf('a'), { ...at, isCopied: true }, async ({ run }) => {
    call = await run(handler);
  });
  expect((await call.finish(at)).status).toBe('processed');
});
