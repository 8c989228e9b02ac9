import { expect, it } from 'vitest';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();

// Each `await` of ours between the handler's end and the close of its session gives such work one turn. With fewer, writes that commit in
// 0.6.0 would be dropped. With more, a `sendonce.transaction` that commits by itself in 0.6.0 would fail the event.
it.each([
  [11, ['a']],
  [13, []],
])('work that a handler does not await, and that writes after %i awaits, leaves the rows %j', async (turns, rows) => {
  const { sendonce } = await start({ postgres: db });
  await sendonce.publish(order('a'));
  const writeLater = async (client) => {
    for (let turn = 0; turn < turns; turn++) await null;
    await client.query("INSERT INTO invoices VALUES ('a')");
  };
  await sendonce.consume({ ...billing, handle: async (_, { client }) => void writeLater(client).catch(() => {}) });
  await sendonce.idle();
  expect(await idsIn(db, 'invoices')).toEqual(rows);
});

it.each([
  [16, 'sent'],
  [17, 'TRANSACTION_CLOSED'],
])('a query that comes %i awaits after its handler has failed ends as %s', async (turns, expected) => {
  const { sendonce } = await start({ postgres: db });
  await sendonce.publish(order('a'));
  const queryLater = async (client) => {
    for (let turn = 0; turn < turns; turn++) await null;
    await client.query('SELECT 1');
    return 'sent';
  };
  let ending: Promise<string> | undefined;
  const handle = async (_, { client }) => {
    ending = queryLater(client).catch(({ code }) => code);
    throw new Error('failed');
  };
  await sendonce.consume({ ...billing, handle, attempts: 1, deadLetterTopic: 'billing.dlq' });
  await sendonce.idle();
  expect(await ending).toBe(expected);
});
