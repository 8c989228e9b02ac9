import { createClient } from '@sendonce/client';
import { untilIdle } from '@sendonce/client/internal';
import { withResolvers } from '@sendonce/kafka-protocol/common';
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

test('idle() resolves beside a client at the bed’s address that is blocked or paused', async () => {
  const gate = withResolvers<void>();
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
  const gate = withResolvers<void>();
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
