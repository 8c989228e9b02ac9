/** Two consumers whose handlers compete for the connections of one pool. */
import { until } from '@sendonce/test-services/until';
import { expect, it, onTestFinished, vi } from 'vitest';
import { billing, idsIn, order, start } from '../../../packages/client/src/testkit/service.testkit.ts';
import { useDatabases } from '../../../packages/client/test/databases.testkit.ts';
import { PoolLimiter } from '../../../packages/postgres/src/pg/pool-limiter.ts';

const newDatabase = useDatabases();

it('an event gets the next free connection, although another consumer has queued a backlog', async () => {
  const { pool: admin, connect } = await newDatabase();
  const { sendonce } = await start({ postgres: connect({ max: 5 }) });
  const take = vi.spyOn(PoolLimiter.prototype, 'take');
  onTestFinished(() => take.mockRestore());
  const queued = () => take.mock.results.filter(({ value }) => value !== undefined).length;
  const started = [];
  const gates = [];
  let isOpen = false;
  const openGates = () => {
    isOpen = true;
    for (const open of gates) open();
  };
  onTestFinished(openGates);
  const handle = async ({ value }, { client }) => {
    await client.query('INSERT INTO invoices VALUES ($1)', [value.id]);
    started.push(value.id);
    if (!isOpen) await new Promise((resolve) => gates.push(resolve));
  };
  const ids = Array.from({ length: 40 }, (_, index) => `import ${index + 10}`);
  await sendonce.publish(ids.map((id) => order(id)));
  await sendonce.consume({ ...billing, groupId: 'codes', topics: ['invoices'], handle });
  await sendonce.idle();
  await sendonce.consume({ ...billing, concurrency: 50, handle });
  await until(() => started.length > 0 && started.length + queued() >= ids.length);
  const [running, waiting] = [started.length, queued()];

  await sendonce.publish({ ...order('login'), topic: 'invoices' });
  await until(() => queued() > waiting);
  gates[0]();
  await until(() => started.length > running);
  expect(started[running]).toBe('login');

  openGates();
  await sendonce.idle();
  expect(await idsIn(admin, 'invoices')).toEqual([...ids, 'login']);
});
