/** What an operator sees of `onGiveUp`, and how `sendonce skip` acts on it. */
import { platformRuntime } from '@sendonce/foundation';
import { until } from '@sendonce/test-services/until';
import { expect, it, vi } from 'vitest';
import { NotYetError } from '../index.ts';
import { fail, refusal, usePayouts } from '../testkit/payouts.testkit.ts';

const start = usePayouts();
const closed = new NotYetError('The bank is closed.', { delayMs: 3_600_000 });
const unreachable = (_, { call }) =>
  call('bank', fail(Object.assign(new Error('busy'), { status: 429, retriable: true })));

it.each([
  ['fails', fail(new Error('a bug'))],
  ['waits', fail(closed)],
])('a skip of an event that %s runs the hook, which may wait in turn', async (_, handle) => {
  const service = await start('Redis');
  const onGiveUp = vi
    .fn()
    .mockImplementationOnce(unreachable)
    .mockRejectedValueOnce(new NotYetError('Soon.', { delayMs: 1 }));
  await service.send();
  await service.skip();
  await service.consume({ holdKeys: true, handle, onGiveUp });
  await until(() => expect(service.givenUp()).toHaveLength(1));
  expect([onGiveUp.mock.calls.map(([, { error }]) => error.code), service.deadLetters()]).toEqual([
    Array(3).fill('SKIPPED'),
    [],
  ]);
});

it('a skip of an event whose decoder is unavailable leaves a dead letter', async () => {
  const service = await start('Redis');
  const onGiveUp = vi.fn();
  const decode = fail(Object.assign(new Error('down'), { code: 'ECONNREFUSED' }));
  await service.send();
  await service.skip();
  await service.consume({ holdKeys: true, decode, handle() {}, onGiveUp });
  await until(() => expect(service.deadLetters()).toEqual(['SKIPPED']));
  expect(onGiveUp).not.toHaveBeenCalled();
});

it('a hook that waits for a provider is reported, and a skip then leaves a dead letter', async () => {
  const service = await start('Postgres');
  const consumer = await service.consume({ handle: fail(refusal()), onGiveUp: unreachable });
  await service.send();
  await until(() =>
    expect(consumer.health().blocked[0].reason).toMatch(/is being given up, and onGiveUp waits.*"bank"/),
  );
  await service.skip();
  await until(() => expect(service.deadLetters()).toEqual(['REFUSED']), { timeoutMs: 30_000 });
});

it('a slow hook is not taken for a dead-letter topic that refuses writes', async () => {
  const service = await start('Redis');
  // A failure policy is reported after five seconds. Here that timer fires before the hook's own.
  const schedule = (ms, work) => platformRuntime.schedule(ms === 5_000 ? 1 : ms, work);
  await service.consume({
    runtime: { ...platformRuntime, schedule },
    handle: fail(refusal()),
    onGiveUp: () => new Promise((resolve) => schedule(20, resolve)),
  });
  await service.deliver();
  expect([service.givenUp().length, service.warnings()]).toEqual([1, []]);
});
