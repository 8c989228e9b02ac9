import { pgliteStore } from '@sendonce/consumer-dedup/postgres';
import { describe, expect, it, vi } from 'vitest';
import type { Call } from '../index.ts';
import { billing, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const tables = 'sendonce.sendonce_dedup';
const calls = `${tables}_v7_calls`;
const fail = (fields: object) => () => Promise.reject(Object.assign(new Error('failed'), fields));
const [refuse, cutOff] = [fail({ status: 402 }), fail({ hadEffect: true })];
const rows = async (): Promise<{ namespace: string; id: string; name: string; result: string }[]> =>
  (await db.query(`SELECT *, substr(encode(key, 'escape'), 9) AS id FROM ${calls} ORDER BY key, namespace, name`)).rows;
const keptIds = async () => [...new Set((await rows()).map(({ id }) => id))];
const handledIds = async () =>
  (await rows()).filter(({ result }) => /^{"handledAtMs":\d+,/.test(result)).map(({ id }) => id);

const programs: Record<string, (call: Call) => Promise<unknown>> = {
  caught: (call) => call('pay', cutOff).catch(() => {}),
  doubt: (call) => call('pay', cutOff),
  fallback: (call) => call('first', refuse).catch(() => call('pay', () => 1).then(cutOff)),
  paid: (call) => call('pay', () => 1).then(cutOff),
  refused: (call) => call('pay', refuse),
};

async function serve(handle: (value: string, call: Call) => Promise<unknown>) {
  const { sendonce, kafka } = await start({ postgres: db });
  await sendonce.consume({
    ...billing,
    deadLetterTopic: 'billing.dlq',
    attempts: 1,
    handle: ({ value }, { call }) => handle(value.id, call),
  });
  const deliver = async (id: string, idempotencyKey = id): Promise<void> => {
    await sendonce.publish({ topic: 'orders', value: { id }, idempotencyKey });
    await sendonce.idle();
  };
  return { deliver, kafka };
}

async function runPrograms(): Promise<void> {
  const { deliver } = await serve((id, call) => programs[id]!(call));
  for (const id of Object.keys(programs)) await deliver(id);
}

const ageRecords = () =>
  db.query(`UPDATE ${calls} SET recorded_at = recorded_at - interval '30 days',
    result = regexp_replace(result, '^{"handledAtMs":\\d+', '{"handledAtMs":1')`);

/** Lets two retention periods pass, after which every idempotency key has expired. */
async function passRetention(): Promise<void> {
  const store = pgliteStore({ db, table: tables });
  for (let period = 0; period < 2; period++) {
    await ageRecords();
    await db.query(`UPDATE ${tables}_state SET rotated_at = now() - interval '30 days'`);
    while ((await store.maintain!()) !== 'none');
  }
  expect((await db.query(`TABLE ${tables}_keys`)).rows).toEqual([]);
}

describe('the records of an event with an unsettled call', () => {
  const unsettled = ['caught', 'doubt', 'fallback', 'paid'];

  it('outlast the retention whole, and still show whether the event was handled', async () => {
    await runPrograms();
    const { length } = await rows();
    await passRetention();
    expect([await keptIds(), await handledIds()]).toEqual([unsettled, ['caught']]);
    expect(await rows()).toHaveLength(length - 1);
  });

  it('are kept if 0.12.0 wrote them', async () => {
    await runPrograms();
    await db.query(
      `UPDATE ${calls} SET recorded_at = now(), result = regexp_replace(result, '"handledAtMs":\\d+,', '')`,
    );
    await passRetention();
    expect([await keptIds(), await handledIds()]).toEqual([unsettled, ['caught']]);
  });

  it('expire once an operator has removed the unsettled one', async () => {
    await runPrograms();
    await db.query(`DELETE FROM ${calls} WHERE name LIKE '%pay'`);
    expect(await keptIds()).toEqual(['fallback']);
    await passRetention();
    expect(await keptIds()).toEqual([]);
  });

  it('keep a late copy of a dead letter from paying again', async () => {
    const pay = vi.fn(() => 1);
    const book = vi.fn().mockRejectedValueOnce(new Error('a bug'));
    const { deliver } = await serve((_, call) => call('pay', pay).then(book));
    await deliver('a');
    await passRetention();
    await deliver('a');
    expect([pay.mock.calls.length, book.mock.lastCall, await rows()]).toEqual([1, [1], []]);
  });

  it.each(['first', 'second'])(
    'stay, and do not affect a new event (%s) with the expired idempotency key',
    async (id) => {
      const pay = vi.fn(() => Promise.resolve(1)).mockImplementationOnce(cutOff);
      const { deliver, kafka } = await serve((_, call) => call('pay', pay).catch(() => {}));
      await deliver('first', 'a');
      await passRetention();
      await deliver(id, 'a');
      expect([pay.mock.calls.length, kafka.records('billing.dlq')]).toEqual([2, []]);
      expect(await rows()).toMatchObject([{ namespace: '\x1f1 billing', id: 'a', name: '\x1fpay' }]);
    },
  );
});
