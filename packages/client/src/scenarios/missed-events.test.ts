import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { createClient } from '../index.ts';

test('H1: health() gives the offsets that Kafka has deleted unread as a reason, and stays live and ready', async () => {
  const kafka = createMemoryCluster({ topics: { orders: {} } });
  await using sendonce = await createClient({ kafka, logger() {} });
  const options = { groupId: 'billing', topics: ['orders'], handle() {} };
  const first = await sendonce.consume(options);
  await first.ready();
  await first.close();
  for (const value of ['a', 'b', 'c']) await sendonce.publish({ topic: 'orders', value });
  kafka.partition('orders', 0).deleteRecordsBefore(2);
  await sendonce.consume(options);
  await sendonce.idle();
  expect(sendonce.health()).toMatchObject({
    isLive: true,
    isReady: true,
    reasons: [
      expect.stringContaining('Group billing: partition orders-0: The group has missed 2 offsets from offset 0'),
    ],
  });
});
