import { createProducer } from '@sendonce/producer-core';
import { describe, expect, it } from 'vitest';
import { type ConsumerMessage, type MessageContext, retryThenDeadLetter } from '../index.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

type Handle = (message: ConsumerMessage, context: MessageContext, kill: () => Promise<never>) => Promise<void>;

const newGroup = () => new SimulatedGroup(2, { topics: { payments: { partitions: 2 }, dlq: {} } });
const deadLettersOf = (group: SimulatedGroup) => group.cluster.records('dlq').map(({ value }) => String(value));

/** Each process has a runtime of its own, whose timers end once `isDead` returns true. */
function processRuntime({ runtime }: SimulatedGroup, isDead = () => false) {
  const schedule = (ms: number, callback: () => void) => runtime.schedule(ms, () => isDead() || callback());
  return new Proxy(runtime, {
    get: (target, name) => (name === 'schedule' ? schedule : Reflect.get(target, name)?.bind?.(target)),
  });
}

/** Starts a process, whose handler may kill it. */
async function startProcess(
  group: SimulatedGroup,
  handle: Handle,
  { isBatch = false, attempts = 3, commitDelayMs = 0, ...options } = {},
) {
  const process = new KillableProcess(Number.POSITIVE_INFINITY);
  let isDead = false;
  const kill = (): Promise<never> => {
    if (!isDead) group.consumers.pop();
    isDead = true;
    process.kill();
    return new Promise(() => {});
  };
  const one = (message: ConsumerMessage, context: MessageContext) => (isDead ? kill() : handle(message, context, kill));
  const handleBatch = async (messages: readonly ConsumerMessage[], context: MessageContext) => {
    for (const message of messages) await one(message, context);
  };
  const runtime = processRuntime(group, () => isDead);
  const producer = await createProducer({ transport: process.transport(group.cluster.transport()), runtime });
  const transport = process.transport(group.cluster.transport());
  const request: typeof transport.request = async (...given) => {
    if (commitDelayMs > 0 && given[1].name === 'OffsetCommit') await group.pause(commitDelayMs);
    return transport.request(...given);
  };
  const consumer = await group.consume({
    transport: { ...transport, request },
    runtime,
    groupInstanceId: 'pod',
    onFailure: retryThenDeadLetter({ producer, topic: 'dlq', attempts }),
    ...(isBatch ? { handleBatch } : { handle: one }),
    ...options,
  });
  return { consumer, producer, kill, isDead: () => isDead };
}

/** Restarts a process whenever its handler kills it, until the partitions are committed to `ends`. Resolves to the number of kills. */
async function supervise(group: SimulatedGroup, ends: readonly number[], handle: Handle, options = {}) {
  const isDone = () => ends.every((end, partition) => group.committed(partition) === end);
  for (let kills = 0; kills < 30; kills++) {
    const { producer, isDead } = await startProcess(group, handle, options);
    while (!isDead() && !isDone()) await group.pause(50);
    if (!isDead()) return producer.close().then(() => kills);
  }
  throw new Error('The process keeps dying.');
}

/** Starts `count` processes in turn, and kills each from outside after `lifeMs`. */
async function killEach(group: SimulatedGroup, count: number, lifeMs: number, handle: Handle, options = {}) {
  for (const _ of numbers(count)) {
    const { consumer, kill } = await startProcess(group, handle, options);
    await consumer.ready();
    await group.pause(lifeMs);
    void kill();
  }
}

const killsIfBad: Handle = async ({ value }, _, kill) => (String(value) === 'bad' ? kill() : undefined);
const unlimited = { attempts: Number.MAX_SAFE_INTEGER };

