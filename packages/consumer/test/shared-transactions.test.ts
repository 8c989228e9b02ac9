import { expect, test } from 'vitest';
import { applyPayment } from './crash-consumer.ts';
import { Ledger, pool, until, usePostgres } from './ledger.testkit.ts';

usePostgres();

test('H3: shared transactions that deadlock cost no message an attempt', async () => {
  const ledgers = [new Ledger(), new Ledger()];
  await ledgers[0]!.send('1', '2');
  await ledgers[1]!.send('2', '1');
  const bothLocked = Promise.withResolvers<void>();
  const attempts: number[] = [];
  let locked = 0;
  for (const ledger of ledgers) {
    await ledger.consume({
      messagesPerTransaction: 50,
      async handle(message, context) {
        attempts.push(context.attempt);
        await context.client.query('SELECT pg_advisory_xact_lock($1)', [String(message.value)]);
        if (++locked === 2) bothLocked.resolve();
        await bothLocked.promise;
        await applyPayment(message, context);
      },
    });
  }
  await until(() => ledgers.every(({ cluster, topic }) => cluster.committedOffset('ledger', topic, 0) === 2));
  const { rows } = await pool.query('SELECT payment FROM applied ORDER BY topic, payment');
  expect(rows.map(({ payment }) => payment)).toEqual(['1', '2', '1', '2']);
  // The two messages of the transaction that lost run again.
  expect(attempts).toEqual([1, 1, 1, 1, 1, 1]);
});
