/** Events that name no transaction, on a bare pool. test/joined.testkit.ts has the common case for each ORM. */
import { setImmediate as pause } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { defineTopic } from '../index.ts';
import { poolForPGlite } from '../testkit/joined-pool.testkit.ts';
import { billing, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const sent = { events: 1, failure: null };
const failed = { events: 0, failure: 'TRANSACTION_MISUSED' };
const write = "INSERT INTO invoices VALUES ('a')";

/** Takes a connection in the running transaction, and sends each text or awaits each function. */
async function run(...steps) {
  const connection = await poolForPGlite().connect();
  for (const step of steps) await (typeof step === 'string' ? connection.query(step) : step());
}

/** Runs `handler` for one event. */
async function outcomeOf(handler, options = {}) {
  const { sendonce, kafka } = await start({ postgres: db, ...options });
  async function handle(_, context) {
    await handler({ ...context, sendonce, run, announce: () => context.publish({ topic: 'invoices', value: 'a' }) });
  }
  await sendonce.consume({ ...billing, handle, attempts: 1, deadLetterTopic: 'billing.dlq' });
  await sendonce.publish(order('a'));
  await sendonce.idle();
  return {
    events: kafka.records('invoices').length,
    failure: kafka.records('billing.dlq')[0]?.headers['parked-error-code'].toString() ?? null,
  };
}

it.each([
  ['commits with its transaction', (announce) => ['BEGIN', announce, 'COMMIT']],
  ['commits after a pause', (announce) => ['BEGIN', write, pause, announce, 'COMMIT']],
  ['outlives a later savepoint', (announce) => ['BEGIN', announce, 'SAVEPOINT a', 'ROLLBACK TO a', 'COMMIT']],
  ['outlives an earlier rollback', (announce) => ['BEGIN', 'ROLLBACK', announce]],
  ['outlives a later rollback', (announce) => [announce, 'BEGIN', write, 'ROLLBACK']],
])('an event %s', async (_, steps) => {
  expect(await outcomeOf(({ run, announce }) => run(...steps(announce)))).toEqual(sent);
});

it.each([
  'BEGIN, announce, ROLLBACK',
  'BEGIN READ ONLY, announce, ROLLBACK',
  'BEGIN, pause, announce, write, ROLLBACK',
  'BEGIN, write, pause, announce, ROLLBACK',
  'BEGIN, SAVEPOINT a, pause, announce, ROLLBACK TO a, COMMIT',
  'BEGIN, SAVEPOINT a, write, pause, announce, RELEASE a, ROLLBACK',
  'BEGIN, cancel, ROLLBACK',
  'BEGIN, SAVEPOINT a, write, pause, cancel, ROLLBACK TO a, COMMIT',
])('%s fails the attempt', async (program) => {
  const outcome = await outcomeOf(({ run, announce, cancel }) => {
    const steps = { write, pause, announce, cancel: () => cancel('reminder') };
    return run(...program.split(', ').map((step) => steps[step] ?? step));
  });
  expect(outcome).toEqual(failed);
});

it('an event counts from its publish, although a schema validates it later', async () => {
  const schema = z.object({}).refine(() => pause(true));
  const event = defineTopic('invoices', { events: { sent: schema } }).event('sent', {});
  expect(await outcomeOf(({ run, publish }) => run('BEGIN', write, () => publish(event), 'ROLLBACK'))).toEqual(failed);
});

it('an event that names the handler’s client outlives a rollback', async () => {
  const outcome = await outcomeOf(({ run, publish, client }) =>
    run('BEGIN', () => publish({ topic: 'invoices', value: 'a' }, { transaction: client }), 'ROLLBACK'),
  );
  expect(outcome).toEqual(sent);
});

it('nothing fails if the event would have been undone anyway', async () => {
  const outcome = await outcomeOf(async ({ sendonce }) => {
    const failing = async ({ publish }) => {
      await run('BEGIN', write, () => publish({ topic: 'invoices', value: 'a' }), 'ROLLBACK');
      throw new Error('declined');
    };
    await sendonce.transaction(failing).catch(() => {});
  });
  expect(outcome).toEqual({ events: 0, failure: null });
});

it('an event commits with rerunHandlers and fake timers', async () => {
  vi.useFakeTimers({ toFake: ['setImmediate', 'clearImmediate'] });
  onTestFinished(() => vi.useRealTimers());
  const outcome = await outcomeOf(({ run, announce }) => run('BEGIN', announce, 'COMMIT'), { rerunHandlers: true });
  expect(outcome).toEqual(sent);
});
