import { expect, it, vi } from 'vitest';
import { start, usePGlite } from '../testkit/service.testkit.ts';

const postgres = usePGlite();

it('NOT_IDLE says that a partition with events left is paused', async () => {
  const { sendonce } = await start();
  const consumer = await sendonce.consume({ groupId: 'mail', topics: ['invoices'], handle() {} });
  await sendonce.idle();
  consumer.pause();
  await sendonce.idle();
  await sendonce.publish({ topic: 'invoices', value: 'a' });
  // On a busy machine, the time can run out before idle() has read the offsets.
  await vi.waitFor(
    () => expect(sendonce.idle({ timeoutMs: 100 })).rejects.toThrow('left in invoices-0, which is paused.'),
    10_000,
  );
  consumer.resume();
  await sendonce.idle();
});

it('the warning of a missing topic says that events in the outbox keep waiting', async () => {
  const { sendonce, logs, warnings } = await start({ postgres });
  await sendonce.publish({ topic: 'absent', value: 'a' });
  await vi.waitUntil(() => warnings().includes('SENDONCE_TOPIC_MISSING'), 20_000);
  const { message } = logs.find(({ code }) => code === 'SENDONCE_TOPIC_MISSING');
  expect(message).toContain('events in an outbox wait without limit');
});
