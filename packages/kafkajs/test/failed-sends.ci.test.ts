import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Producer } from 'kafkajs-original';
import { describe, expect, test } from 'vitest';
import { eventually } from './cluster.testkit.ts';
import { eventsOf, libraries, startGroup } from './consumers.testkit.ts';

const library = libraries.alias;
const output = { topic: 'two', messages: [{ value: 'output', partition: 0 }] };
const times = Number.POSITIVE_INFINITY;

async function sendInTransaction(producer: Producer): Promise<void> {
  const transaction = await producer.transaction();
  try {
    await transaction.send(output);
    await transaction.commit();
  } finally {
    if (transaction.isActive()) await transaction.abort();
  }
}

describe('a handler throws its producer’s error', () => {
  /** Resolves at the consumer's first crash. The broker refuses the requests of `api` until then. */
  async function crash(
    api: 'produce' | 'initProducerId' | 'endTxn',
    errorName: keyof typeof protocolErrorCodes,
    handle: (producer: Producer) => Promise<unknown> = (producer) => producer.send(output),
    match: { readonly partition?: number } = {},
  ) {
    const { brokers, cluster, collect, connect, member, send, values } = await startGroup(library);
    await send([0]);
    const retry = { retries: 1, initialRetryTime: 5 };
    const client = { brokers, retry, connectionTimeout: 30_000, requestTimeout: 1_000 };
    const kafka = new library.Kafka({ ...client, logLevel: library.logLevel.NOTHING });
    const producer = await connect({ transactionalId: 'billing' }, kafka);
    cluster.faults.injectError(protocolErrorCodes[errorName], { api, times, ...match });
    const consumer = await member({ retry });
    const crashes = eventsOf(consumer, 'CRASH');
    consumer.on(consumer.events.CRASH, () => cluster.faults.clear());
    const handled = await collect(consumer, { eachMessage: async () => void (await handle(producer)) });
    await eventually(() => crashes.length).toBeGreaterThan(0);
    return { restart: crashes[0]!.restart, handled, values };
  }

  test.each([
    ['produce', 'NOT_ENOUGH_REPLICAS', undefined],
    ['initProducerId', 'COORDINATOR_LOAD_IN_PROGRESS', sendInTransaction],
  ] as const)('the consumer restarts after %s has used up its retries on %s', async (api, errorName, handle) => {
    const { restart, handled, values } = await crash(api, errorName, handle);
    expect(restart).toBe(true);
    await eventually(() => [handled, values('two')]).toEqual([[0], ['output']]);
  });

  test('the consumer stays stopped if the message may have been stored', async () => {
    expect((await crash('produce', 'NOT_ENOUGH_REPLICAS_AFTER_APPEND')).restart).toBe(false);
  });

  test('the consumer stays stopped if another partition has stored its part of the send', async () => {
    const messages = [0, 1].map((partition) => ({ value: 'output', partition }));
    const handle = (producer: Producer) => producer.send({ topic: 'two', messages });
    const { restart, values } = await crash('produce', 'NOT_ENOUGH_REPLICAS', handle, { partition: 1 });
    expect([restart, values('two')]).toEqual([false, ['output']]);
  });

  test('the consumer stays stopped after a permanent error', async () => {
    expect((await crash('produce', 'INVALID_REQUIRED_ACKS')).restart).toBe(false);
  });

  test('the consumer stays stopped if the coordinator’s errors leave the outcome of a commit unknown', async () => {
    expect((await crash('endTxn', 'COORDINATOR_NOT_AVAILABLE', sendInTransaction)).restart).toBe(false);
  });
});
