import { createProducer, type LogEntry } from '@sendonce/producer-core';
import { expect, test } from 'vitest';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Loss = (cluster: SimulatedGroup['cluster'], send: () => Promise<void>) => unknown;

const uncleanElection: Loss = async (cluster, send) => {
  const partition = cluster.partition('payments', 0);
  const leader = cluster.broker(partition.leader);
  const follower = cluster.broker(partition.replicas.find((id) => id !== partition.leader)!);
  follower.kill();
  await send();
  leader.kill();
  follower.restart();
  partition.uncleanElection();
  leader.restart();
};

const recreation: Loss = (cluster) => {
  cluster.deleteTopic('payments');
  cluster.createTopic('payments');
};

test.for<[string, Loss, string, string]>([
  ['an unclean election', uncleanElection, 'SENDONCE_DATA_LOSS_SUSPECTED', 'SENDONCE_LOG_TRUNCATED'],
  ['a recreated topic', recreation, 'SENDONCE_TOPIC_RECREATED', 'SENDONCE_TOPIC_RECREATED'],
  ['a replaced cluster', (cluster) => cluster.replace(), 'SENDONCE_CLUSTER_CHANGED', 'SENDONCE_CLUSTER_CHANGED'],
])('after %s, the producer and the consumer say how to find the lost events', async ([, lose, ...codes]) => {
  const group = new SimulatedGroup(1, {
    brokers: 3,
    topics: { payments: { replicationFactor: 2, minInsyncReplicas: 1 } },
  });
  const { cluster, runtime } = group;
  const logs: [LogEntry[], LogEntry[]] = [[], []];
  await group.play(async () => {
    await using producer = await createProducer({
      transport: cluster.transport(),
      runtime,
      logger: (entry) => void logs[0].push(entry),
    });
    await group.consume({ handle() {}, logger: (entry) => void logs[1].push(entry) });
    const send = async (): Promise<void> => {
      await producer.send({ topic: 'payments', value: 'paid' });
      await group.pause(60_000);
    };
    await send();
    await lose(cluster, send);
    await group.pause(60_000);
    // The send that reveals a loss may itself end with an unknown delivery status.
    await send().catch((error) => expect(error).toMatchObject({ code: 'UNCERTAIN' }));
  });
  const advice = /If the records came through an outbox .*outbox\.keepSentMs.*sendonce outbox verify/;
  for (const [index, log] of logs.entries())
    expect(log.find(({ code }) => code === codes[index])?.message).toMatch(advice);
});
