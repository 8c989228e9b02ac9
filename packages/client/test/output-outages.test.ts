/** Without Postgres, a handler's `publish` meets an outage of its topic. */
import type { HandlerHost } from '@sendonce/consumer/internal';
import { RunningItems } from '@sendonce/foundation';
import { DeliveryError, type Producer } from '@sendonce/producer-core';
import { until } from '@sendonce/test-services/until';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createClient } from '../src/index.ts';
import { HandlerSends } from '../src/publishing/handler-sends.ts';

const NOT_ENOUGH_REPLICAS = 19;
const group = { groupId: 'mail', topics: ['orders'], deadLetterTopic: 'dlq' };

async function setUp() {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, mailed: {}, other: {}, dlq: {} } });
  const producer = { deliveryTimeoutMs: 300, requestTimeoutMs: 250, maxBlockMs: 1_000 };
  const sendonce = await createClient({ kafka, producer, logger() {} });
  onTestFinished(() => sendonce.close({ timeoutMs: 1_000 }));
  await sendonce.publish({ topic: 'orders', key: 'k', value: 'order' });
  kafka.faults.injectError(NOT_ENOUGH_REPLICAS, { topic: 'mailed', times: Number.POSITIVE_INFINITY });
  return {
    kafka,
    sendonce,
    values: (topic: string) => kafka.records(topic).map(({ value }) => String(value)),
    timeouts: (count: number) =>
      until(() => expect(sendonce.producer.stats().recordsNotStored).toBeGreaterThanOrEqual(count)),
  };
}

it('the handler runs once, and its event is sent as it was at the call', async () => {
  const { kafka, sendonce, values, timeouts } = await setUp();
  let mails = 0;
  await sendonce.consume({
    ...group,
    attempts: 1,
    async handle() {
      mails++;
      const value = Buffer.from('sent');
      const publishing = sendonce.publish({ topic: 'mailed', value });
      value.fill('x');
      await publishing;
    },
  });
  await timeouts(2);
  kafka.faults.clear();
  await sendonce.idle();
  expect([mails, values('mailed'), values('dlq')]).toEqual([1, ['sent'], []]);
});

it.each([{ retryDelaysMs: [1] }, { holdKeys: true }])(
  'with %j, other events go on, and the event does not become a dead letter',
  async (options) => {
    const { kafka, sendonce, values, timeouts } = await setUp();
    await sendonce.publish({ topic: 'orders', key: 'other', value: 'later' });
    await sendonce.consume({
      ...group,
      ...options,
      handle: ({ key, value }, { publish }) => publish({ topic: String(key) === 'k' ? 'mailed' : 'other', value }),
    });
    await until(() => expect(values('other')).toEqual(['later']));
    await timeouts(4);
    kafka.faults.clear();
    await sendonce.idle();
    expect([values('mailed'), values('dlq')]).toEqual([['order'], []]);
  },
);

it('while the whole cluster is down, stepping aside would help no event, so the publish waits', async () => {
  const timeout = new DeliveryError('Timed out.', { code: 'DELIVERY_TIMEOUT' } as never);
  const send = vi.fn().mockRejectedValueOnce(timeout).mockResolvedValue({});
  const producer = { send, health: () => ({ blocked: [{ name: 'the cluster' }] }) } as unknown as Producer;
  const handled = {
    host: { running: new RunningItems() } as unknown as HandlerHost,
    mayStepAside: true,
    headers: () => [],
  };
  const sends = new HandlerSends(producer, handled, new AbortController().signal, () => true);
  await sends.send([{ topic: 'mailed', value: 'x' }]);
  expect(send).toHaveBeenCalledTimes(2);
});

it('the latest event of a record key stays its last, and another topic does not wait', async () => {
  const { kafka, sendonce, values, timeouts } = await setUp();
  await sendonce.consume({
    ...group,
    async handle(_, { publish }) {
      const first = publish({ topic: 'mailed', key: 'k', value: 'old' });
      await publish({ topic: 'other', value: 'meanwhile' });
      await timeouts(1);
      kafka.faults.clear();
      await Promise.all([first, publish({ topic: 'mailed', key: 'k', value: 'new' })]);
    },
  });
  await sendonce.idle();
  expect([values('mailed').slice(-2), values('other')]).toEqual([['old', 'new'], ['meanwhile']]);
});

it('close ends the wait, and leaves the event to the next consumer', async () => {
  const { kafka, sendonce, values, timeouts } = await setUp();
  const consumer = await sendonce.consume({
    ...group,
    attempts: 1,
    handle: (_, { publish }) => publish({ topic: 'mailed', value: 'sent' }),
  });
  await timeouts(1);
  await consumer.close({ timeoutMs: 600_000 });
  kafka.faults.clear();
  await sendonce.consume({ ...group, handle: (_, { publish }) => publish({ topic: 'mailed', value: 'next' }) });
  await sendonce.idle();
  expect([values('mailed'), values('dlq')]).toEqual([['next'], []]);
});

it('the wait is described with its topic and cause', async () => {
  const { sendonce } = await setUp();
  const running = new RunningItems<{ readonly description: string }>();
  const stop = new AbortController();
  const host = { running, markAsOutage() {} } as unknown as HandlerHost;
  const handled = { host, mayStepAside: false, headers: () => [] };
  const sending = new HandlerSends(sendonce.producer, handled, stop.signal, () => true).send([
    { topic: 'mailed', value: 'x' },
  ]);
  await until(() => expect([...running][0]!.description).toMatch(/waits for topic "mailed".*NOT_ENOUGH_REPLICAS/));
  stop.abort();
  await expect(sending).rejects.toMatchObject({ code: 'DELIVERY_TIMEOUT' });
  expect([...running]).toEqual([]);
});

it('a topic that does not exist still fails the handler, and a caller outside a handler still gets the timeout', async () => {
  const { sendonce, values } = await setUp();
  await sendonce.consume({
    ...group,
    attempts: 1,
    handle: (_, { publish }) => publish({ topic: 'maild', value: 'x' }),
  });
  await expect(sendonce.publish({ topic: 'mailed', value: 'x' })).rejects.toMatchObject({ code: 'DELIVERY_TIMEOUT' });
  await until(() => expect(values('dlq')).toEqual(['order']));
});
