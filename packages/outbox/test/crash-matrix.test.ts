import { createTopics, readAllRecords } from '@sendonce/test-services';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { type Broker, testCrashes } from './crash-matrix.testkit.ts';

async function startMemoryBroker(): Promise<Broker> {
  const address = await createMemoryCluster().listen();
  return {
    bootstrap: address.brokers,
    createTopic: (topic) => createTopics(address.brokers, [topic]),
    readAll: (topic) => readAllRecords(address.brokers, topic),
    stop: () => address.close(),
  };
}

testCrashes(startMemoryBroker, [
  { step: 'before a delete', signal: 'SIGKILL', via: 'Postgres' },
  { step: 'before a send', signal: 'SIGSTOP', via: 'PgBouncer' },
]);
