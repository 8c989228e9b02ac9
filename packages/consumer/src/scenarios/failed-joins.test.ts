import { findCoordinator } from '@sendonce/kafka-protocol';
import { TransportError } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { refuseRequests } from '../testkit/refuse-requests.testkit.ts';
import { groupProtocols, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

function withoutCoordinator({ cluster, runtime }: SimulatedGroup, forMs: number) {
  const endMs = runtime.monotonicMs() + forMs;
  return refuseRequests(cluster.transport(), (api) =>
    api === findCoordinator.key && runtime.monotonicMs() < endMs
      ? new TransportError('connect ECONNREFUSED', { sent: 'no' })
      : null,
  );
}

describe.each(groupProtocols)('H1: the first warning about a wait for partitions (%s)', (groupProtocol) => {
  const options = { groupProtocol, handle: () => {} };

  test('names the error with which joins fail', async () => {
    const group = new SimulatedGroup();
    await group.play(async () => {
      const consumer = await group.consume({ ...options, transport: withoutCoordinator(group, 30_000) });
      await consumer.ready();
      expect(group.warnings).toEqual([expect.stringContaining('ECONNREFUSED')]);
    });
  });

  test('does not come for a coordinator that needs a few seconds to start', async () => {
    const group = new SimulatedGroup();
    await group.play(async () => {
      await group.consume({ ...options, transport: withoutCoordinator(group, 6_000) });
      await group.pause(60_000);
      expect(group.warnings).toEqual([]);
    });
  });

  test('does not blame an earlier error for the wait for a dead member', async () => {
    const group = new SimulatedGroup();
    await group.play(async () => {
      const transport = group.cluster.transport();
      await (await group.consume({ ...options, transport, logger: () => {} })).ready();
      await group.pause(5_000);
      await transport.close();
      await group.consume({ ...options, transport: withoutCoordinator(group, 1_000) });
      await group.until(() => group.warnings.length > 0);
      expect(group.warnings[0]).toContain('dead');
      expect(group.warnings[0]).not.toContain('ECONNREFUSED');
    });
  });
});
