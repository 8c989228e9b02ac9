import { expect, test } from 'vitest';
import type { Consumer } from './index.ts';
import { groupProtocols, SimulatedGroup } from './testkit/simulated-group.testkit.ts';

const brokers = [1, 2, 3];

const isFine = (consumer: Consumer): boolean => consumer.health().canHandle && consumer.health().blocked.length === 0;

test('H1: without any broker a consumer cannot handle messages, with partitions or without, and reports since when', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const members = [await group.consume({ handle: () => {} }), await group.consume({ handle: () => {} })];
    await Promise.all(members.map((member) => member.ready()));
    await group.pause(10_000);
    expect(members.map(({ assignment }) => assignment.length).toSorted()).toEqual([0, 1]);
    expect(members.every(isFine)).toBe(true);
    for (const each of brokers) group.cluster.broker(each).kill();
    await group.pause(20_000);
    for (const member of members) {
      const { state, canHandle, reason, blocked } = member.health();
      expect([state, canHandle]).toEqual(['ready', false]);
      expect(reason).toBeTruthy();
      expect(blocked.map(({ name }) => name)).toContain('the group');
    }
    expect(group.eventsOf('trouble').map(({ source }) => source)).toContain('the group');
    for (const each of brokers) group.cluster.broker(each).restart();
    await group.until(() => members.every(isFine));
  });
});

test.each(groupProtocols)(
  'H1: an idle consumer whose heartbeats get no response reports it (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ groupProtocol, handle: () => {} });
      await consumer.ready();
      const api = groupProtocol === 'classic' ? 'heartbeat' : 'consumerGroupHeartbeat';
      const silence = group.cluster.faults.loseReply({ api, times: Number.POSITIVE_INFINITY });
      await group.pause(30_000);
      expect(consumer.health()).toMatchObject({ canHandle: false, blocked: [{ name: 'the group' }] });
      silence.cancel();
      await group.until(() => isFine(consumer));
    });
  },
);

test('H1: a partition that can’t be fetched is blocked, and a consumer with no other can’t handle anything', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: { partitions: 1, replicationFactor: 1 } } });
  await group.play(async () => {
    const consumer = await group.consume({ handle: () => {} });
    await consumer.ready();
    const { leader } = group.cluster.partition('payments', 0);
    group.cluster.broker(leader).kill();
    await group.pause(20_000);
    expect(consumer.health()).toMatchObject({ state: 'ready', canHandle: false, partitions: [{ state: 'blocked' }] });
    group.cluster.broker(leader).restart();
    await group.until(() => isFine(consumer));
  });
});

test('H1: past incidents stay in health: a frozen process, deleted messages', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    const consumer = await group.consume({ handle: () => {} });
    await group.send(['first']);
    await group.until(() => group.committed() === 1);
    expect(consumer.health().incidents).toEqual([]);
    const frozenAt = new Date(group.runtime.wallClockMs() + 60_000).toISOString().slice(0, 16); // to the minute
    group.runtime.stall(60_000);
    await group.until(() => group.eventsOf('partitions-assigned').length === 2);
    const silence = group.cluster.faults.loseRequest({ api: 'fetch', times: Number.POSITIVE_INFINITY });
    await group.pause(1_000);
    await group.send(['second', 'third']);
    group.cluster.partition('payments', 0).deleteRecordsBefore(3);
    silence.cancel();
    await group.until(() => group.committed() === 3);
    await group.pause(600_000);
    const { canHandle, blocked, incidents } = consumer.health();
    expect([canHandle, blocked]).toEqual([true, []]);
    expect(incidents).toMatchObject([
      { name: 'partition payments-0', reason: expect.stringContaining('from offset 1 were deleted') },
      { name: 'the group', reason: expect.stringContaining('lost 1 partition:') },
      {
        name: 'the event loop',
        at: expect.stringContaining(frozenAt),
        reason: expect.stringContaining('was blocked'),
      },
    ]);
  });
});

test('H1: the reason is what blocks new messages, not an older error in a retry topic', async () => {
  const delay = { topic: 'payments.retry', afterMs: 1 };
  const group = new SimulatedGroup(1, { topics: { payments: {}, [delay.topic]: {} } });
  await group.play(async () => {
    const consumer = await group.consume({
      handle: ({ value }) => Promise.reject(Object.assign(new Error('no account'), { code: `NO_${value}` })),
      onFailure: Object.assign(() => ({ outcome: 'retry' }) as const, { delays: [delay] }),
    });
    await group.send(['old'], 0, { topic: delay.topic, headers: { 'delayed-group': 'ledger' } });
    await group.pause(10_000);
    expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [{ name: `partition ${delay.topic}-0` }] });
    await group.send(['new']);
    await group.pause(10_000);
    expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('NO_new') });
  });
});

test.each(groupProtocols)(
  'H1: a consumer whose only topic is deleted can’t handle anything (%s)',
  async (groupProtocol) => {
    const group = new SimulatedGroup(1);
    await group.play(async () => {
      const consumer = await group.consume({ groupProtocol, handle: () => {} });
      await consumer.ready();
      group.cluster.deleteTopic('payments');
      await group.pause(120_000);
      expect(consumer.health()).toMatchObject({
        canHandle: false,
        reason: expect.stringContaining('Topic "payments" does not exist'),
        lag: null,
        standstill: { cause: 'error' },
      });
      group.cluster.createTopic('payments', {});
      await group.until(() => isFine(consumer));
    });
  },
);
