import { expect, it, vi } from 'vitest';
import { currentContext } from '../index.ts';
import { bill, billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();

async function running(options, ids = 'a') {
  const service = await start({ postgres: db, rerunHandlers: true });
  await service.sendonce.publish([...ids].map((id) => order(id)));
  await service.sendonce.consume({ ...billing, deadLetterTopic: 'billing.dlq', attempts: 1, ...options });
  return service;
}

it.each([{}, { messagesPerTransaction: 10 }, { concurrency: 4 }])(
  'handlers that compete for a row run twice, call once and pass, with %j',
  async (options) => {
    const charge = vi.fn();
    const handle = vi.fn(async (message, context) => {
      await context.call('charge', charge);
      if ((await idsIn(context.client, 'invoices')).length === 0) await bill(message, context);
    });
    const { sendonce, kafka, warnings } = await running({ ...options, handle }, 'abcd');
    await sendonce.idle();
    expect([handle.mock.calls.length, charge.mock.calls.length, kafka.records('invoices').length]).toEqual([8, 4, 1]);
    expect(warnings()).toEqual([]);
  },
);

it('a batch runs twice, with one effect', async () => {
  const handleBatch = vi.fn((_, { client }) => client.query("INSERT INTO invoices VALUES ('a')"));
  await (await running({ handle: undefined, handleBatch })).sendonce.idle();
  expect([handleBatch.mock.calls.length, await idsIn(db, 'invoices')]).toEqual([2, ['a']]);
});

const publish = (fields) => currentContext().publish({ topic: 'invoices', value: 'x', ...fields });

it.each([
  [(run) => run === 1 && publish(), 'published to "invoices" only in its first run'],
  [(run) => publish({ key: `k${run}` }), 'with key "k2" only in its second run'],
  [(run) => publish({ idempotencyKey: `i${run}` }), 'with idempotency key "i2" only in its second run'],
  [(run) => currentContext().call(`charge ${run === 2 ? 2 : 1}`, () => {}), 'makes the call "charge 2" without it'],
  [(run) => run === 2 && currentContext().call('charge', () => {}), 'called "charge" only in its second run'],
  [(run) => run === 2 && Promise.reject(new Error('already done')), 'failed when it ran again: already done'],
  [() => void db.query('DELETE FROM orders'), 'DELETE FROM orders'],
])('idle rejects, once, for unsafe handler %#', async (work, text) => {
  let runs = 0;
  const { sendonce } = await running({ handle: () => work(++runs) });
  await expect(sendonce.idle()).rejects.toMatchObject({
    code: 'UNSAFE_HANDLER',
    message: expect.stringContaining(text),
  });
  await sendonce.idle();
});

it('idle names a query that waits for its own handler', async () => {
  const end = Promise.withResolvers();
  const { sendonce } = await running({ handle: () => Promise.race([db.query('TABLE orders'), end.promise]) });
  await expect(sendonce.idle({ timeoutMs: 600_000 }).finally(end.resolve)).rejects.toThrow("PGlite's only connection");
});

it('needs keys in Postgres', async () => {
  for (const options of [{}, { redis: { callBuffer() {} } }])
    await expect(start({ ...options, rerunHandlers: true })).rejects.toMatchObject({ fields: ['rerunHandlers'] });
});
