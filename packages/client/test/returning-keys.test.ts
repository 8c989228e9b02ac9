/** A sender uses an idempotency key again after the first service has forgotten it. The event that follows must not be skipped. */
import { memoryStore } from '@sendonce/consumer-dedup';
import type { Pool } from 'pg';
import { describe, expect, it } from 'vitest';
import { useStores } from './stores.testkit.ts';

const startWith = useStores();

async function keyTables(pool: Pool): Promise<string[]> {
  const { rows } = await pool.query(`SELECT tablename FROM pg_tables WHERE tablename ~ '_keys_\\d+$'`);
  return rows.map(({ tablename }) => tablename);
}

describe.each(['Postgres', 'Redis'] as const)('on %s', (store) => {
  /** Has billing handle both bills under one key, and forget that key in between. Returns the mailer's effects and failures. */
  async function mailsFor(bills: readonly object[], options: object = {}) {
    const { sendonce, pool, redis, idle } = await startWith(store);
    const results: string[] = [];
    await sendonce.consume({
      groupId: 'billing',
      topics: ['orders'],
      handle: ({ headers }, { publish }) =>
        publish({ topic: 'invoices', value: 'a new bill', headers: headers.filter(([name]) => name !== 'ce_type') }),
    });
    await sendonce.consume({
      groupId: 'mailer',
      topics: ['invoices'],
      dedup: { store: memoryStore(), ...options },
      handle: () => void results.push('mail'),
      onFailure({ error }) {
        results.push(String(error));
        return { outcome: 'skipped' };
      },
    });
    for (const bill of bills) {
      await sendonce.publish({ topic: 'orders', value: 'January', idempotencyKey: 'customer-7', ...bill });
      await idle();
      if (store === 'Redis') await redis.flushdb();
      else for (const table of await keyTables(pool)) await pool.query(`DELETE FROM sendonce.${table}`);
    }
    return results;
  }

  const conflict = expect.stringMatching(/a different cause.*use each idempotency key once/);
  const typed = (ce_type: string) => ({ headers: { ce_type } });
  const caused = (digest: string) => ({ headers: { 'sw8-sendonce-cause': `customer${digest}` } });

  it.each([
    ['another value', [{}, { value: 'February' }]],
    ['another type', [typed('billed'), typed('corrected')]],
    ['another cause', [caused('aaaaaaaa'), caused('bbbbbbbb')]],
  ])('after an event with %s, the next service reports a conflict', async (_, bills) => {
    expect(await mailsFor(bills)).toEqual(['mail', conflict]);
  });

  it('after a repeat, the next service skips the copy', async () => {
    expect(await mailsFor([{ value: '{"a":1,"b":2}' }, { value: '{ "b": 2, "a": 1 }' }])).toEqual(['mail']);
  });

  it('a next service with its own key ignores the cause', async () => {
    expect(await mailsFor([{}, { value: 'February' }], { key: () => 'the only one' })).toEqual(['mail']);
  });
});
