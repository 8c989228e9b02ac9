import { createClient } from '@sendonce/client';
import { untilIdle } from '@sendonce/client/internal';
import { retryTopicsThenDeadLetter } from '@sendonce/consumer';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createTestBed } from './index.ts';

vi.mock('@sendonce/client/internal', async (original) => {
  const internal = await original<typeof import('@sendonce/client/internal')>();
  return { ...internal, untilIdle: vi.fn(internal.untilIdle) };
});

const briefly = { timeoutMs: 300 };

async function bedWithGuest(handle: () => unknown) {
  const bed = createTestBed({ topics: { orders: {} } });
  const address = await bed.kafka.listen();
  const guest = await createClient({ kafka: { brokers: address.brokers }, logger() {} });
  onTestFinished(async () => {
    await guest.close({ timeoutMs: 0 });
    await Promise.all([address.close(), bed.close()]);
  });
  const consumer = await guest.consume({ groupId: 'billing', topics: ['orders'], handle });
  return { bed, guest, consumer, order: () => guest.publish({ topic: 'orders', value: 'x' }) };
}

test.each([false, true])(
  'idle() rejects for a failing client at the bed’s address (after a reset: %s)',
  async (resets) => {
    const handle = vi.fn().mockRejectedValue(new Error('a bug'));
    const { bed, guest, order } = await bedWithGuest(handle);
    if (resets) await bed.reset();
    await order();
    await vi.waitUntil(() => handle.mock.calls.length > 0, 30_000);
    await expect(bed.idle(briefly)).rejects.toMatchObject({ code: 'NOT_IDLE', cause: { message: 'a bug' } });

    // The failure is left for the client itself, and holds up no later test.
    await expect(guest.idle({ failFast: true })).rejects.toThrow('a bug');
    await bed.reset();
    await bed.idle();
    expect(guest.health().state).toBe('running');
  },
);

test('idle() waits for a client at the bed’s address that fails once', async () => {
  const handle = vi.fn().mockRejectedValueOnce(new Error('once'));
  const { bed, order } = await bedWithGuest(handle);
  await order();
  await vi.waitUntil(() => handle.mock.calls.length > 0, 30_000);
  await bed.idle();
  expect(handle).toHaveBeenCalledTimes(2);
});

test('idle() resolves beside a blocked client at the bed’s address whose failed event has since succeeded', async () => {
  const gate = Promise.withResolvers<void>();
  const handle = vi.fn().mockRejectedValueOnce(new Error('once'));
  const { bed, guest, order } = await bedWithGuest(handle);
  await order();
  await guest.idle({ failFast: false });
  handle.mockReturnValue(gate.promise);
  await order();
  await expect(bed.idle(briefly)).resolves.toBeUndefined();
  gate.resolve();
});

test('idle() rejects for a failing client at the bed’s address that recovered in an earlier test', async () => {
  const handle = vi.fn().mockRejectedValueOnce(new Error('once'));
  const { bed, guest, order } = await bedWithGuest(handle);
  await order();
  await guest.idle({ failFast: false });
  await bed.reset();
  handle.mockRejectedValue(new Error('a bug'));
  await order();
  await vi.waitUntil(() => handle.mock.calls.length > 2, 30_000);
  await expect(bed.idle(briefly)).rejects.toMatchObject({ code: 'NOT_IDLE', cause: { message: 'a bug' } });
});

test.each(['a held key', 'a retry topic'])('idle() rejects while such a client’s event waits in %s', async (place) => {
  const { bed, guest } = await bedWithGuest(() => {});
  await guest.ensureTopics({
    mails: { partitions: 1 },
    'mails.retry': { partitions: 1 },
    'mails.dlq': { partitions: 1 },
  });
  const delays = [{ topic: 'mails.retry', afterMs: 3_600_000 }];
  const consumer = await guest.consume({
    groupId: 'mailer',
    topics: ['mails'],
    handle: () => Promise.reject(new Error('a bug')),
    ...(place === 'a held key'
      ? { holdKeys: true }
      : { onFailure: retryTopicsThenDeadLetter({ producer: guest.producer, delays, topic: 'mails.dlq' }) }),
  });
  await guest.publish({ topic: 'mails', key: 'k', value: 'x' });
  const isWaiting = () =>
    consumer.health().partitions.some((each) => each.state === 'waiting' || each.waitingKeys?.length);
  await vi.waitUntil(isWaiting, 30_000);
  await expect(bed.idle(briefly)).rejects.toMatchObject({ code: 'NOT_IDLE', cause: { message: 'a bug' } });
});

test('idle() resolves beside a client at the bed’s address that is blocked or paused', async () => {
  const gate = Promise.withResolvers<void>();
  const { bed, guest, consumer, order } = await bedWithGuest(() => gate.promise);
  await order();
  await expect(bed.idle(briefly)).resolves.toBeUndefined();
  gate.resolve();
  await guest.idle();
  consumer.pause();
  await order();
  await expect(bed.idle(briefly)).resolves.toBeUndefined();
});

test('idle() waits long for a blocked client only once, until that has been idle again', async () => {
  const gate = Promise.withResolvers<void>();
  const { bed, guest, order } = await bedWithGuest(() => gate.promise);
  const limitOfWait = async (): Promise<number> => {
    await bed.idle({ timeoutMs: 1_000 });
    return vi.mocked(untilIdle).mock.calls.splice(0)[0]![1].timeoutMs;
  };
  vi.mocked(untilIdle).mockClear();
  await order();
  expect([await limitOfWait(), await limitOfWait()]).toEqual([1_000, 250]);
  gate.resolve();
  await guest.idle();
  await vi.waitUntil(async () => (await limitOfWait()) === 1_000, 30_000);
});
