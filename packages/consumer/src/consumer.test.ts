import { expect, test } from 'vitest';
import type { ConsumerMessage } from './index.ts';
import { numbers, SimulatedGroup } from './testkit/simulated-group.testkit.ts';

test('H2: messages are handled in order, committed, and not handled again by the next consumer of the group', async () => {
  const group = new SimulatedGroup();
  const handled: ConsumerMessage[] = [];
  const handle = (message: ConsumerMessage) => handled.push(message);
  await group.play(async () => {
    const sendEach = (from: number) =>
      Promise.all([0, 1, 2].map((partition) => group.send(numbers(10, from), partition)));
    await sendEach(0);
    const first = await group.consume({ handle });
    await group.until(() => handled.length === 30);
    await first.close();
    await sendEach(10);
    const second = await group.consume({ handle });
    await group.until(() => handled.length === 60);
    expect(second.health()).toMatchObject({ state: 'ready', canHandle: true, reason: null, blocked: [] });
  });
  for (const partition of [0, 1, 2]) {
    const values = handled.filter((message) => message.partition === partition).map(({ value }) => String(value));
    expect(values).toEqual(numbers(20));
    expect(group.committed(partition)).toBe(20);
  }
});

test('H6: a message is bytes, a list of headers with a lookup, a bigint and a number', async () => {
  const group = new SimulatedGroup(1);
  const handled: ConsumerMessage[] = [];
  await group.play(async () => {
    const headers = [
      ['trace', '1'],
      ['empty', null],
      ['trace', '2'],
    ] as const;
    await group.send(['12.50'], 0, { key: 'k', headers, timestamp: 1_000 });
    const producer = await group.producer();
    await producer.send({ topic: 'payments', value: null });
    await group.consume({ handle: (message) => handled.push(message) });
    await group.until(() => handled.length === 2);
  });
  const [first, second] = handled as [ConsumerMessage, ConsumerMessage];
  expect(first).toMatchObject({ topic: 'payments', partition: 0, offset: 0n, timestamp: 1_000 });
  expect([first.key, first.value]).toEqual([Buffer.from('k'), Buffer.from('12.50')]);
  expect(first.headers.map(([name, value]) => `${name}=${value}`)).toEqual(['trace=1', 'empty=null', 'trace=2']);
  expect(first.headers.get('trace')).toEqual(Buffer.from('2'));
  expect([first.headers.get('empty'), first.headers.get('none')]).toEqual([null, undefined]);
  expect([second.key, second.value, second.headers.length]).toEqual([null, null, 0]);
});

test('H2: what is not handled is not committed, whatever is fetched', async () => {
  const group = new SimulatedGroup(1);
  await group.play(async () => {
    await group.send(numbers(10));
    let handled = 0;
    const consumer = await group.consume({
      drainTimeoutMs: 100,
      handle: () => (++handled > 4 ? new Promise(() => {}) : undefined),
    });
    await group.until(() => handled === 5);
    await group.pause(5_000);
    await consumer.close();
    expect(group.committed()).toBe(4);
  });
});

test('H1: a handler that does not return is reported, and blocks only its partition', async () => {
  const group = new SimulatedGroup(2);
  await group.play(async () => {
    await Promise.all([0, 1].map((partition) => group.send(numbers(3), partition)));
    const stuck = Promise.withResolvers<void>();
    const consumer = await group.consume({
      handle: ({ partition, value }) => (partition === 0 && String(value) === '1' ? stuck.promise : undefined),
    });
    await group.pause(90_000);
    expect([group.committed(0), group.committed(1)]).toEqual([1, 3]);
    const { blocked, partitions } = consumer.health();
    expect(partitions.map(({ state }) => state)).toEqual(['blocked', 'running']);
    expect(blocked[0]?.reason).toContain('blocking the partition at offset 1');
    stuck.resolve();
    await group.until(() => group.committed(0) === 3 && consumer.health().blocked.length === 0);
  });
});
