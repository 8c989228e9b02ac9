import { createDeduplicator, memoryStore } from '@sendonce/consumer-dedup';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { describe, expect, test } from 'vitest';
import {
  type Consumer,
  type ConsumerMessage,
  type ConsumerOptions,
  NotYetError,
  retryThenDeadLetter,
  retryTopicsThenDeadLetter,
} from '../index.ts';
import { onlyWaitsIn } from '../internal.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { skipIn } from '../testkit/skip.testkit.ts';

type Options = Partial<ConsumerOptions>;

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const first = { topic: 'payments', partition: 0 };

/** A value that starts with `wait` waits until the bank opens. A value's last letter is its record key. */
class Bank extends SimulatedGroup {
  readonly opensAtMs: number;
  isOpen = false;
  /** Each run, as `value#attempt`. */
  readonly runs: string[] = [];
  readonly paid: string[] = [];
  readonly waiting: ConsumerMessage[] = [];

  constructor(closedForMs = 8 * hourMs, payments = {}) {
    super(1, { brokers: 1, topics: { payments, retry: {}, failed: {} } });
    this.opensAtMs = this.runtime.wallClockMs() + closedForMs;
  }

  check(message: ConsumerMessage): void {
    if (!String(message.value).startsWith('wait') || this.isOpen || this.runtime.wallClockMs() >= this.opensAtMs)
      return;
    this.waiting.push(message);
    throw new NotYetError('The bank is closed.', { at: new Date(this.opensAtMs) });
  }

  readonly handle = (message: ConsumerMessage, { attempt }: { readonly attempt: number }): void => {
    this.runs.push(`${message.value}#${attempt}`);
    this.check(message);
    this.paid.push(String(message.value));
  };

  async order(...values: string[]): Promise<void> {
    for (const value of values) await this.send([value], 0, { key: value.at(-1)! });
  }

  start(options: Options = {}): Promise<Consumer> {
    return this.consume({ ...(!options.handleBatch && { handle: this.handle }), ...options });
  }

  /** The hook events that report a failure, and the warnings. */
  get complaints(): string[] {
    const types = this.events.map(({ type }) => type);
    return [...types.filter((type) => /failed|parked|skipped|trouble/.test(type)), ...this.warnings];
  }
}

const batchOf =
  (bank: Bank): Options['handleBatch'] =>
  (messages, context) => {
    for (const message of messages) bank.check(message);
    for (const message of messages) bank.handle(message, context);
  };

const leases = () => createDeduplicator({ store: memoryStore(), namespace: 'ledger', onMissingKey: 'use-position' });

