import { expect, test } from 'vitest';
import { runBroken } from '../testkit/broken-producers.testkit.ts';
import { brokenTransactions } from './broken-transactions.ts';

test.concurrent.each(brokenTransactions)(
  '$rule: the checker notices when $name',
  async (broken) => {
    const { seeds, failed } = await runBroken(broken, { count: broken.seedsMax, mode: 'transactions' });
    expect(failed.length, `${seeds} seeds ran, and none failed`).toBe(1);
  },
  900_000,
);
