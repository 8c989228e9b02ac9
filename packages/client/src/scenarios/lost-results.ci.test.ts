/** A call's function has succeeded, but its result cannot be recorded. */
import { untilWith } from '@sendonce/test-services/until';
import { expect, it, vi } from 'vitest';
import { billing, idsIn, order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite({ dropsSchema: true });
const until = untilWith({ timeoutMs: 15_000 });
const calls = 'sendonce.sendonce_dedup_v7_calls';
const tooLarge = () => 'x'.repeat(70_000);
function circular() {
  const response = { request: {} };
  return Object.assign(response.request, { response });
}

/** Starts a release of a service without a dead-letter topic. It catches every error of its call, and falls back. */
async function deploy(work, { kafka = undefined, postgres = db, ...options } = {}) {
  const started = await start({ kafka, postgres: postgres ?? undefined });
  const failures = [];
  const fallback = vi.fn(() => 'fallback');
  await started.sendonce.consume({
    ...billing,
    hooks: { onEvent: ({ type, error }) => type === 'message-failed' && failures.push(error) },
    async handle(_, { call, client }) {
      const id = await call('sms', work, options).catch((error) =>
        error.code === 'CALL_TIMEOUT' ? Promise.reject(error) : call('fallback', fallback),
      );
      await client?.query('INSERT INTO invoices VALUES ($1)', [id]);
    },
  });
  const failsAgain = async () => {
    await until(() => expect(failures.filter(({ code }) => code === 'CALL_RESULT').length).toBeGreaterThan(1));
    expect(fallback).not.toHaveBeenCalled();
    await started.sendonce.close({ timeoutMs: 1_000 });
    return failures.at(-1).message;
  };
  return { ...started, failsAgain };
}

it.each([
  ['is circular', circular, /circular/],
  ['is too large', tooLarge, /70002 bytes/],
  ['is refused by Postgres', () => 'refused', /SQLSTATE 23514/],
])('a request whose result %s is sent once, and a deploy with recover ends the wait', async (_, result, problem) => {
  const send = vi.fn(result);
  const first = await deploy(send);
  const { kafka } = first;
  await db.query(`ALTER TABLE ${calls} ADD CHECK (result <> '"refused"')`);
  await first.sendonce.publish(order('a'));
  expect(await first.failsAgain()).toMatch(problem);

  const message = await (await deploy(send, { kafka })).failsAgain();
  expect(message).toMatch(problem);
  expect(message).toContain('"recover"');

  const recover = vi.fn((_context) => 'sms_1');
  const fixed = await deploy(send, { kafka, recover });
  await fixed.sendonce.idle();
  expect(send).toHaveBeenCalledOnce();
  expect(recover.mock.calls.map(([each]) => each.idempotencyKey)).toEqual([send.mock.calls[0][0].idempotencyKey]);
  expect(await idsIn(db, 'invoices')).toEqual(['sms_1']);
  expect((await db.query(`TABLE ${calls}`)).rows).toEqual([]);
  expect(fixed.warnings()).not.toContain('SENDONCE_CALL_UNSETTLED');
});

it('a call that has recover uses it at once, and only for a lost result', async () => {
  const send = vi.fn(() => 'sent').mockImplementationOnce(tooLarge);
  const { sendonce } = await deploy(send, { recover: () => 'recovered' });
  await sendonce.publish([order('a'), order('b')]);
  await sendonce.idle();
  expect(await idsIn(db, 'invoices')).toEqual(['recovered', 'sent']);
  expect(send).toHaveBeenCalledTimes(2);
});

it('a recover that fails does not bring the request back', async () => {
  const send = vi.fn(circular);
  const recover = vi.fn(tooLarge);
  const { sendonce, failsAgain } = await deploy(send, { recover });
  await sendonce.publish(order('a'));
  expect(await failsAgain()).toMatch(/70002 bytes/);
  expect(send).toHaveBeenCalledOnce();
});

it('without Postgres, the process remembers the request', async () => {
  const send = vi.fn(circular);
  const { sendonce, failsAgain } = await deploy(send, { postgres: null });
  await sendonce.publish(order('a'));
  await failsAgain();
  expect(send).toHaveBeenCalledOnce();
});

it('a request is not repeated if such a result arrives after its timeout', async () => {
  const response = Promise.withResolvers();
  const send = vi.fn(() => response.promise);
  const { sendonce } = await start({ postgres: db });
  const codes = [];
  await sendonce.consume({
    ...billing,
    handle: (_, { call }) =>
      call('sms', send, { timeoutMs: 1 }).catch((error) => {
        codes.push(error.code);
        response.resolve(circular());
        throw error;
      }),
  });
  await sendonce.publish(order('a'));
  await until(() => expect(codes.slice(0, 3)).toEqual(['CALL_TIMEOUT', 'CALL_RESULT', 'CALL_RESULT']));
  expect(send).toHaveBeenCalledOnce();
});
