/** Events that name no transaction, on a bare pool. test/joined.testkit.ts has the common case for each ORM. */
import { setImmediate as pause } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { poolForPGlite } from '../testkit/joined-pool.testkit.ts';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const dropped = expect.stringContaining('and with it an event');
const spared = expect.stringContaining('but not an event');
const write = "INSERT INTO invoices VALUES ('a')";

/** Takes a connection in the running transaction, and sends each text or awaits each function. */
async function run(...steps) {
  const connection = await poolForPGlite().connect();
  for (const step of steps) await (typeof step === 'string' ? connection.query(step) : step());
}

/** Runs `handler` for one event. */
async function outcomeOf(handler, options = {}) {
  const { sendonce, kafka, logs } = await start({ postgres: db, ...options });
  async function handle(_, context) {
    await handler({ ...context, sendonce, run, announce: () => context.publish({ topic: 'invoices', value: 'a' }) });
  }
  await sendonce.consume({ ...billing, handle, attempts: 1, deadLetterTopic: 'billing.dlq' });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  return {
    events: kafka.records('invoices').length,
    failure: kafka.records('billing.dlq')[0]?.headers['parked-error-code'].toString() ?? null,
    reports: logs.filter(({ code }) => code === 'SENDONCE_EVENT_IN_ROLLBACK').map(({ message }) => message),
  };
}

it.each([
  ['commits with its transaction', (announce) => ['BEGIN', announce, 'COMMIT'], 1, []],
  ['is dropped by its rollback', (announce) => ['BEGIN', announce, 'ROLLBACK'], 0, [dropped]],
  [
    'is not dropped by a later savepoint',
    (announce) => ['BEGIN', announce, 'SAVEPOINT a', 'ROLLBACK TO a', 'COMMIT'],
    1,
    [],
  ],
  ['is not dropped by an earlier rollback', (announce) => ['BEGIN', 'ROLLBACK', announce], 1, []],
  ['outlives a transaction that cannot write', (announce) => ['BEGIN READ ONLY', announce, 'ROLLBACK'], 1, [spared]],
  ['after a pause commits', (announce) => ['BEGIN', write, pause, announce, 'COMMIT'], 1, []],
  ['after a pause outlives a rollback', (announce) => ['BEGIN', pause, announce, write, 'ROLLBACK'], 1, [spared]],
  [
    'after a pause outlives a savepoint',
    (announce) => ['BEGIN', 'SAVEPOINT a', pause, announce, 'ROLLBACK TO a', 'COMMIT'],
    1,
    [spared],
  ],
])('an event %s', async (_, steps, events, reports) => {
  expect(await outcomeOf(({ run, announce }) => run(...steps(announce)))).toEqual({ events, failure: null, reports });
});

it('an event of unknown origin fails the attempt if a rollback would undo it with a write', async () => {
  const outcome = await outcomeOf(({ run, announce }) => run('BEGIN', write, pause, announce, 'ROLLBACK'));
  expect(outcome).toEqual({ events: 0, failure: 'TRANSACTION_MISUSED', reports: [] });
});

it.each([
  ['ROLLBACK TO a', 'COMMIT'],
  ['ROLLBACK TO a', 'ROLLBACK TO a', 'ROLLBACK'],
  ['RELEASE a', 'ROLLBACK'],
])('events of unknown origin are kept once beside a nested transaction that has written: %s, %s', async (...end) => {
  const cancelled = [];
  const outcome = await outcomeOf(async ({ run, announce, publish, cancel }) => {
    const schedule = (idempotencyKey) => publish({ topic: 'invoices', value: 'a', delayMs: 3_600_000, idempotencyKey });
    await schedule('old');
    await run(
      'BEGIN',
      'SAVEPOINT a',
      write,
      pause,
      () => Promise.all([announce(), schedule('new'), cancel('old')]),
      ...end,
    );
    cancelled.push(await cancel('old'), await cancel('new'));
  });
  expect([outcome, cancelled]).toEqual([{ events: 1, failure: null, reports: [spared, dropped] }, [true, true]]);
});

// "old" is scheduled before the transaction, and "new" has the same idempotency key.
it.each([
  ['old, BEGIN, SAVEPOINT a, cancel, ROLLBACK TO a', ['old']],
  ['old, BEGIN, SAVEPOINT a, write, cancel, ROLLBACK TO a', ['old']],
  ['old, BEGIN, SAVEPOINT a, write, cancel, RELEASE a', []],
  ['old, BEGIN, SAVEPOINT a, cancel, new, ROLLBACK TO a', ['new']],
  ['BEGIN, SAVEPOINT a, new, cancel, ROLLBACK TO a', []],
  ['BEGIN, SAVEPOINT a, write, new, cancel, ROLLBACK TO a', []],
  ['BEGIN, SAVEPOINT a, new, SAVEPOINT b, cancel, ROLLBACK TO b', ['new']],
])('with a cancel of unknown origin, %s leaves %j', async (program, expected) => {
  const { sendonce, kafka } = await start({ postgres: db });
  await sendonce.transaction(({ publish, cancel }) => {
    const schedule = (value) => () => publish({ topic: 'invoices', value, delayMs: 3_600_000, idempotencyKey: 'k' });
    const steps = { write, old: schedule('old'), new: schedule('new'), cancel: () => cancel('k') };
    return run(...program.split(', ').flatMap((step) => [pause, steps[step] ?? step]), 'COMMIT');
  });
  await sendonce.outbox.makeDue();
  await sendonce.idle();
  expect(kafka.records('invoices', { format: 'text' }).map(({ value }) => value)).toEqual(expected);
});

it('an event stays with its transaction while a schema validates it', async () => {
  const schema = z.object({}).refine(() => pause(true));
  const event = defineTopic('invoices', { events: { sent: schema } }).event('sent', {});
  const outcome = await outcomeOf(({ run, publish }) => run('BEGIN', write, () => publish(event), 'ROLLBACK'));
  expect(outcome).toEqual({ events: 0, failure: null, reports: [dropped] });
});

it('a cancel is undone with its transaction', async () => {
  const cancelled = [];
  const outcome = await outcomeOf(async ({ run, publish, cancel }) => {
    await publish({ topic: 'invoices', value: 'a', delayMs: 3_600_000, idempotencyKey: 'reminder' });
    await run('BEGIN', async () => cancelled.push(await cancel('reminder')), 'ROLLBACK');
    cancelled.push(await cancel('reminder'));
  });
  expect([cancelled, outcome.reports]).toEqual([[true, true], [expect.stringContaining('a cancel')]]);
});

it('nothing is reported if the event would have been undone anyway', async () => {
  const outcome = await outcomeOf(async ({ sendonce }) => {
    const failing = async ({ publish }) => {
      await run('BEGIN', write, () => publish({ topic: 'invoices', value: 'a' }), 'ROLLBACK');
      throw new Error('declined');
    };
    await sendonce.transaction(failing).catch(() => {});
  });
  expect(outcome).toEqual({ events: 0, failure: null, reports: [] });
});

it('a dropped event fails no test, with rerunHandlers and fake timers', async () => {
  vi.useFakeTimers({ toFake: ['setImmediate', 'clearImmediate'] });
  onTestFinished(() => vi.useRealTimers());
  const outcome = await outcomeOf(({ run, announce }) => run('BEGIN', announce, 'ROLLBACK'), { rerunHandlers: true });
  expect(outcome).toEqual({ events: 0, failure: null, reports: [dropped] });
});
