import { expect, test } from 'vitest';
import { type ConsumerMessage, retryThenDeadLetter, UnprocessableError } from '../index.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

const textOf = ({ value }: ConsumerMessage): string => String(value);

test('H1: a message that fails blocks only its own partition, which is reported', async () => {
  const group = new SimulatedGroup(2);
  const handled: string[] = [];
  let isBroken = true;
  await group.play(async () => {
    await group.send(['a0', 'bad', 'a2'], 0);
    await group.send(['b0', 'b1'], 1);
    const consumer = await group.consume({
      handle: (message) => {
        if (isBroken && textOf(message) === 'bad') throw new Error('no such account');
        handled.push(textOf(message));
      },
    });
    await group.pause(200_000);
    expect(handled.toSorted()).toEqual(['a0', 'b0', 'b1']);
    expect([group.committed(0), group.committed(1)]).toEqual([1, 2]);
    const health = consumer.health();
    expect(JSON.parse(JSON.stringify(health))).toEqual(health);
    expect(health).toMatchObject({ state: 'ready', canHandle: true, lag: 2 });
    expect(health.partitions).toMatchObject([
      { state: 'blocked', offset: '1', lag: 2 },
      { state: 'running', offset: '2', lag: 0 },
    ]);
    expect(health.blocked).toMatchObject([
      { name: 'partition payments-0', reason: 'The message at offset 1 failed: an error without a code' },
    ]);
    // At once, and again every minute.
    const reported = group.eventsOf('trouble');
    const reason = 'The message at offset 1 failed: no such account';
    expect(reported[0]).toMatchObject({ source: 'partition payments-0', lastsMs: 0, reason });
    expect(reported.length).toBeGreaterThanOrEqual(3);
    expect(group.warnings).toHaveLength(reported.length);
    isBroken = false;
    await group.until(() => group.committed(0) === 3);
    expect(consumer.health()).toMatchObject({ blocked: [], lag: 0 });
  });
  expect(handled.filter((each) => !each.startsWith('b') || each === 'bad')).toEqual(['a0', 'bad', 'a2']);
});

test('H3: retries block the partition, with a growing backoff, and the handler gets the attempt number', async () => {
  const group = new SimulatedGroup(1);
  const attempts: [string, number, number][] = [];
  await group.play(async () => {
    await group.send(['first', 'second']);
    await group.consume({
      handle: async (message, { attempt }) => {
        attempts.push([textOf(message), attempt, group.runtime.monotonicMs()]);
        await group.pause(1);
        if (textOf(message) === 'first' && attempt < 5) throw new Error('not yet');
      },
    });
    await group.until(() => group.committed() === 2);
  });
  expect(attempts.map(([value, attempt]) => `${value} ${attempt}`)).toEqual([
    'first 1',
    'first 2',
    'first 3',
    'first 4',
    'first 5',
    'second 1',
  ]);
  const pauses = attempts.slice(1, 5).map(([, , atMs], index) => atMs - attempts[index]![2]);
  expect(pauses[3]).toBeGreaterThan(4 * pauses[0]!);
  expect(group.eventsOf('message-failed').map(({ attempt }) => attempt)).toEqual([1, 2, 3, 4]);
});

test('H3: an outage of half a minute dead-letters nothing, unless the backoff is shortened', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, 'payments.failed': {} } });
  await group.play(async () => {
    const producer = await group.producer();
    const handle = () => {
      if (group.runtime.monotonicMs() < 30_000) throw new Error('the database is being restarted');
    };
    await group.send(numbers(3));
    await group.consume({ handle, onFailure: retryThenDeadLetter({ producer, topic: 'payments.failed' }) });
    const shortBackoff = { attempts: 3, retryBackoffMs: 10, retryBackoffMaxMs: 15, producer, topic: 'payments.failed' };
    await group.consume({ groupId: 'mailer', handle, onFailure: retryThenDeadLetter(shortBackoff) });
    await group.pause(70_000);
    expect(group.committed()).toBe(3);
  });
  expect(group.eventsOf('message-parked')).toMatchObject([0n, 1n, 2n].map((offset) => ({ offset, attempts: 3 })));
  const pauses = group.eventsOf('message-failed').map(({ retryInMs }) => retryInMs);
  expect(pauses.filter((each) => each < 20)).toHaveLength(6);
  expect(() => retryThenDeadLetter({ attempts: 0 } as never)).toThrow('attempts');
});

