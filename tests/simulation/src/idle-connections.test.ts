import { createProducer } from '@sendonce/producer-core';
import { describe, expect, test, vi } from 'vitest';
import { payment, SharedBroker } from './testkit/shared-broker.testkit.ts';

describe.each([
  { idleLimitMs: 240_000, options: {} },
  { idleLimitMs: 60_000, options: { connectionMaxIdleMs: 50_000 } },
  { idleLimitMs: 60_000, options: { connectionMaxIdleMs: 1 } },
])(
  'with $options, after a load balancer has dropped the connections that were idle for $idleLimitMs ms',
  ({ idleLimitMs, options }) => {
    test('a transaction commits at once', async () => {
      const broker = Object.assign(new SharedBroker(), { idleLimitMs });
      const { runtime } = broker;
      const producer = await runtime.runUntilSettled(
        createProducer({
          transport: broker.transport(options),
          transactionalId: 'billing-1',
          runtime,
          logger: () => {},
        }),
      );
      const pay = () => broker.secondsOf(producer.transaction((tx) => tx.send(payment)));
      await pay();
      await runtime.advance(idleLimitMs + 10_000);
      expect(await pay()).toBeLessThan(3);
    });

    test.each([{ requestTimeoutMs: 60_000 }, { acks: 'none', idempotence: false }] as const)(
      'a send with %j arrives at once',
      async (own) => {
        const broker = Object.assign(new SharedBroker(), { idleLimitMs });
        const producer = await broker.producer({ transport: broker.transport(options), ...own });
        await broker.runtime.advance(idleLimitMs + 10_000);
        expect(await broker.secondsOf(producer.send(payment))).toBeLessThan(3);
        await broker.runtime.advance(100);
        expect(broker.cluster.records('payments')).toHaveLength(2);
      },
    );
  },
);

test.each([{}, { acks: 'none', idempotence: false }] as const)(
  'a connection in use is kept, with %j',
  async (options) => {
    const broker = new SharedBroker();
    const producer = await broker.producer(options);
    const toLeader = broker.accepted.at(-1)!;
    for (let count = 0; count < 3; count++) {
      await broker.runtime.advance(170_000);
      await broker.secondsOf(producer.send(payment));
    }
    expect(toLeader.destroyed).toBe(false);
  },
);

test('a connection that waits for a response is not idle', async () => {
  const broker = new SharedBroker();
  const transport = broker.transport({ connectionMaxIdleMs: 1_500 });
  await broker.secondsOf(transport.connect());
  broker.cluster.faults.delay({ api: 'metadata' }, { replyMs: 2_500 });
  const slow = transport.metadata([]);
  await broker.runtime.advance(2_000);
  await broker.secondsOf(Promise.all([slow, transport.metadata([])]));
  expect(broker.accepted).toHaveLength(1);
});

test.each([
  { connectionMaxIdleMs: undefined, areClosed: [true, false] },
  { connectionMaxIdleMs: Number.POSITIVE_INFINITY, areClosed: [false] },
])(
  'with a limit of $connectionMaxIdleMs, idleness causes no service discovery',
  async ({ connectionMaxIdleMs, areClosed }) => {
    const broker = new SharedBroker();
    const brokers = vi.fn(async () => broker.address);
    const transport = broker.transport({ brokers, connectionMaxIdleMs });
    await broker.secondsOf(transport.connect());
    brokers.mockRejectedValue(new Error('The registry is down.'));
    await broker.runtime.advance(300_000);
    await broker.secondsOf(Promise.all([transport.metadata([]), transport.metadata([])]));
    expect(broker.accepted.map(({ destroyed }) => destroyed)).toEqual(areClosed);
  },
);
