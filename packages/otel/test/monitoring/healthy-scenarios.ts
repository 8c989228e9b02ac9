import { createProducer } from '@sendonce/producer-core';
import { addRow, connected, deduplicator, payment, startConsumer, startProducer, startRelay } from './parts.ts';
import { about, type Scenario } from './scenario.ts';

const notLeader = 6;

export const healthyScenarios: Readonly<Record<string, Scenario>> = {
  'two instances publish and consume, and one of them restarts': {
    hasPeer: true,
    async start(process) {
      const { world } = process;
      await startRelay(process);
      await startConsumer(process, { dedup: deduplicator(process) });
      await addRow(world, { ...payment, delayMs: 86_400_000 });
      process.repeat(30_000, () => addRow(world, payment));
    },
    alerts: [],
    panels: {
      'Records sent': [about(2 / 30)],
      'Free buffer memory': [1],
      Members: [2, 2],
      Partitions: [2, 0, 0],
      Relays: [1, 0],
      Backlog: [null, 0, [2, 3]],
      'Store latency, p99': [[1e-6, 0.001]],
      'Queue time, p99': [[1e-6, 0.005]],
    },
  },
  'a leader election takes forty seconds': {
    async start(process) {
      const producer = await startProducer(process);
      process.repeat(2_000, () => producer.send({ ...payment, partition: 0 }));
    },
    begin({ cluster, wait }) {
      cluster.faults.injectError(notLeader, { times: Number.POSITIVE_INFINITY });
      void wait(40_000).then(() => cluster.faults.clear());
    },
    alerts: [],
    panels: { 'Records sent': [about(0.5)] },
  },
  'Kafka transactions commit': {
    async start({ world, telemetry, own, repeat }) {
      const producer = own(
        await createProducer({ ...connected(world), transactionalId: 'billing', hooks: telemetry.producerHooks }),
      );
      repeat(8_000, () =>
        producer.transaction(async (transaction) => {
          await transaction.send(payment);
          await world.wait(2_000);
        }),
      );
    },
    alerts: [],
    panels: {
      Transactions: [about(0.1)],
      'Transaction duration': [
        [1, 2.5],
        [1, 2.5],
      ],
    },
  },
};