describe.each<[string, (bank: Bank) => Options | Promise<Options>, string[]]>([
  ['in order', () => ({}), []],
  ['with concurrency', () => ({ concurrency: 2 }), ['b']],
  ['with holdKeys', () => ({ holdKeys: true }), ['b']],
  ['in batches', (bank) => ({ handleBatch: batchOf(bank) }), []],
  ['with leases', () => ({ dedup: leases() as never }), []],
  ['in batches with leases', (bank) => ({ handleBatch: batchOf(bank), dedup: leases() as never }), []],
  [
    'in a decoder',
    (bank) => ({
      decode: (value) => {
        bank.check({ value, offset: 1n, timestamp: bank.cluster.records('payments')[1]!.timestamp } as ConsumerMessage);
        return value;
      },
    }),
    [],
  ],
  [
    'in Kafka transactions',
    async ({ cluster, runtime }) => ({
      transactions: (await createProducer({ transport: cluster.transport(), runtime, transactionalId: 'a' })) as never,
    }),
    [],
  ],
])('a NotYetError %s', (_, optionsOf, overtaking) => {
  const scenario = (closedForMs: number, play: (bank: Bank, consumer: Consumer) => Promise<void>) => async () => {
    const bank = new Bank(closedForMs);
    await bank.play(async () => {
      await bank.order('c', 'wait a', 'then a', 'b');
      const onFailure = retryThenDeadLetter({ producer: await bank.producer(), topic: 'failed', attempts: 1 });
      const consumer = await bank.start({ onFailure, ...(await optionsOf(bank)) });
      await bank.pause(10_000);
      expect(bank.paid).toEqual(['c', ...overtaking]);
      await play(bank, consumer);
    });
  };

  test(
    'is no problem, uses no attempt, and keeps the order of its key',
    scenario(100_000, async (bank, consumer) => {
      await bank.pause(80_000);
      const waitsUntil = new Date(bank.opensAtMs).toISOString();
      expect(consumer.health()).toMatchObject({
        canHandle: true,
        blocked: [],
        partitions: [{ state: 'waiting', waitsUntil }],
      });
      expect(consumer.health().partitions[0]).not.toHaveProperty('isOverdue');
      expect(onlyWaitsIn(consumer, first, 4n)).toBe(true);
      expect(bank.committed()).toBe(1);
      await bank.pause(20_000);
      expect(bank.paid.filter((value) => value.endsWith('a'))).toEqual(['wait a', 'then a']);
      expect(bank.runs.filter((run) => !run.endsWith('#1'))).toEqual([]);
      expect(bank.eventsOf('message-waiting')).toEqual([
        { type: 'message-waiting', ...first, offset: 1n, untilMs: bank.opensAtMs },
      ]);
      expect([bank.committed(), bank.complaints]).toEqual([4, []]);
    }),
  );

  test(
    'does not delay a shutdown, and waits again under the next owner',
    scenario(hourMs, async (bank, consumer) => {
      const startMs = bank.runtime.monotonicMs();
      await consumer.close();
      expect(bank.runtime.monotonicMs() - startMs).toBeLessThan(500);
      const next = await bank.start(await optionsOf(bank));
      await bank.pause(10_000);
      bank.isOpen = true;
      expect([next.makeDue(), next.makeDue(), onlyWaitsIn(next, first, 4n)]).toEqual([1, 0, false]);
      await bank.pause(6_000);
      expect([bank.paid.toSorted(), bank.complaints]).toEqual([['b', 'c', 'then a', 'wait a'], []]);
    }),
  );

  test(
    'stays behind a pause, and ends with a seek',
    scenario(hourMs, async (bank, consumer) => {
      const asked = bank.waiting.length;
      consumer.pause();
      consumer.makeDue();
      await bank.pause(1_000);
      expect(bank.waiting).toHaveLength(asked);
      consumer.resume();
      await bank.pause(1_000);
      expect(bank.waiting).toHaveLength(asked + 1);
      await consumer.seek({ ...first, to: 2n });
      await bank.pause(6_000);
      expect([bank.paid.includes('then a'), bank.committed(), consumer.makeDue()]).toEqual([true, 4, 0]);
    }),
  );

  test(
    'ends when an operator skips the event',
    scenario(hourMs, async (bank) => {
      const asked = bank.waiting.length;
      await skipIn(bank, bank.waiting[0]!);
      await bank.pause(15_000);
      expect(bank.eventsOf('message-parked')).toMatchObject([{ offset: 1n, attempts: 1, error: { code: 'SKIPPED' } }]);
      expect([bank.waiting.length, bank.committed()]).toEqual([asked, 4]);
    }),
  );
});

test('the handler runs hourly, and delayMs counts on the consumer’s clock', async () => {
  const bank = new Bank();
  const times: number[] = [];
  await bank.play(async () => {
    await bank.order('a');
    await bank.start({
      fetchMaxWaitMs: 20_000,
      handle() {
        times.push(bank.runtime.wallClockMs());
        throw new NotYetError('Closed.', { delayMs: 8 * hourMs });
      },
    });
    await bank.pause(hourMs + 10_000);
  }, 2 * hourMs);
  expect(times).toEqual([times[0], times[0]! + hourMs]);
  expect(bank.eventsOf('message-waiting').map(({ untilMs }) => untilMs)).toEqual(times.map((ms) => ms + 8 * hourMs));
});

test('a handler that keeps naming a past time gets a backoff', async () => {
  const bank = new Bank();
  await bank.play(async () => {
    await bank.order('a');
    await bank.start({ handle: () => Promise.reject(new NotYetError('Closed.', { at: new Date(0) })) });
    await bank.pause(60_000);
  });
  expect(bank.eventsOf('message-waiting').length).toBeGreaterThan(10);
  expect(bank.eventsOf('message-waiting').length).toBeLessThan(25);
});

test('a wait ends an error, and adds nothing to the attempts or the backoff', async () => {
  const bank = new Bank();
  const attempts: number[] = [];
  await bank.play(async () => {
    await bank.order('a');
    const consumer = await bank.start({
      handle(_, { attempt }) {
        const run = attempts.push(attempt);
        if (run === 1 || run === 6) throw new Error('Down.');
        if (run < 6) throw new NotYetError('Closed.', { delayMs: 10_000 });
      },
    });
    await bank.pause(15_000);
    expect(consumer.health()).toMatchObject({ blocked: [], partitions: [{ state: 'waiting' }] });
    await bank.pause(40_000);
  });
  expect(attempts).toEqual([1, 2, 2, 2, 2, 2, 3]);
  const failures = bank.eventsOf('message-failed');
  expect(failures.map(({ attempt }) => attempt)).toEqual([1, 2]);
  expect(failures[1]!.retryInMs).toBeLessThanOrEqual(240);
});

