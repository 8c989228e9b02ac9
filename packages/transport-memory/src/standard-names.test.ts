import { expect, it } from 'vitest';
import { simulateCluster } from './testkit/simulated-cluster.testkit.ts';

it('injectError fails a request, and timesTriggered counts it', async () => {
  const { runtime, cluster, transport } = simulateCluster({ topics: { payments: {} } });
  const fault = cluster.faults.injectError(29, { api: 'metadata', topic: 'payments' });
  expect(fault.timesTriggered).toBe(0);
  const { topics } = await runtime.runUntilSettled(transport.metadata(['payments']));
  expect(topics).toMatchObject([{ errorCode: 29 }]);
  expect([fault.timesTriggered, fault.strikes]).toEqual([1, 1]);
});
