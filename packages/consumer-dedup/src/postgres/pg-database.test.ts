import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { PgDatabase } from './pg-database.ts';
import type { PostgresClient } from './pg-transaction.ts';

const leaseMs = 3_000;

/** As `pg-native`'s client: it doesn't say whether a statement is under way, and works on one after the other. */
class NativeClient implements PostgresClient {
  readonly native = {};
  readonly #waiting: (() => void)[] = [];
  isGone = false;
  keepAlives = 0;
  released: boolean | Error | undefined | null = null;

  async query(sql: string): Promise<unknown> {
    if (sql === 'SELECT 1') this.keepAlives++;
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

async function begin(client: NativeClient) {
  const database = new PgDatabase({ connect: async () => client });
  const waits = { timeoutMs: 1_000, waitMs: 1_000, leaseMs };
  return database.begin({ isolationLevel: 'read committed', preamble: 'SELECT 2', ...waits });
}

describe('D3: with pg-native', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it('a database that stops responding while the handler is busy elsewhere is an outage after leaseMs', async () => {
    const client = new NativeClient();
    const open = await begin(client);
    await vi.advanceTimersByTimeAsync(leaseMs + 1);
    expect([open.outage, client.keepAlives]).toEqual([null, 3]);
    client.isGone = true;
    await vi.advanceTimersByTimeAsync(2 * leaseMs);
    expect([open.outage?.code, client.released]).toEqual(['STORE_UNAVAILABLE', true]);
    expect(client.keepAlives, 'one keep-alive at a time').toBe(4);
  });

  it('a statement of the handler that runs longer is no outage', async () => {
    const client = new NativeClient();
    const open = await begin(client);
    const done = client.work();
    const statement = open.lend().client.query('SELECT pg_sleep(10)');
    await vi.advanceTimersByTimeAsync(3 * leaseMs + 1);
    done();
    await statement;
    await vi.advanceTimersByTimeAsync(leaseMs + 1);
    expect([open.outage, client.keepAlives]).toEqual([null, 3]);
  });
});
