import { createProducer, createProducerPool, type Producer } from '@sendonce/producer-core';
import type { MemoryCluster } from '@sendonce/transport-memory';
import { narrateProducerState } from '../cluster-views.ts';
import { startCluster } from '../one-broker.ts';
import { payment, payments, topic } from '../payments.ts';
import { retire } from '../retire.ts';
import type { Stage } from '../stage.ts';

const requests = 50;

export async function longLivedPool(stage: Stage): Promise<void> {
  stage.say(
    `5. A long-lived pool gives the whole process one producer, since a broker remembers each producer ID for a day. ${requests} HTTP requests each send a payment.`,
  );
  const connect = (cluster: MemoryCluster): Promise<Producer> =>
    createProducer({ transport: cluster.transport(), runtime: stage.runtime });

  const shared = startCluster(stage);
  const pool = createProducerPool({ create: () => connect(shared), runtime: stage.runtime });
  for (const each of payments(0, requests - 1)) await pool.send(each);
  await retire(stage, pool);
  narrateProducerState(stage, shared);
  stage.checkEqual('the broker remembers one producer ID', shared.partition(topic, 0).producerState().length, 1);

  const separate = startCluster(stage);
  const producers: Producer[] = [];
  for (let number = 0; number < requests; number += 1) {
    const producer = await connect(separate);
    producers.push(producer);
    await producer.send(payment(number));
  }
  await retire(stage, ...producers);
  stage.checkBadOutcome(
    `without it, each request has its own producer, and the broker remembers ${requests} producer IDs`,
    separate.partition(topic, 0).producerState().length,
    requests,
  );
}
