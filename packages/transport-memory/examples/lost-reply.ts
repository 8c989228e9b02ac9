import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster } from '@sendonce/transport-memory';

const cluster = createMemoryCluster({ brokers: 3, topics: { payments: { replicationFactor: 3 } } });
const producer = await createProducer({ transport: cluster.transport() });

cluster.faults.loseReply({ topic: 'payments' }); // the write succeeds, but its response is lost
const { offset } = await producer.send({ topic: 'payments', value: 'payment of 12.50' });
console.log(offset, cluster.dump('payments', 0).length); // 0n 1: sent twice, stored once

cluster.broker(cluster.partition('payments', 0).leader).kill(); // a follower takes over, with the producer state
cluster.faults.injectError('NOT_ENOUGH_REPLICAS'); // and refuses the first attempt
await producer.send({ topic: 'payments', value: 'payment of 7.20' });
await producer.close();
