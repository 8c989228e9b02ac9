import { consumerGroupHeartbeat } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { ProtocolError, type ProtocolTransport, protocolErrorCodes } from '@sendonce/producer-core/transport';
import { describe, expect, test } from 'vitest';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const handle = (): void => {};
const protocolsIn = (group: SimulatedGroup) =>
  group.eventsOf('partitions-assigned').map(({ groupProtocol }) => groupProtocol);

test.each([
  [{}, 'consumer'],
  [{ sessionTimeoutMs: 10_000 }, 'classic'],
  [{ groupInstanceId: 'ledger-0' }, 'classic'],
  [{ groupInstanceId: 'ledger-0', groupProtocol: 'auto' }, 'consumer'],
] as const)(
  'H5: where the broker has KIP-848, a member with the options %j speaks the %s protocol',
  async (options, expected) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => (await group.consume({ ...options, handle })).ready());
    expect(protocolsIn(group)).toEqual([expected]);
  },
);

test('H5: a group of classic members is not converted automatically until it is empty', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    const first = await group.consume({ groupProtocol: 'classic', handle });
    await first.ready();
    const second = await group.consume({ handle });
    await group.until(() => second.assignment.length === 1);
    await Promise.all([first.close(), second.close()]);
    await (await group.consume({ handle })).ready();
  });
  expect(protocolsIn(group)).toEqual(['classic', 'classic', 'consumer']);
});

describe.each(['does not know the request', 'refuses it'])('a broker without KIP-848 that %s', (how) => {
  function transportOf(group: SimulatedGroup, hasIt = () => false): ProtocolTransport {
    const transport = group.cluster.transport();
    const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
      if (api.key !== consumerGroupHeartbeat.key || hasIt()) return transport.request(brokerId, api, body, options);
      const errorCode = protocolErrorCodes.UNSUPPORTED_VERSION;
      if (how === 'refuses it') return { version: 0, body: { errorCode } } as never;
      throw new ProtocolError('The broker does not know it.', errorCode);
    };
    return changedTransport(transport, { request });
  }

  test('H5: gets the classic protocol, without a warning', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => (await group.consume({ transport: transportOf(group), handle })).ready());
    expect([protocolsIn(group), group.warnings]).toEqual([['classic'], []]);
  });

  test('H5: supported it before: the member loses its partitions and rejoins', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      let hasIt = true;
      await group.consume({ transport: transportOf(group, () => hasIt), handle });
      await group.pause(1_000);
      hasIt = false;
      await group.until(() => group.eventsOf('partitions-lost').length === 1);
      await group.send(['after']);
      await group.until(() => group.committed() === 1);
    });
    expect(protocolsIn(group)).toEqual(['consumer', 'classic']);
  });

  test('H5: is reported at once, with advice, if the protocol is required', async () => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ transport: transportOf(group), groupProtocol: 'consumer', handle });
      await group.pause(1_000);
      expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('groupProtocol') });
      expect(group.eventsOf('trouble')).toMatchObject([
        { source: 'the group', error: { code: 'GROUP', retriable: false } },
      ]);
    });
  });
});

test('H5: members change to KIP-848 one by one, and back, while each message is handled once', async () => {
  const group = new SimulatedGroup(4);
  const handled: string[] = [];
  await group.play(async () => {
    const start = (groupProtocol: 'classic' | 'consumer') =>
      group.consume({ groupProtocol, heartbeatIntervalMs: 100, handle: ({ value }) => handled.push(String(value)) });
    const members = [await start('classic'), await start('classic')];
    let sent = 0;
    for (const groupProtocol of ['consumer', 'consumer', 'classic', 'classic'] as const) {
      members.push(await start(groupProtocol));
      // Until everybody has learned of it.
      await group.pause(1_000);
      for (const partition of [0, 1, 2, 3]) await group.send(numbers(5, sent + 5 * partition), partition);
      sent += 20;
      await members.shift()!.close();
    }
    await group.until(() => handled.length >= sent);
    await group.pause(10_000);
    expect(handled.map(Number).toSorted((one, other) => one - other)).toEqual(numbers(sent).map(Number));
  });
  expect(group.eventsOf('partitions-lost')).toEqual([]);
});

test('X7: with KIP-848 transactions continue when another member joins without taking partitions', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const { cluster, runtime } = group;
    await using transactions = await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' });
    const first = await group.consume({ groupProtocol: 'consumer', transactions, handle });
    await first.ready();
    await group.pause(10_000);
    await group.consume({ groupProtocol: 'consumer', handle });
    await group.pause(10_000);
    await group.send(['after']);
    await group.pause(10_000);
    expect([first.assignment.length, group.committed(), group.warnings]).toEqual([1, 1, []]);
  });
});

test('H5: with KIP-848 a member that closes before the join response leaves no partition waiting for its session to expire', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const late = group.cluster.faults.delay({ api: 'consumerGroupHeartbeat' }, { replyMs: 500 });
    const first = await group.consume({ groupProtocol: 'consumer', handle });
    await group.until(() => late.timesTriggered === 1);
    await group.pause(100);
    await first.close();
    const second = await group.consume({ groupProtocol: 'consumer', handle });
    await group.pause(10_000);
    expect(second.assignment).toHaveLength(1);
  });
});