test('an event waits in its retry topic, and stays there', async () => {
  const bank = new Bank(60_000);
  await bank.play(async () => {
    await bank.order('wait a');
    const delays = [{ topic: 'retry', afterMs: 1_000 }];
    await bank.start({
      onFailure: retryTopicsThenDeadLetter({ producer: await bank.producer(), topic: 'failed', delays }),
      handle: (message, context) =>
        context.attempt === 1 ? Promise.reject(new Error('Down.')) : bank.handle(message, context),
    });
    await bank.pause(70_000);
  });
  expect([bank.runs, bank.paid, bank.cluster.records('failed')]).toEqual([['wait a#2', 'wait a#2'], ['wait a'], []]);
});

test.each([{}, { holdKeys: true }])('a failure policy can wait, also after a skip, with %o', async (options) => {
  const bank = new Bank(60_000);
  await bank.play(async () => {
    await bank.order('wait a');
    const consumer = await bank.start({
      ...options,
      handle: () => Promise.reject(new Error('Refused.')),
      onFailure({ message }) {
        bank.check(message);
        return { outcome: 'skipped' };
      },
    });
    await bank.pause(10_000);
    await skipIn(bank, bank.waiting[0]!);
    await bank.pause(40_000);
    expect(consumer.health()).toMatchObject({ blocked: [], partitions: [{ state: 'waiting' }] });
    expect([bank.waiting.length, bank.complaints]).toEqual([1, []]);
    await bank.pause(20_000);
    expect(bank.committed()).toBe(1);
  });
});

test.each([
  [
    'has a NotYetError as its cause',
    { cause: new NotYetError('Closed.', { delayMs: 1 }) },
    /throw the NotYetError itself/,
  ],
  ['has the code NOT_YET', { code: 'NOT_YET' }, /Too late/],
])('an error that only %s is a failure', async (_, fields, text) => {
  const bank = new Bank();
  await bank.play(async () => {
    await bank.order('a');
    const handle = () => Promise.reject(Object.assign(new Error('Too late'), fields));
    const consumer = await bank.start({ holdKeys: true, handle });
    await bank.pause(10_000);
    expect(consumer.health().partitions[0]!.waitingKeys![0]!.code).not.toBe('NOT_YET');
    expect([bank.eventsOf('message-waiting'), bank.warnings[0]]).toEqual([[], expect.stringMatching(text)]);
  });
});

test('waiting events leave their slots to other keys, and get no more than the concurrency back', async () => {
  const bank = new Bank(30_000);
  let [running, most] = [0, 0];
  await bank.play(async () => {
    await bank.order('wait a', 'wait b', 'wait c', 'd');
    const consumer = await bank.start({
      concurrency: 2,
      async handle(message, context) {
        bank.handle(message, context);
        most = Math.max(most, ++running);
        await bank.pause(10_000);
        running--;
      },
    });
    await bank.until(() => running === 1);
    expect([bank.paid, onlyWaitsIn(consumer, first, 4n)]).toEqual([['d'], false]);
    await bank.pause(11_000);
    expect([onlyWaitsIn(consumer, first, 4n), onlyWaitsIn(consumer, first, 5n)]).toEqual([true, false]);
    await bank.pause(60_000);
  });
  expect([most, bank.committed()]).toEqual([2, 4]);
});

test('at the limit of held keys the partition waits, and its keys get all slots when they are due', async () => {
  const bank = new Bank(100_000);
  await bank.play(async () => {
    await Promise.all(numbers(600).map((key) => bank.send([`wait ${key}`], 0, { key })));
    const consumer = await bank.start({
      holdKeys: true,
      concurrency: 10,
      async handle(message, context) {
        bank.handle(message, context);
        await bank.pause(1_000);
      },
    });
    await bank.pause(90_000);
    const { blocked, partitions } = consumer.health();
    const waitsUntil = new Date(bank.opensAtMs).toISOString();
    expect([blocked, partitions[0]!.state, onlyWaitsIn(consumer, first, 600n)]).toEqual([[], 'waiting', true]);
    expect(partitions[0]!.waitingKeys![0]).toMatchObject({ offset: '0', code: 'NOT_YET', waitsUntil });
    expect(partitions[0]!.waitingKeys!.length).toBeLessThan(210);
    await bank.pause(75_000);
    expect([bank.paid.length, bank.complaints]).toEqual([600, []]);
  });
});

