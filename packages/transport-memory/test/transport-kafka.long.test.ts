import { selectConformanceCases } from '@sendonce/producer-core/testing';
import { platformRuntime } from '@sendonce/producer-core/transport';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { describe, it } from 'vitest';
import { createMemoryCluster } from '../src/index.ts';
import { capabilities, environmentOf } from '../src/testkit/conformance-environment.testkit.ts';

describe('T5: transport-kafka passes the suite on this broker too, by the wire', () => {
  it.concurrent.each(selectConformanceCases(capabilities).applicable)('$name', async (conformanceCase) => {
    const cluster = createMemoryCluster({ brokers: 3, transactionTimeoutCheckMs: 200 });
    await using address = await cluster.listen();
    const down = await createMemoryCluster().listen();
    await down.close();
    const access = { clientId: 'conformance' };
    const environment = environmentOf(cluster, {
      runtime: platformRuntime,
      slackMs: 5_000,
      createTransport: () => createKafkaTransport({ ...access, brokers: address.brokers }),
      createUnreachableTransport: () =>
        createKafkaTransport({ ...access, brokers: down.brokers, connectionTimeoutMs: 500 }),
    });
    await conformanceCase.run(environment);
  });
});
