import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Transaction } from '../transaction/transaction.ts';
import { Transactions } from '../transaction/transactions.ts';
import type { PostgresClient } from './pg-connection.ts';
import { PgDatabase } from './pg-database.ts';

const leaseMs = 3_000;

/** As `pg-native`'s client: it doesn't say whether a statement is under way, and works on one after the other. */
class NativeClient implements PostgresClient {
  readonly native = {};
  readonly #waiting: (() => void)[] = [];
  isGone = false;
  keepAlives = 0;
  released: boolean | Error | undefined | null = null;

  async query(sql: string): Promise<unknown> {
    if (sql.endsWith('SHOW role')) this.keepAlives++;
    if (this.isGone || this.#waiting.length > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return [];
  }

  /** The database works on the statements of the handler until then. */
  work(): () => void {
    this.isGone = true;
    return () => {
      this.isGone = false;
      for (const resolve of this.#waiting.splice(0)) resolve();
    };
  }

  release(destroy?: boolean | Error): void {
    this.released = destroy;
  }

  on(): void {}
  removeListener(): void {}
}

/** Resolves to a transaction that stays open. */
function begin(client: NativeClient): Promise<Transaction<NativeClient>> {
  const rules = { isolationLevel: null, maxAttempts: 1, maxTransactionMs: null };
  const transactions = new Transactions(PgDatabase.of({ connect: async () => client }), rules);
  return new Promise((resolve) => {
    void transactions.run(
      { timeoutMs: 1_000, waitMs: 1_000, leaseMs, takesPoolSlot: false, onRetry() {} },
      async (transaction) => {
        await transaction.begin(null);
        resolve(transaction);
        await new Promise(() => {});
      },
    );
  });
}

describe('D3: with pg-native', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it('a database that stops responding while the handler is busy elsewhere is an outage after leaseMs', async () => {
    const client = new NativeClient();
    const open = await begin(client);
    await vi.advanceTimersByTimeAsync(leaseMs + 1);
    expect([open.fault, client.keepAlives]).toEqual([null, 3]);
    client.isGone = true;
    await vi.advanceTimersByTimeAsync(2 * leaseMs);
    expect([open.fault?.code, client.released]).toEqual(['STORE_UNAVAILABLE', true]);
    expect(client.keepAlives, 'one keep-alive at a time').toBe(4);
  });

  it('a statement of the handler that runs longer is no outage', async () => {
    const client = new NativeClient();
    const open = await begin(client);
    const done = client.work();
    const statement = open.client.query('SELECT pg_sleep(10)');
    await vi.advanceTimersByTimeAsync(3 * leaseMs + 1);
    done();
    await statement;
    await vi.advanceTimersByTimeAsync(leaseMs + 1);
    expect([open.fault, client.keepAlives]).toEqual([null, 3]);
  });
});

it('background work abandons connection attempts that hang, but leaves the rest of the pool to the application', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const attempts: PromiseWithResolvers<PostgresClient>[] = [];
  const database = PgDatabase.of({ connect: () => attempts[attempts.push(Promise.withResolvers()) - 1]!.promise });
  const timeOut = () =>
    Promise.all([expect(database.script('', 5_000)).rejects.toThrow('within 5000 ms'), vi.runAllTimersAsync()]);
  for (let count = 0; count < 5; count++) await timeOut();
  expect(attempts).toHaveLength(3);
  attempts[0]!.reject(new Error('ETIMEDOUT'));
  await timeOut();
  expect(attempts).toHaveLength(4);
});
