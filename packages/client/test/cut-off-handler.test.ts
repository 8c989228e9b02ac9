import { until } from '@sendonce/test-services/until';
import { expect, test } from 'vitest';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();

test('a handler that outlasts close() still commits, and the next instance skips its event', async () => {
  const { pool, connect } = await newDatabase();
  const kafka = newCluster();
  const billing = { groupId: 'billing', topics: ['orders'] };
  const logged: { code?: string | undefined; message: string }[] = [];
  const { sendonce } = await start(connect(), { kafka, logger: (entry) => void logged.push(entry) });
  const [hasWritten, mayReturn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  await sendonce.consume({
    ...billing,
    drainTimeoutMs: 600_000,
    async handle(_, { client }) {
      await client.query(`INSERT INTO invoices VALUES ('first instance')`);
      hasWritten.resolve();
      await mayReturn.promise;
    },
  });
  await sendonce.publish({ topic: 'orders', key: 'order-1', value: 'placed' });
  await hasWritten.promise;

  await sendonce.close({ timeoutMs: 3_000 }).finally(() => mayReturn.resolve());

  const { message } = logged.find(({ code }) => code === 'SENDONCE_DRAIN_TIMEOUT')!;
  expect(message).toContain('pass close() a higher timeoutMs');
  expect(message).not.toContain('drainTimeoutMs');
  await until(async () => expect((await pool.query('TABLE invoices')).rows).toEqual([{ id: 'first instance' }]));
  const handled: string[] = [];
  const next = await start(connect(), { kafka });
  await next.sendonce.consume({ ...billing, handle: ({ value }) => void handled.push(String(value)) });
  await next.sendonce.publish({ topic: 'orders', key: 'order-1', value: 'paid' });
  await until(() => expect(handled).toContain('paid'));
  expect(handled).toEqual(['paid']);
});
