import { offsetCommit, offsetFetch } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { onTestFinished } from 'vitest';
import { logger, sendonce } from './command.testkit.ts';

const topic = 'billing.dlq';
const groupId = `${topic}.return`;
const resolutionsTopic = `__sendonce-resolutions.${topic}`;
const requestOptions = { timeoutMs: 30_000, connection: 'offsets' };

async function startSite() {
  const kafka = createMemoryCluster({ brokers: 1, topics: { orders: {}, [topic]: {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  const transport = kafka.transport();
  const producer = await createProducer({ transport, logger });
  onTestFinished(() => producer.close());
  const environment = { KAFKA_BROKERS: address.brokers.join() };
  const run = (args: string) => sendonce(`dead-letters ${args} ${topic}`, environment);
  return {
    kafka,
    transport,
    producer,
    environment,
    run,
    replayed: () => kafka.records('orders').map(({ key }) => String(key)),
    /** Returns each listed dead letter's record key, followed by its state if that is shown. */
    async listed(args = 'list'): Promise<string[]> {
      const lines = (await run(`${args} --json`)).out.split('\n').slice(0, -1);
      return lines.map((line) => JSON.parse(line)).map(({ key, state = '' }) => `${key} ${state}`.trim());
    },
  };
}

/**
 * Starts a cluster with the dead letters `a` to `d`, of which `c` is discarded, and a mirror of it. As MirrorMaker does, it gives the replay
 * group a translated offset with the original metadata.
 */
export async function mirroredDeadLetters({ copiesResolutions = false, translatedOffset = 3n } = {}) {
  const [source, mirror] = [await startSite(), await startSite()];
  const origin = { 'parked-topic': 'orders', 'parked-partition': '0', 'parked-group': 'billing' };
  for (const [offset, key] of ['a', 'b', 'c', 'd'].entries())
    await source.producer.send({ topic, key, value: key, headers: { ...origin, 'parked-offset': `${offset}` } });
  await source.run('discard --key c');

  if (copiesResolutions) mirror.kafka.createTopic(resolutionsTopic, { configs: { 'cleanup.policy': 'compact' } });
  for (const name of copiesResolutions ? [topic, resolutionsTopic] : [topic])
    for (const { key, value, headers, timestamp } of source.kafka.records(name))
      await mirror.producer.send({ topic: name, key, value, headers, timestamp });
  const fetched = await source.transport.request(
    1,
    offsetFetch,
    { groups: [{ groupId, topics: null }] },
    requestOptions,
  );
  const committedMetadata = fetched.body.groups[0]!.topics[0]!.partitions[0]!.metadata;
  const partitions = [{ partitionIndex: 0, committedOffset: translatedOffset, committedMetadata }];
  await mirror.transport.request(1, offsetCommit, { groupId, topics: [{ name: topic, partitions }] }, requestOptions);
  return { source, mirror };
}
