import { createDeduplicator, type LeaseStore, memoryStore } from '@sendonce/consumer-dedup';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type ConsumerOptions, createConsumer, messagesOf } from '../index.ts';

const logger = { info() {}, warn() {} };
const otherHandler = (): void => {};

/** Starts the group `billing` on the topic `orders`. Further consumers differ from it only in the options that they are given. */
async function billing(own: Partial<ConsumerOptions> = {}) {
  const kafka = createMemoryCluster({ topics: { orders: { partitions: 2 }, refunds: {}, 'orders.dlq': {} } });
  const invoice = vi.fn();
  const common = { groupId: 'billing', topics: ['orders'], groupProtocol: 'classic', heartbeatIntervalMs: 20 } as const;
  async function consume(options: Partial<ConsumerOptions> = {}) {
    const transport = kafka.transport();
    const consumer = await createConsumer({ ...common, transport, logger, handle: invoice, ...own, ...options });
    onTestFinished(() => consumer.close({ timeoutMs: 0 }));
    return consumer;
  }
  /** Sends an order to each partition, and waits until these groups have consumed them. */
  async function order(...groupIds: string[]): Promise<void> {
    await using producer = await createProducer({ transport: kafka.transport(), logger });
    for (const partition of [0, 1])
      await producer.send({ topic: 'orders', partition, value: '', headers: { 'idempotency-key': `${partition}` } });
    for (const groupId of groupIds) await kafka.untilConsumed(groupId, { timeoutMs: 60_000 });
  }
  return { kafka, common, invoice, consume, order, first: await consume({ commitIntervalMs: 0 }) };
}

describe('a second handler in a group', () => {
  test('is refused, and with its own groupId each handler gets every event', async () => {
    const { kafka, invoice, consume, order } = await billing();
    const [mail, transport] = [vi.fn(), kafka.transport()];
    await expect(consume({ handle: mail, transport })).rejects.toMatchObject({
      code: 'CONFIG',
      message: expect.stringMatching(/"billing" already reads topic "orders".*another handler.*its own groupId/),
    });
    await expect(transport.metadata([])).rejects.toMatchObject({ code: 'CLOSED' });
    await consume({ handle: mail, groupId: 'mail', commitIntervalMs: 0 });
    await order('billing', 'mail');
    expect([invoice, mail].map(({ mock }) => mock.calls.length)).toEqual([2, 2]);
  });

  test.each([
    ['one of several topics', { topics: ['refunds', 'orders'], handle: otherHandler }, {}],
    ['a pattern', { topics: [/^ord/], handle: otherHandler }, {}],
    ["a topic of the first one's pattern", { topics: ['orders'], handle: otherHandler }, { topics: [/^ord/] }],
    ['the same pattern', { handle: otherHandler }, { topics: [/^ord/] }],
    ['batches', { handle: undefined, handleBatch: otherHandler }, {}],
  ])('is refused with %s', async (_, second, first) => {
    await expect((await billing(first)).consume(second)).rejects.toThrow('another handler');
  });

  test('is refused if both start at once, and have the same code', async () => {
    const { consume } = await billing();
    const starts = await Promise.allSettled([1, 2].map((nth) => consume({ groupId: 'mail', handle: () => nth })));
    expect(starts.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  });

  test('is accepted for another topic, cluster or clientId, as is the same function', async () => {
    const { kafka, consume } = await billing();
    await consume();
    await consume({ handle: otherHandler, topics: ['refunds'] });
    await consume({ handle: otherHandler, transport: createMemoryCluster().transport() });
    await consume({ handle: otherHandler, transport: kafka.transport({ clientId: 'second' }) });
  });

  test('is accepted while the first consumer closes', async () => {
    const { first, consume } = await billing();
    await Promise.all([first.close(), consume({ handle: otherHandler })]);
  });

  test("is accepted once the first one's transport is closed, as by a test that kills it", async () => {
    const { kafka, consume } = await billing();
    const transport = kafka.transport();
    await consume({ groupId: 'mail', transport });
    await transport.close();
    await consume({ groupId: 'mail', handle: otherHandler });
  });

  test('may be a loop beside another loop, but not beside a handler', async () => {
    const { kafka, common, order } = await billing();
    const loop = (groupId: string) => messagesOf({ ...common, groupId, transport: kafka.transport(), logger });
    await expect(loop('billing').next()).rejects.toThrow('another handler');
    await order();
    const loops = [loop('export'), loop('export')];
    const firsts = await Promise.all(loops.map((each) => each.next()));
    await Promise.all(loops.map((each) => each.return()));
    expect(firsts).toMatchObject([{ done: false }, { done: false }]);
  });
});

describe("a second group in a deduplicator's namespace", () => {
  let store: LeaseStore;
  beforeEach(() => {
    store = memoryStore();
  });
  const dedupWith = (options = {}) => createDeduplicator({ store, namespace: 'shop', ...options });

  test.each([
    ['its own namespace', { namespace: 'mail' }, 4],
    ['allowSharedNamespace', { allowSharedNamespace: true }, 2],
  ])('is refused, even with from, and accepted with %s', async (_, options, effects) => {
    const { invoice, consume, order } = await billing({ dedup: dedupWith() });
    for (const more of [{}, { from: new Date(0) }, { topics: [/^ord/] }]) {
      await expect(consume({ groupId: 'mail', ...more })).rejects.toMatchObject({
        code: 'SHARED_NAMESPACE',
        message: expect.stringMatching(/Give "mail" its own namespace.*allowSharedNamespace/),
      });
    }
    await consume({ groupId: 'mail', dedup: dedupWith(options), commitIntervalMs: 0 });
    await order('billing', 'mail');
    expect(invoice).toHaveBeenCalledTimes(effects);
  });

  test.each(['topic', 'namespace'])(
    'is accepted for another topic or store, or after a close, with scope %s',
    async (scope) => {
      const { first, consume } = await billing({ dedup: dedupWith({ scope }) });
      await consume({ groupId: 'refunding', topics: ['refunds'] });
      const originalTopics = scope === 'topic' ? { 'orders.dlq': 'orders' } : undefined;
      await consume({ groupId: 'repair', topics: ['orders.dlq'], dedup: dedupWith({ scope, originalTopics }) });
      await consume({ groupId: 'mail', dedup: dedupWith({ store: memoryStore() }) });
      await first.close();
      await consume({ groupId: 'invoicing' });
    },
  );
});
