import { createSimulatedRuntime, selectConformanceCases } from '@sendonce/producer-core/testing';
import type { Transport } from '@sendonce/producer-core/transport';
import { describe, expect, it } from 'vitest';
import { createMemoryCluster, type MemoryCluster } from '../cluster.ts';
import { capabilities, environmentOf } from '../testkit/conformance-environment.testkit.ts';

const { applicable, notApplicable } = selectConformanceCases(capabilities);

it('T5: every case of the suite applies to the memory broker but those about what a real system holds back', () => {
  expect(new Set(notApplicable.flatMap(({ lacks }) => lacks))).toEqual(new Set(['stall-connections']));
});

it('a transport without `request` passes the suite', async () => {
  const producerOnly = (cluster: MemoryCluster): Transport => {
    const transport = cluster.transport();
    return {
      connect: (signal) => transport.connect(signal),
      close: () => transport.close(),
      metadata: (topics) => transport.metadata(topics),
      initProducerId: () => transport.initProducerId(),
      produce: (brokerId, request) => transport.produce(brokerId, request),
    };
  };
  for (const conformanceCase of applicable) {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const [cluster, down] = [createMemoryCluster({ brokers: 3, runtime }), createMemoryCluster({ runtime })];
    down.broker(1).kill();
    const environment = environmentOf(cluster, {
      runtime,
      slackMs: 1,
      createTransport: () => producerOnly(cluster),
      createUnreachableTransport: () => producerOnly(down),
    });
    await expect(runtime.runUntilSettled(conformanceCase.run(environment))).resolves.toBeUndefined();
  }
});

describe.each([
  { profile: 'tutorial', transactionVersion: 1 },
  { profile: 'kafka-4', transactionVersion: 2 },
] as const)('profile $profile, transaction version $transactionVersion', (behaviour) => {
  it.each(applicable)('$name', async (conformanceCase) => {
    const runtime = createSimulatedRuntime({ seed: 1 });
    const cluster = createMemoryCluster({ brokers: 3, runtime, ...behaviour });
    const environment = environmentOf(cluster, {
      runtime,
      slackMs: 1,
      createTransport: () => cluster.transport(),
      createUnreachableTransport: () => {
        const down = createMemoryCluster({ runtime });
        down.broker(1).kill();
        return down.transport();
      },
    });
    await runtime.runUntilSettled(conformanceCase.run(environment));
  });
});
