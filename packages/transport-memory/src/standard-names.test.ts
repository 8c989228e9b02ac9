import { expect, it } from 'vitest';
import { simulateCluster } from './testkit/simulated-cluster.testkit.ts';

it.each(['injectError', 'answerWith'] as const)('%s fails a request, and timesTriggered counts it', async (method) => {
  const { runtime, cluster, transport } = simulateCluster({ topics: { payments: {} } });
  const fault = cluster.faults[method](29, { api: 'metadata', topic: 'payments' });
  expect(fault.timesTriggered).toBe(0);
  const { topics } = await runtime.runUntilSettled(transport.metadata(['payments']));
  expect(topics).toMatchObject([{ errorCode: 29 }]);
  expect([fault.timesTriggered, fault.strikes]).toEqual([1, 1]);
});
