/** What `close()` does to the transactions that are running when it is called. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { until } from '@sendonce/test-services/until';
import { expect, it } from 'vitest';
import { type Client, outside, type SqlClient } from '../src/index.ts';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();
const order = (value: string) => ({ topic: 'orders', value });

/** Starts a transaction that writes a row, and then calls `close`. The transaction runs `rest` once new callers are refused. */
async function closeDuring(rest: (sendonce: Client, client: SqlClient) => unknown, timeoutMs = 60_000) {
  const { pool } = await newDatabase();
  const kafka = newCluster();
  const { sendonce } = await start(pool, { kafka });
  await sendonce.publish({ ...order('reminder'), idempotencyKey: 'reminder', delayMs: 3_600_000 });
  const [written, refusing] = [Promise.withResolvers(), Promise.withResolvers()];
  const job = sendonce.transaction(async ({ client }) => {
    written.resolve(await client.query("INSERT INTO invoices VALUES ('1')"));
    await refusing.promise;
    return rest(sendonce, client);
  });
  await written.promise;
  const closed = sendonce.close({ timeoutMs });
  await until(() => expect(sendonce.transaction(() => {})).rejects.toMatchObject({ code: 'CLIENT_CLOSED' }));
  refusing.resolve(null);
  return {
    job,
    closed,
    sent: () => kafka.records('orders').map(({ value }) => String(value)),
    invoices: async () => (await pool.query('TABLE invoices')).rows,
  };
}

it('a running transaction can still publish, cancel and nest through the client, while other callers are refused', async () => {
  const { job, closed, sent, invoices } = await closeDuring(async (sendonce) => {
    await sendonce.publish(order('first'));
    await sendonce.transaction(({ publish }) => publish(order('second')));
    return sendonce.cancel('reminder');
  });
  expect(await job).toBe(true);
  await closed;
  expect([sent().toSorted(), await invoices()]).toEqual([['first', 'second'], [{ id: '1' }]]);
});

it('so can a worker that is given the transaction, but runs in another async context', async () => {
  const inWorker = AsyncLocalStorage.snapshot();
  const { job, closed, sent } = await closeDuring((sendonce, transaction) =>
    inWorker(async () => {
      await sendonce.publish(order('queued'), { transaction });
      return sendonce.cancel('reminder', { transaction });
    }),
  );
  expect(await job).toBe(true);
  await closed;
  expect(sent()).toEqual(['queued']);
});

it('close waits for a separate transaction that a running one has started and not awaited', async () => {
  const firstEnded = Promise.withResolvers();
  const { job, closed, sent } = await closeDuring((sendonce) => {
    const audit: Parameters<Client['transaction']>[0] = async ({ client, publish }) => {
      await firstEnded.promise;
      await client.query('SELECT pg_sleep(0.3)');
      await publish(order('audit'));
    };
    void outside(() => sendonce.transaction(audit));
  });
  firstEnded.resolve(await job);
  await closed;
  expect(sent()).toEqual(['audit']);
});

it('a job whose every transaction starts the next one is refused, and does not keep close waiting', async () => {
  const [firstEnded, outcome] = [Promise.withResolvers(), Promise.withResolvers()];
  function startNext(sendonce: Client, left: number): void {
    if (left === 0) return void outcome.resolve('never refused');
    const step: Parameters<Client['transaction']>[0] = async ({ client }) => {
      await firstEnded.promise;
      await client.query('SELECT 1');
      startNext(sendonce, left - 1);
    };
    outside(() => sendonce.transaction(step)).catch(outcome.resolve);
  }
  const { job, closed } = await closeDuring((sendonce) => startNext(sendonce, 20));
  firstEnded.resolve(await job);
  expect(await outcome.promise).toMatchObject({ code: 'CLIENT_CLOSED' });
  await closed;
});

it('a transaction that publishes for ever is refused when its share of the timeout is over, and rolls back', async () => {
  const { job, closed, sent, invoices } = await closeDuring(async (sendonce) => {
    for (;;) {
      await sendonce.publish(order('row'));
      await new Promise(setImmediate);
    }
  }, 500);
  await expect(job).rejects.toMatchObject({ code: 'CLIENT_CLOSED' });
  await closed;
  expect([sent(), await invoices()]).toEqual([[], []]);
});