describe.each([{}, { concurrency: 2 }, { holdKeys: true }])('with %o, a handler', (options) => {
  test.each([
    ['that keeps asking for short waits is not stuck', 3_000, []],
    ['that hangs after a wait is stuck', hourMs, [expect.stringMatching(/has not returned/)]],
  ])('%s', async (_, laterRunMs, reasons) => {
    const bank = new Bank();
    let runs = 0;
    await bank.play(async () => {
      await bank.order('a');
      const consumer = await bank.start({
        ...options,
        async handle() {
          if (++runs > 1) await bank.pause(laterRunMs);
          throw new NotYetError('Pending.', { delayMs: 100 });
        },
      });
      await bank.pause(150_000);
      expect(consumer.health().blocked.map(({ reason }) => reason)).toEqual(reasons);
      expect(bank.warnings.length > 0).toBe(reasons.length > 0);
    });
  });
});

test.each(groupProtocols)('a wait does not delay a rebalance with the %s protocol', async (groupProtocol) => {
  const bank = new Bank(60_000, { partitions: 2 });
  await bank.play(async () => {
    for (const partition of [0, 1]) await bank.send([`wait ${partition}`], partition);
    await bank.start({ groupProtocol });
    await bank.until(() => bank.waiting.length === 2);
    await bank.start({ groupProtocol });
    await bank.pause(15_000);
    const states = bank.consumers.map((consumer) => consumer.health().partitions.map(({ state }) => state));
    expect(states).toEqual([['waiting'], ['waiting']]);
    await bank.pause(50_000);
  });
  expect([bank.paid.toSorted(), bank.complaints]).toEqual([['wait 0', 'wait 1'], []]);
});

test('a waiting event is not blamed for kills', async () => {
  const bank = new Bank();
  await bank.play(async () => {
    await bank.order('wait a');
    for (let kills = 0; kills < 7; kills++) {
      const process = new KillableProcess(Number.POSITIVE_INFINITY);
      await bank.start({
        transport: process.transport(bank.cluster.transport()),
        groupProtocol: 'classic',
        sessionTimeoutMs: 10_000,
      });
      await bank.until(() => bank.eventsOf('message-waiting').length > kills);
      process.kill();
    }
  });
  expect([new Set(bank.runs), bank.eventsOf('message-failed')]).toEqual([new Set(['wait a#1']), []]);
});

describe.each([{}, { holdKeys: true }])('with %o, a wait', (options) => {
  test.each([
    ['within the retention is no problem', 6, { retentionMs: 7 * dayMs }, true, null],
    ['in a topic that keeps everything is no problem', 900, { retentionMs: Number.POSITIVE_INFINITY }, true, null],
    ['beyond the retention is reported', 2, { retentionMs: dayMs }, true, /retention\.ms=86400000/],
    ['of 3 days with an unknown retention is no problem', 3, { retentionMs: dayMs }, false, null],
    [
      'of 4 days with an unknown retention is reported',
      4,
      { retentionMs: Number.POSITIVE_INFINITY },
      false,
      /DESCRIBE_CONFIGS/,
    ],
  ])('%s', async (_, days, settings, isReadable, warning) => {
    const bank = new Bank(days * dayMs, settings);
    if (!isReadable)
      bank.cluster.faults.injectError(protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED, {
        api: 'describeConfigs',
        times: 9,
      });
    await bank.play(async () => {
      await bank.order('wait a');
      const consumer = await bank.start(options);
      await bank.pause(10_000);
      consumer.makeDue();
      await bank.pause(10_000);
      const { state, waitingKeys } = consumer.health().partitions[0]!;
      expect(state === 'blocked' || waitingKeys?.[0]?.code === 'WAIT_TOO_LONG').toBe(warning !== null);
      expect(bank.warnings.slice(0, 1)).toEqual(warning === null ? [] : [expect.stringMatching(warning)]);
      bank.isOpen = true;
      consumer.makeDue();
      await bank.pause(1_000);
      expect([bank.paid, consumer.health().blocked]).toEqual([['wait a'], []]);
    });
  });
});

test.each<[string, object, number | undefined, number]>([
  ['its own', { retryAfterMs: 20_000 }, undefined, 20_000],
  ['its cause’s', { cause: { retryAfterMs: 20_000 } }, 5, 20_000],
  ['the policy’s longer', { retryAfterMs: 20 }, 30_000, 30_000],
  ['at most an hour of its', { retryAfterMs: Number.POSITIVE_INFINITY }, 5, hourMs],
  ['no invalid', { retryAfterMs: Number.NaN }, 5, 5],
])('another error waits for %s delay, and uses an attempt', async (_, fields, afterMs, retryInMs) => {
  const bank = new Bank();
  await bank.play(async () => {
    await bank.order('a');
    await bank.start({
      handle: () => Promise.reject(Object.assign(new Error('Too many requests.'), fields)),
      onFailure: () => ({ outcome: 'retry', afterMs }),
    });
    await bank.until(() => bank.eventsOf('message-failed').length > 0);
  });
  expect(bank.eventsOf('message-failed')[0]).toMatchObject({ attempt: 1, retryInMs });
});
