import { listOffsets, offsetForLeaderEpoch } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { expect, it } from 'vitest';
import { simulateCluster } from '../testkit/simulated-cluster.testkit.ts';

it('a consumer learns where a leader epoch ended, and that it has read truncated records', async () => {
  const { cluster, runtime, transport, produce } = simulateCluster({ brokers: 2, replicationDelayMs: 50 });
  const send = async (leaderEpoch: number, currentLeaderEpoch = -1) => {
    const { leader } = cluster.partition('payments', 0);
    const topics = [{ topic: 'payments', partitions: [{ partition: 0, currentLeaderEpoch, leaderEpoch }] }];
    const options = { timeoutMs: 5_000, connection: 'reader' };
    const requested = (transport as ProtocolTransport).request(leader, offsetForLeaderEpoch, { topics }, options);
    const [found] = (await runtime.runUntilSettled(requested)).body.topics[0]!.partitions;
    return [found!.errorCode, found!.leaderEpoch, Number(found!.endOffset)];
  };
  await produce({ producerId: 1, count: 3 });
  expect(await send(0)).toEqual([0, 0, 3]);
  await produce({ producerId: 1, baseSequence: 3, count: 2, acks: 'leader' });
  expect(await send(0)).toEqual([0, 0, 5]);
  cluster.broker(1).kill();
  expect(await send(0)).toEqual([0, 0, 3]);
  expect(await send(1)).toEqual([0, 1, 3]);
  expect(await send(9)).toEqual([0, -1, -1]);
  expect(await send(0, 0)).toEqual([74, -1, -1]);
  expect(await send(0, 2)).toEqual([75, -1, -1]);
});

it('ListOffsets gives the epoch of the record that it finds, and the leader’s own for the end of the log', async () => {
  const { cluster, runtime, transport, produce } = simulateCluster({ brokers: 2 });
  const partition = cluster.partition('payments', 0);
  const epochAt = async (timestamp: bigint) => {
    const request = { replicaId: -1, topics: [{ name: 'payments', partitions: [{ partitionIndex: 0, timestamp }] }] };
    const options = { timeoutMs: 5_000, connection: 'reader' };
    const requested = (transport as ProtocolTransport).request(partition.leader, listOffsets, request, options);
    return (await runtime.runUntilSettled(requested)).body.topics[0]!.partitions[0]!.leaderEpoch;
  };
  await produce({ producerId: 1, count: 3 });
  partition.moveLeader();
  await produce({ producerId: 1, baseSequence: 3, count: 2, broker: partition.leader });
  expect([await epochAt(-2n), await epochAt(0n), await epochAt(-1n)]).toEqual([0, 0, 1]);
  partition.deleteRecordsBefore(3);
  expect([await epochAt(-2n), await epochAt(0n)]).toEqual([1, 1]);
});
