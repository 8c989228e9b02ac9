import { createProducer } from '@sendonce/producer-core';
import { describe, expect, it } from 'vitest';
import { type ConsumerMessage, type MessageContext, retryThenDeadLetter } from '../index.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Handle = (message: ConsumerMessage, context: MessageContext, kill: () => Promise<never>) => Promise<void>;

const newGroup = () => new SimulatedGroup(2, { topics: { payments: { partitions: 2 }, dlq: {} } });
const deadLettersOf = (group: SimulatedGroup) => group.cluster.records('dlq').map(({ value }) => String(value));

/** Restarts a process whenever its handler kills it, until the partitions are committed to `ends`. Resolves to the number of kills. */
async function supervise(
  group: SimulatedGroup,
  ends: readonly number[],
  handle: Handle,
  { isBatch = false, ...options } = {},
) {
  const isDone = () => ends.every((end, partition) => group.committed(partition) === end);
  for (let kills = 0; ; kills++) {
    const process = new KillableProcess(Number.POSITIVE_INFINITY);
    let isDead = false;
    const kill = (): Promise<never> => {
      isDead = true;
      process.kill();
      return new Promise(() => {});
    };
    const one = (message: ConsumerMessage, context: MessageContext) =>
      isDead ? kill() : handle(message, context, kill);
    const handleBatch = async (messages: readonly ConsumerMessage[], context: MessageContext) => {
      for (const message of messages) await one(message, context);
    };
    // Each process has a runtime of its own.
    const runtime = new Proxy(group.runtime, { get: (target, name) => Reflect.get(target, name)?.bind?.(target) });
    const producer = await createProducer({ transport: process.transport(group.cluster.transport()), runtime });
    await group.consume({
      transport: process.transport(group.cluster.transport()),
      runtime,
      groupInstanceId: 'pod',
      onFailure: retryThenDeadLetter({ producer, topic: 'dlq', attempts: 3 }),
      ...(isBatch ? { handleBatch } : { handle: one }),
      ...options,
    });
    while (!isDead && !isDone()) await group.pause(50);
    if (isDead) group.consumers.pop();
    else return producer.close().then(() => kills);
  }
}

describe('H3: a message that kills its process', () => {
  it.each([{}, { concurrency: 4 }, { holdKeys: true }, { isBatch: true }])(
    'is dead-lettered, and its slow neighbours are not, with %j',
    async (options) => {
      const group = newGroup();
      const handled = new Set<string>();
      const attempts: number[] = [];
      await group.play(async () => {
        await group.send(['before', 'bad', ...numbers(5)], 0);
        await group.send(['slow-1', 'slow-2', 'slow-3'], 1);
        const handle: Handle = async ({ value }, { attempt }, kill) => {
          if (String(value) === 'bad') attempts.push(attempt);
          await group.pause(String(value).startsWith('slow') ? 600 : 100);
          if (String(value) === 'bad') await kill();
          handled.add(String(value));
        };
        expect(await supervise(group, [7, 3], handle, options)).toBeLessThanOrEqual(6);
        expect([deadLettersOf(group), handled.size, attempts.slice(-3)]).toEqual([['bad'], 9, [1, 2, 3]]);
        expect(group.eventsOf('message-parked')).toMatchObject([{ attempts: 3, error: { code: 'HANDLER_CRASHED' } }]);
      });
    },
  );

  it('is found if it kills at once, far beyond the committed offset', async () => {
    const group = newGroup();
    await group.play(async () => {
      await group.send([...numbers(600), 'bad', 'after']);
      await supervise(group, [602], async ({ value }, _, kill) => (String(value) === 'bad' ? kill() : undefined));
      expect(deadLettersOf(group)).toEqual(['bad']);
    });
  });

  it('is not blamed for four kills in a row that have another cause', async () => {
    const group = newGroup();
    let kills = 0;
    await group.play(async () => {
      await group.send(numbers(3));
      await supervise(group, [3], async (_, __, kill) => (kills++ < 4 ? kill() : undefined));
      expect(deadLettersOf(group)).toEqual([]);
    });
  });
});

describe('while a suspect runs alone', () => {
  /** Kills two processes at partition 0, and starts a third, whose suspect runs until `finish` is called. Partition 1 then gets a message. */
  async function startAmongSuspects(group: SimulatedGroup) {
    await group.send(['suspect'], 0);
    for (const _ of numbers(2)) {
      const process = new KillableProcess(Number.POSITIVE_INFINITY);
      const runtime = new Proxy(group.runtime, { get: (target, name) => Reflect.get(target, name)?.bind?.(target) });
      const transport = process.transport(group.cluster.transport());
      // Partition 1 advances, so that it has no suspects of its own.
      await group.send(['healthy'], 1);
      const handle = ({ partition }: ConsumerMessage) => partition === 1 || new Promise(() => {});
      await group.consume({ transport, runtime, groupInstanceId: 'pod', handle });
      await group.pause(5_000);
      process.kill();
      group.consumers.pop();
    }
    const started: string[] = [];
    const { promise, resolve: finish } = Promise.withResolvers<void>();
    const handle = ({ value }: ConsumerMessage) => started.push(String(value)) && promise;
    const consumer = await group.consume({ groupInstanceId: 'pod', handle });
    await group.until(() => started.length === 1);
    await group.send(['other'], 1);
    await group.pause(20_000);
    expect(started).toEqual(['suspect']);
    return { consumer, started, finish };
  }

  it('H1: health() does not blame the handler of a message that waits for it', async () => {
    const group = newGroup();
    await group.play(async () => {
      const { consumer, finish } = await startAmongSuspects(group);
      const standstills = consumer.health().partitions.map(({ standstill }) => standstill);
      finish();
      expect(standstills).toMatchObject([
        { cause: 'handler' },
        { cause: 'handler-limit', reason: expect.stringContaining('After repeated crashes') },
      ]);
    });
  });

  it('a message that waits for it does not start in a partition that has been paused meanwhile', async () => {
    const group = newGroup();
    await group.play(async () => {
      const { consumer, started, finish } = await startAmongSuspects(group);
      consumer.pause();
      finish();
      await group.pause(5_000);
      expect(started).toEqual(['suspect']);
      consumer.resume();
      await group.until(() => started.length === 2);
    });
  });
});

it('deploys without progress make no message a suspect', async () => {
  const group = newGroup();
  await group.play(async () => {
    await group.send(numbers(20));
    let mostAtOnce = 0;
    for (const _ of numbers(5)) {
      let running = 0;
      const consumer = await group.consume({
        concurrency: 4,
        handle: (_, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', reject, void running++)),
      });
      await group.pause(10_000);
      mostAtOnce = running;
      await consumer.close();
    }
    expect(mostAtOnce).toBe(4);
  });
});

it('deploys while a partition is idle make no later message a suspect', async () => {
  const group = newGroup();
  await group.play(async () => {
    for (const _ of numbers(5)) {
      const consumer = await group.consume({ handle: () => {} });
      await group.pause(10_000);
      await consumer.close();
    }
    await group.send(numbers(20));
    let running = 0;
    await group.consume({
      concurrency: 4,
      handle: (_, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', reject, void running++)),
    });
    await group.pause(10_000);
    expect(running).toBe(4);
  });
});
