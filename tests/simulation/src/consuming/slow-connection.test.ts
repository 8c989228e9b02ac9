import { type ConsumerEvent, createConsumer } from '@sendonce/consumer';
import { consumerGroupHeartbeat } from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { expect, test } from 'vitest';
import { SimulatedProcess } from '../simulated-process.ts';
import { SlowNetwork } from '../wire/slow-network.ts';
import { quiet } from './world.ts';

test('H5: a KIP-848 join that was retried while its connection opened is never sent, so it cannot fence its member', async () => {
  const connectMs = 20_000;
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, brokers: 1, topics: { payments: { partitions: 2 } } });
  const network = new SlowNetwork(cluster, 1, runtime);
  const process = new SimulatedProcess(runtime);
  const events: ConsumerEvent[] = [];
  const pause = (ms: number) => new Promise<void>((resolve) => void runtime.schedule(ms, resolve));
  const consume = (transport: ProtocolTransport) =>
    createConsumer({
      transport,
      runtime,
      groupId: 'ledger',
      groupProtocol: 'consumer',
      topics: ['payments'],
      // No heartbeat falls between the second member's join and the opening of the slow connection.
      heartbeatIntervalMs: 14_000,
      handle: () => {},
      hooks: { onEvent: (event) => void events.push(event) },
      logger: quiet,
    });
  const transport = process.wrapProtocol(network.transport(process));
  let joins = 0;
  const request: ProtocolTransport['request'] = (brokerId, api, body, options) => {
    if (api.key === consumerGroupHeartbeat.key && Reflect.get(body, 'memberEpoch') === 0 && joins++ === 0) {
      network.set({ latencyMs: connectMs });
      // The slowness lasts until the transport has begun all of its attempts to connect.
      runtime.schedule(9_000, () => network.set({}));
    }
    return transport.request(brokerId, api, body, options);
  };
  const play = async (): Promise<void> => {
    const first = await consume({ ...transport, request });
    await pause(connectMs - 2_000);
    expect([joins, first.assignment.length]).toEqual([2, 2]);
    // The first join lists no partitions. Now that the coordinator wants one back, it would take that join for the partition's release.
    const second = await consume(network.transport(process));
    await pause(40_000);
    expect(events.filter(({ type }) => type === 'partitions-lost')).toEqual([]);
    expect([first.assignment.length, second.assignment.length]).toEqual([1, 1]);
    await Promise.all([first.close(), second.close()]);
  };
  await runtime.runUntilSettled(play());
});

test('H1: a member that has its partitions does not blame a rebalance for the coordinator’s slow description', async () => {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const cluster = createMemoryCluster({ runtime, brokers: 1, topics: { payments: { partitions: 2 } } });
  cluster.faults.delay({ api: 'consumerGroupDescribe', times: 100 }, { replyMs: 20_000 });
  const options = { groupId: 'ledger', groupProtocol: 'consumer', topics: ['payments'], handle: () => {} } as const;
  const consumer = await runtime.runUntilSettled(
    createConsumer({ transport: cluster.transport(), runtime, logger: quiet, ...options }),
  );
  await runtime.advance(18_000);
  expect(consumer.assignment).toHaveLength(2);
  expect(consumer.health().blocked[0]?.reason).toMatch(/has partitions.*coordinator is slow/);
  await runtime.advance(40_000);
  expect(consumer.health()).toMatchObject({ standstill: null, blocked: [] });
  await runtime.runUntilSettled(consumer.close());
});
