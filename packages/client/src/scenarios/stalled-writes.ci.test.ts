import { platformRuntime } from '@sendonce/foundation';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test, vi } from 'vitest';
import { order, start, usePGlite } from '../testkit/service.testkit.ts';

const db = usePGlite();
const likeKafka4 = () => createMemoryCluster({ topics: { orders: {} } });
const twoHoursAhead = Object.create(platformRuntime, { wallClockMs: { value: () => Date.now() + 7_200_000 } });

test('a clock that is two hours ahead is named in the error of publish', async () => {
  const { sendonce } = await start({ kafka: likeKafka4(), producer: { runtime: twoHoursAhead } });
  await expect(sendonce.publish(order('a'))).rejects.toThrow(/INVALID_TIMESTAMP.*correct this host's clock/);
});

test('a clock that is two hours ahead is named by health while events wait in the outbox', async () => {
  const { sendonce } = await start({ kafka: likeKafka4(), postgres: db, producer: { runtime: twoHoursAhead } });
  await sendonce.publish(order('a'));
  await vi.waitFor(() => expect(sendonce.health().reasons.join()).toMatch(/orders.*correct this host's clock/), 10_000);
});

test('a partition that takes no events while the others do is reported once, and the client stays ready', async () => {
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 2 } } });
  const { sendonce, warnings } = await start({ kafka, postgres: db });
  kafka.faults.injectError(19, { topic: 'orders', partition: 0, times: Infinity });
  await sendonce.publish({ ...order('a'), partition: 0 });
  await vi.waitFor(
    async () => {
      await sendonce.publish({ ...order('b'), partition: 1 });
      expect(warnings()).toContain('SENDONCE_OUTBOX_BLOCKED');
    },
    { timeout: 40_000, interval: 500 },
  );
  expect(sendonce.health()).toMatchObject({
    isLive: true,
    isReady: true,
    reasons: [expect.stringMatching(/^Outbox: Topic orders is blocked: .*NOT_ENOUGH_REPLICAS \(19\) for orders-0/)],
    relay: { canPublish: true, blockedTopics: [{ topic: 'orders' }] },
  });

  kafka.faults.clear();
  await sendonce.idle();
  expect(sendonce.health().reasons).toEqual([]);
}, 60_000);
