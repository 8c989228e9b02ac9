import { createProducer, createProducerPool, createTransactionPool } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { SmallCluster } from './testkit/small-cluster.testkit.ts';

const topics = { orders: {} };
const order = { topic: 'orders', value: 'a' };
const message = expect.stringContaining('create the transport inside create');

test('C16: a pool whose transport was made outside create works until it needs a second producer, and then names the remedy', async () => {
  const fixture = new SmallCluster({ brokers: 1, topics });
  await fixture.play(async () => {
    const { runtime, cluster } = fixture;
    const poolOn = (options = fixture.producerOptions()) =>
      createProducerPool({ runtime, create: () => createProducer(options) });
    await using working = poolOn();
    await working.send(order);
    expect(fixture.values('orders')).toEqual(['a']);

    await using pool = poolOn();
    cluster.broker(1).kill();
    await expect(pool.send(order)).rejects.toMatchObject({ code: 'NO_PRODUCER', cause: { kind: 'unreachable' } });
    cluster.broker(1).restart();
    const cause = { name: 'TransportError', kind: 'closed', code: 'CLOSED' };
    await expect(pool.send(order)).rejects.toMatchObject({ code: 'NO_PRODUCER', retriable: false, message, cause });
    expect(pool.health()).toMatchObject({ canSend: false, reason: message });
  });
});

test('X6: so does a transaction pool, once one of its producers has closed their common transport', async () => {
  const fixture = new SmallCluster({ brokers: 1, topics });
  await fixture.play(async () => {
    const options = fixture.producerOptions();
    await using pool = await createTransactionPool({
      transactionalIdPrefix: 'billing',
      size: 1,
      runtime: fixture.runtime,
      create: (transactionalId) => createProducer({ ...options, transactionalId }),
    });
    const sendOne = () => pool.transaction((tx) => tx.send(order));
    await sendOne();
    await options.transport.close();
    await expect(sendOne()).rejects.toMatchObject({ code: 'TRANSACTION_ABORTED', message });
    await expect(sendOne()).rejects.toMatchObject({ code: 'COORDINATOR_UNREACHABLE', message });
  });
});
