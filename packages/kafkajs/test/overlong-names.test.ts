import original from 'kafkajs-original';
import { expect, onTestFinished, test } from 'vitest';
import { Kafka } from '../src/index.ts';
import { startCluster } from './cluster.testkit.ts';

const start = () => startCluster({ ...original, Kafka });
const overlong = 'x'.repeat(32_768);
const messages = [{ value: 'a' }];
const invalidTopic = { type: 'INVALID_TOPIC_EXCEPTION' };
const refusalOf = (field: string) => ({
  name: 'KafkaJSNonRetriableError',
  message: expect.stringContaining(`${field} must be at most 32767 bytes long`),
});

test('a producer refuses names that the protocol cannot carry, and goes on', async () => {
  const { connect, values } = await start();
  await expect((await connect()).send({ topic: overlong, messages })).rejects.toMatchObject(invalidTopic);
  await expect(connect({ transactionalId: overlong })).rejects.toMatchObject(refusalOf('transactionalId'));

  const tx = await (await connect({ transactionalId: 'shop' })).transaction();
  const topics = [{ topic: 'one', partitions: [{ partition: 0, offset: '1' }] }];
  await expect(tx.sendOffsets({ consumerGroupId: overlong, topics })).rejects.toMatchObject(
    refusalOf('consumerGroupId'),
  );
  await tx.send({ topic: 'one', messages });
  await tx.commit();
  expect(values()).toEqual(['a']);
});

test('a consumer refuses topics and offset metadata that the protocol cannot carry', async () => {
  const { client } = await start();
  const consumer = client().consumer({ groupId: 'g' });
  onTestFinished(() => consumer.disconnect());
  await consumer.connect();
  await expect(consumer.subscribe({ topic: overlong })).rejects.toMatchObject(invalidTopic);
  const commit = { topic: 'one', partition: 0, offset: '1', metadata: overlong };
  await expect(consumer.commitOffsets([commit])).rejects.toMatchObject(refusalOf('metadata'));
});

test.each([
  ['groupId', { groupId: overlong }],
  ['rack', { groupId: 'g', rackId: overlong }],
])('a consumer with an overlong %s crashes at once, without a restart', async (field, config) => {
  const { client } = await start();
  const consumer = client().consumer(config);
  onTestFinished(() => consumer.disconnect());
  const crash = new Promise((resolve) => consumer.on(consumer.events.CRASH, ({ payload }) => resolve(payload)));
  await consumer.subscribe({ topic: 'one' });
  await consumer.run({ eachMessage: async () => {} });
  expect(await crash).toMatchObject({ error: { ...refusalOf(field), name: 'ConfigError' }, restart: false });
});