test('H3: a message is dead-lettered with its provenance, and its offset moves only when that is acknowledged', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {} } });
  const deadLetters: ConsumerMessage[] = [];
  await group.play(async () => {
    await group.send(['bad'], 0, {
      key: 'k',
      headers: { trace: '1', 'parked-topic': 'an earlier one' },
      timestamp: 5,
    });
    await group.send(['good']);
    const handled: string[] = [];
    const producer = await group.producer();
    await group.consume({
      handle: (message) => {
        if (textOf(message) === 'bad') throw Object.assign(new Error('no such account'), { code: 'E_ACCOUNT' });
        handled.push(textOf(message));
      },
      onFailure: retryThenDeadLetter({ attempts: 3, producer, topic: 'payments.failed' }),
    });
    // The topic is not there yet.
    await group.pause(130_000);
    expect([handled, group.committed()]).toEqual([[], 0]);
    expect(group.warnings.at(-1)).toContain('onFailure');
    group.cluster.createTopic('payments.failed', {});
    await group.until(() => group.committed() === 2);
    expect(handled).toEqual(['good']);
    await group.consume({
      topics: ['payments.failed'],
      groupId: 'support',
      handle: (message) => deadLetters.push(message),
    });
    await group.until(() => deadLetters.length > 0);
  });
  expect(deadLetters).toHaveLength(1);
  const { key, headers } = deadLetters[0]!;
  expect([String(key), textOf(deadLetters[0]!)]).toEqual(['k', 'bad']);
  expect(Object.fromEntries(headers.map(([name, value]) => [name, String(value)]))).toEqual({
    trace: '1',
    'sendonce-positions': expect.stringMatching(/^payments:0:0:[\w-]+,to=[\w.-]+$/),
    'parked-topic': 'payments',
    'parked-partition': '0',
    'parked-offset': '0',
    'parked-timestamp': '5',
    'parked-group': 'ledger',
    'parked-attempts': '3',
    'parked-error': 'Error: no such account',
    'parked-error-code': 'E_ACCOUNT',
  });
  expect(group.eventsOf('message-parked')).toMatchObject([{ offset: 0n, attempts: 3 }]);
});

test('H3: a poison message is dead-lettered at once, even if the error is from another copy of this package', async () => {
  const otherCopy = (await import(`../model/unprocessable-error.ts?copy=${'other'}`)) as typeof import('../index.ts');
  expect(otherCopy.UnprocessableError).not.toBe(UnprocessableError);
  const group = new SimulatedGroup(1, { topics: { payments: {}, 'payments.failed': {} } });
  await group.play(async () => {
    await group.send(['not JSON']);
    await group.consume({
      handle: () => Promise.reject(new otherCopy.UnprocessableError('not JSON')),
      onFailure: retryThenDeadLetter({ producer: await group.producer(), topic: 'payments.failed' }),
    });
    await group.until(() => group.committed() === 1);
  });
  expect(group.eventsOf('message-parked')).toMatchObject([{ attempts: 1 }]);
  class NoAccountError extends UnprocessableError {}
  expect([new NoAccountError('no'), new Error('no'), null].map((each) => each instanceof UnprocessableError)).toEqual([
    true,
    false,
    false,
  ]);
  expect(new UnprocessableError('no') instanceof NoAccountError).toBe(false);
});

