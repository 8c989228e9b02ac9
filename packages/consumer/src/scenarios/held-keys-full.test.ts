import { expect, it } from 'vitest';
import { SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const options = { holdKeys: true, concurrency: 4, fetchAheadBytes: 200_000 };

async function send(group: SimulatedGroup, key: string, count: number, bytes: number, partition = 0): Promise<void> {
  const producer = await group.producer();
  for (let sent = 0; sent < count; sent++)
    await producer.send({ topic: 'payments', partition, key, value: Buffer.alloc(bytes) });
}

const reportsIn = (group: SimulatedGroup) =>
  group.eventsOf('trouble').filter(({ reason }) => reason.includes('reads no further'));

it.each([1, 3])(
  'a recovered key is not reported as full while it works through a backlog (%i partitions)',
  async (partitions) => {
    const group = new SimulatedGroup(1, { topics: { payments: { partitions } } });
    await group.play(async () => {
      for (let partition = 0; partition < partitions; partition++) await send(group, 'busy', 3, 10_000, partition);
      let handled = 0;
      const consumer = await group.consume({
        ...options,
        async handle({ offset }, { attempt }) {
          if (offset === 0n && attempt === 1) throw new Error('connection reset');
          await group.pause(2_000);
          handled++;
        },
      });
      await group.until(() => handled === partitions);
      for (let partition = 0; partition < partitions; partition++) await send(group, 'busy', 57, 10_000, partition);
      await group.until(() => handled >= 20 * partitions);
      expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [], standstill: null });
      await group.until(() => handled === 60 * partitions);
      expect(reportsIn(group)).toEqual([]);
    });
  },
);

it.each(['slow', 'flaky'])('a stuck key that fills the memory stays reported beside a %s key', async (other) => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await send(group, 'other', 20, 1);
    // Three of these exceed the limit by so much that the other key cannot make room for a fourth.
    await send(group, 'stuck', 6, 80_000);
    await group.consume({
      ...options,
      async handle({ key, offset }, { attempt }) {
        if (String(key) === 'stuck' || (attempt === 1 && (offset === 0n || other === 'flaky'))) throw new Error('down');
        await group.pause(2_000);
      },
    });
    await group.pause(10_000);
    expect(reportsIn(group)).toHaveLength(1);
    await group.pause(100_000);
    expect(group.eventsOf('trouble-ended')).toEqual([]);
  });
});

it('a recovered key that fails again with a full memory is reported', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await send(group, 'busy', 60, 10_000);
    const consumer = await group.consume({
      ...options,
      async handle({ offset }, { attempt }) {
        await group.pause(100);
        if (offset === 20n || (offset === 0n && attempt === 1)) throw new Error('down');
      },
    });
    await group.pause(30_000);
    expect(consumer.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining('fetchAheadBytes') });
  });
});
