import { createConsumer } from '@sendonce/consumer';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { Network } from './network.ts';

/** Broker 2 coordinates the group. */
function setUp(groupProtocol: string) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, brokers: 3, topics: { orders: { partitions: 2 } } });
  const network = new Network(cluster, 3, runtime);
  // Virtual time can jump to the next timer before a write is flushed, and a broker would then seem slow.
  const tick = () => void runtime.schedule(25, tick);
  tick();
  const warnings: string[] = [];
  const logger = ({ level, message }) => void (level !== 'info' && warnings.push(message));
  const start = (options = {}) => {
    const given = { runtime, logger, groupProtocol, groupId: 'g', topics: ['orders'], handle() {} };
    return runtime.runUntilSettled(createConsumer({ ...given, transport: network.transport(), ...options }));
  };
  return { runtime, cluster, network, warnings, start };
}

test.each(['classic', 'consumer'])('H1: warnings name a silent coordinator (%s protocol)', async (groupProtocol) => {
  const { runtime, network, warnings, start } = setUp(groupProtocol);
  network.unreachable.add(2);
  const consumer = await start();
  await runtime.advance(21_000);
  const named = expect.stringContaining(`broker 2 at ${network.addressOf(2)}`);
  expect(warnings).toEqual([named]);
  expect(consumer.health().standstill).toMatchObject({ cause: 'joining', reason: named });

  await runtime.advance(200_000);
  expect(warnings.join()).not.toContain('other members');
  network.unreachable.clear();
  await runtime.runUntilSettled(consumer.ready());
  expect(consumer.health()).toMatchObject({ canHandle: true, reason: null });
});

test.each([
  ['always responded', 0],
  ['responds again', 14_000],
])('H1: a wait for a dead member is not blamed on a coordinator that %s', async (_, silentMs) => {
  const { runtime, network, warnings, start } = setUp('classic');
  const transport = network.transport();
  const patient = { sessionTimeoutMs: 300_000, drainTimeoutMs: 300_000 };
  await runtime.runUntilSettled((await start({ ...patient, transport, logger() {} })).ready());
  await transport.close();
  if (silentMs > 0) network.unreachable.add(2);
  // A static member's very first request is held until the rebalance ends.
  const consumer = await start({ ...patient, groupInstanceId: 'second' });
  await runtime.advance(silentMs);
  network.unreachable.clear();
  await runtime.advance(100_000);
  expect(consumer.health().standstill?.reason).toContain('other members');
  if (silentMs === 0) expect(warnings.join()).not.toContain('broker 2');
});