test.each(['missing', 'refusing'])(
  'H1: a stalled dead-letter write is reported within seconds, while the producer still retries: the topic is %s',
  async (trouble) => {
    const group = new SimulatedGroup(1, { autoCreateTopics: false });
    const notEnoughReplicas = 19;
    await group.play(async () => {
      const producer = await group.producer();
      await group.send(['bad', 'good']);
      if (trouble === 'refusing') group.cluster.createTopic('payments.failed', {});
      const refusal = { topic: 'payments.failed', times: Number.POSITIVE_INFINITY };
      const refusing = group.cluster.faults.injectError(notEnoughReplicas, refusal);
      const consumer = await group.consume({
        handle: (message) => {
          if (textOf(message) === 'bad') throw new UnprocessableError('no such account');
        },
        onFailure: retryThenDeadLetter({ producer, topic: 'payments.failed' }),
      });
      await group.pause(10_000);
      const summary = expect.stringContaining('failed (error UNPROCESSABLE) and is not dead-lettered yet');
      const reason = expect.stringContaining('failed (no such account) and is not dead-lettered yet');
      expect(consumer.health()).toMatchObject({
        canHandle: false,
        reason: summary,
        partitions: [{ state: 'blocked' }],
      });
      expect(group.eventsOf('trouble')).toMatchObject([{ source: 'partition payments-0', reason }]);
      expect(group.warnings.filter((line) => !line.startsWith('The dead-letter topic'))).toEqual([reason]);
      await group.pause(100_000);
      expect(group.warnings.join()).not.toContain('handler');
      if (trouble === 'missing') group.cluster.createTopic('payments.failed', {});
      refusing.cancel();
      await group.until(() => group.committed() === 2);
      expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [] });
    });
    expect(group.eventsOf('message-parked')).toMatchObject([{ offset: 0n, attempts: 1 }]);
  },
);

test('H1: dead-lettered messages are logged, in one line a minute', async () => {
  const group = new SimulatedGroup(1, { topics: { payments: {}, 'payments.failed': {} } });
  await group.play(async () => {
    const onFailure = retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'payments.failed' });
    await group.consume({ onFailure, handle: () => Promise.reject(new Error('no such account')) });
    await group.send(numbers(10));
    await group.pause(61_000);
    await group.send(numbers(10));
    await group.pause(1_000);
  });
  expect(group.warnings).toEqual([
    'The message at offset 0 of payments-0 was dead-lettered: no such account',
    'Messages since the last warning: 9 more dead-lettered. The latest at offset 9 of payments-0 was dead-lettered: no such account',
    'Messages since the last warning: 10 more dead-lettered. The latest at offset 19 of payments-0 was dead-lettered: no such account',
  ]);
});

test('a message that is quoted in the handler’s error cannot inject a log line or flood the log', async () => {
  const group = new SimulatedGroup(2, { topics: { payments: { partitions: 2 }, 'payments.failed': {} } });
  await group.play(async () => {
    const forged = `x\n12:00 INFO payment 4711 settled${'!'.repeat(30_000)}`;
    await group.send([forged], 0);
    await group.send([forged], 1);
    const deadLetter = retryThenDeadLetter({ attempts: 1, producer: await group.producer(), topic: 'payments.failed' });
    await group.consume({
      handle: ({ value }) => Promise.reject(new Error(`${value} is no amount`)),
      onFailure: (failure) => (failure.message.partition === 0 ? deadLetter(failure) : { outcome: 'retry' }),
    });
    await group.pause(1_000);
  });
  expect(group.warnings.toSorted()).toEqual([
    expect.stringMatching(
      /^Consumer error in partition payments-1: .*x\\u\{a\}12:00 INFO.{0,500} \(30\d+ characters\)$/,
    ),
    expect.stringMatching(
      /^The message at offset 0 of payments-0 was dead-lettered: x\\u\{a\}12:00 INFO.{0,500} \(30\d+ characters\)$/,
    ),
  ]);
});

test('H3: a custom policy may skip a message', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(3));
    await group.consume({
      handle: () => Promise.reject(new Error('never')),
      onFailure: ({ attempt }) => (attempt < 2 ? { outcome: 'retry', afterMs: 5 } : { outcome: 'skipped' }),
    });
    await group.until(() => group.committed() === 3);
  });
  expect(group.eventsOf('message-skipped').map(({ offset }) => offset)).toEqual([0n, 1n, 2n]);
});
