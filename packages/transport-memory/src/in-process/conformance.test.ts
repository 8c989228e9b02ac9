import { createSimulatedRuntime, selectConformanceCases } from '@sendonce/producer-core/testing';
import { describe, expect, it } from 'vitest';
import { createMemoryCluster } from '../cluster.ts';
import { capabilities, environmentOf } from '../testkit/conformance-environment.testkit.ts';

const { applicable, notApplicable } = selectConformanceCases(capabilities);

it('T5: every case of the suite applies to the memory broker but those about what a real system holds back', () => {
  expect(new Set(notApplicable.flatMap(({ lacks }) => lacks))).toEqual(new Set(['stall-connections']));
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