describe('H3: a message that kills its process', () => {
  it.each([{}, { concurrency: 4 }, { holdKeys: true, ...unlimited }, { isBatch: true }])(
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
      await supervise(group, [602], killsIfBad);
      expect(deadLettersOf(group)).toEqual(['bad']);
    });
  });

  it.each([{}, { holdKeys: true, ...unlimited }])(
    'is found behind a busy record key that advances after each start, with %j',
    async (options) => {
      const group = newGroup();
      await group.play(async () => {
        await group.send(numbers(1_500), 0, { key: 'busy' });
        await group.send(['bad'], 0, { key: 'quiet' });
        const handle: Handle = ({ value }, _, kill) =>
          String(value) === 'bad' ? group.pause(2_000).then(kill) : group.pause(100);
        expect(await supervise(group, [1_501], handle, { concurrency: 2, ...options })).toBeLessThanOrEqual(6);
        expect(deadLettersOf(group)).toEqual(['bad']);
      });
    },
  );

  it('is found late in a batch, beyond the reach of the first search', async () => {
    const group = newGroup();
    await group.play(async () => {
      await group.send([...numbers(450), 'bad', ...numbers(100)]);
      const handle: Handle = (...given) => group.pause(50).then(() => killsIfBad(...given));
      expect(await supervise(group, [551], handle, { isBatch: true })).toBeLessThanOrEqual(7);
      expect(deadLettersOf(group)).toEqual(['bad']);
    });
  });

  it('is found if it waits for a retry while other keys advance', async () => {
    const group = newGroup();
    const options = { holdKeys: true, concurrency: 4, ...unlimited };
    await group.play(async () => {
      await group.send(['bad', ...numbers(5)]);
      const first = await startProcess(
        group,
        async ({ offset }) => (offset === 0n ? Promise.reject(new Error('down')) : undefined),
        options,
      );
      await group.pause(5_000);
      await Promise.all([first.consumer.close(), first.producer.close()]);
      await group.send(numbers(1_000));
      const handle: Handle = (...given) =>
        group.pause(given[0].offset === 0n ? 2_500 : 200).then(() => killsIfBad(...given));
      expect(await supervise(group, [1_006], handle, options)).toBeLessThanOrEqual(6);
      expect(deadLettersOf(group)).toEqual(['bad']);
    });
  });

  it('is found although each commit takes six seconds to reach the broker', async () => {
    const group = newGroup();
    await group.play(async () => {
      await group.send(['before', 'bad', 'after']);
      await supervise(group, [3], killsIfBad, { commitDelayMs: 6_000 });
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

describe('a kill that no message has caused', () => {
  const down: Handle = () => Promise.reject(new Error('The provider is down.'));

  /** Resolves with the time in which a process handles the backlog of an outage, during which `kills` processes were killed. */
  async function catchUpMs(kills: number, given: object) {
    const group = newGroup();
    const options = { concurrency: 10, ...unlimited, ...given };
    let [tookMs, reasons] = [0, ''];
    await group.play(async () => {
      for (const partition of [0, 1]) await group.send(numbers(300), partition);
      await killEach(group, kills, 3_000, down, options);
      const { consumer, producer } = await startProcess(group, () => group.pause(100), options);
      await consumer.ready();
      const startMs = group.runtime.monotonicMs();
      await group.pause(1_000);
      reasons = consumer
        .health()
        .blocked.map(({ reason }) => reason)
        .join();
      await group.until(() => consumer.health().lag === 0);
      tookMs = group.runtime.monotonicMs() - startMs;
      await group.until(() => group.committed(0) === 300 && group.committed(1) === 300);
      expect(consumer.health().blocked).toEqual([]);
      await producer.close();
    });
    return { tookMs, reasons, isLogged: group.warnings.some((line) => line.includes('one at a time')) };
  }

  it.each([2, 7])(
    'delays the catch-up by five seconds if it happens %i times in an outage, and health() and the log say why',
    async (kills) => {
      const { tookMs, ...reports } = await catchUpMs(kills, {});
      expect(reports).toEqual({ reasons: expect.stringContaining('one message at a time'), isLogged: true });
      expect(tookMs).toBeLessThan(3_000 + 5_500);
    },
  );

  it('does not lengthen the search because its time went into keys that only fail', async () => {
    const group = newGroup();
    const options = { holdKeys: true, concurrency: 10, ...unlimited };
    await group.play(async () => {
      await group.send(numbers(250));
      await killEach(group, 5, 30_000, (...given) => group.pause(50).then(() => down(...given)), options);
      const searches = group.warnings.flatMap((line) => /one at a time, for about (\d+) s/.exec(line)?.[1] ?? []);
      expect(searches).toEqual(['5', '5']);
    });
  });

  it('costs nothing with detectCrashes: false', async () => {
    const { tookMs, ...reports } = await catchUpMs(3, { detectCrashes: false });
    expect(reports).toEqual({ reasons: '', isLogged: false });
    expect(tookMs).toBeLessThan(3_500);
  });

  it('soon after each start blames no message, and other partitions go on while the last run waits', async () => {
    const group = newGroup();
    const handled: string[] = [];
    const handle: Handle = ({ value }) => group.pause(3_000).then(() => void handled.push(String(value)));
    await group.play(async () => {
      await group.send(['placed', 'paid']);
      await killEach(group, 8, 1_500, () => new Promise(() => {}));
      await group.send(['other'], 1);
      const { consumer, producer } = await startProcess(group, handle);
      await group.pause(20_000);
      expect(handled).toEqual(['other']);
      expect(consumer.health().blocked).toMatchObject([{ reason: expect.stringContaining('stayed up for 30 s') }]);
      await group.until(() => group.committed() === 2);
      expect([handled, deadLettersOf(group)]).toEqual([['other', 'placed', 'paid'], []]);
      await producer.close();
    });
  });
});

describe('while a suspect runs alone', () => {
  /** Kills two processes at partition 0, and starts a third, whose suspect runs until `finish` is called. Partition 1 then gets a message. */
  async function startAmongSuspects(group: SimulatedGroup) {
    await group.send(['suspect'], 0);
    for (const _ of numbers(2)) {
      const process = new KillableProcess(Number.POSITIVE_INFINITY);
      const runtime = processRuntime(group);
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
