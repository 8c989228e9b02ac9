/** One record key's backlog, the other keys behind it, and the memory for messages that have been read. */
import { describe, expect, test } from 'vitest';
import { type Consumer, type ConsumerMessage, NotYetError } from '../index.ts';
import { onlyWaitsIn } from '../internal.ts';
import { KillableProcess } from '../testkit/killable-process.testkit.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { fetchLog } from '../testkit/tap-fetches.testkit.ts';

/** A message's value is its record key and a number. Its handler takes 10 ms. */
class Tenants extends SimulatedGroup {
  readonly handled: string[] = [];
  readonly handle = async ({ value }: ConsumerMessage<unknown>): Promise<void> => {
    await this.pause(10);
    this.handled.push(String(value));
  };

  async write(values: readonly string[], partition = 0): Promise<void> {
    await this.producer();
    await Promise.all(values.map((value) => this.send([value], partition, { key: value.split('-')[0]! })));
  }

  /** Resolves with the number of `busy`'s messages that are handled before `value`. */
  async countBefore(value: string, busy = 'busy'): Promise<number> {
    while (!this.handled.includes(value)) await this.pause(100);
    return ofKey(this.handled.slice(0, this.handled.indexOf(value)), busy).length;
  }
}

const backlog = (count: number, key = 'busy'): string[] => numbers(count).map((n) => `${key}-${n}`);
const ofKey = (values: readonly string[], key: string): string[] => values.filter((each) => each.startsWith(`${key}-`));
/** Every tenth message is of one of five quiet keys. */
const mixed = (count: number, tag = ''): string[] =>
  numbers(count).map((n, at) => `${at % 10 === 9 ? `quiet${at % 50}` : 'busy'}${tag}-${n}`);

function expectKeysInOrder(handled: readonly string[], written: readonly string[]): void {
  const byKey = (values: readonly string[]) => Object.groupBy(values, (value) => value.split('-')[0]!);
  expect(byKey(handled)).toEqual(byKey(written));
}

describe.each([{ concurrency: 2 }, { concurrency: 2, holdKeys: true }])('with %o', (options) => {
  test('H2: a quiet record key passes a busy one’s backlog, which is fetched once and stays in order', async () => {
    const group = new Tenants(1);
    const { log, transport } = fetchLog(group.cluster.transport());
    const values = [...backlog(1_000), 'quiet-0'];
    await group.play(async () => {
      await group.write(values);
      await group.consume({ ...options, transport, handle: group.handle });
      expect(await group.countBefore('quiet-0')).toBeLessThan(5);
      while (group.committed() !== values.length) await group.pause(1_000);
    });
    expectKeysInOrder(group.handled, values);
    const fetched = log.filter(({ recordBytes }) => recordBytes > 0);
    const offsets = fetched.map(({ body }) => body.topics![0]!.partitions![0]!.fetchOffset);
    expect(offsets).toEqual([...new Set(offsets)]);
  });

  test('a quiet record key passes the backlog of one that waits', async () => {
    const group = new Tenants(1);
    await group.play(async () => {
      await group.write([...backlog(500), 'quiet-0']);
      const consumer = await group.consume({
        ...options,
        async handle(message) {
          await group.handle(message);
          if (message.offset === 0n) throw new NotYetError('Over its quota.', { delayMs: 60_000 });
        },
      });
      await group.pause(10_000);
      expect(group.handled.toSorted()).toEqual(['busy-0', 'quiet-0']);
      expect(onlyWaitsIn(consumer, { topic: 'payments', partition: 0 }, 501n)).toBe(true);
    });
  });

  // Half of this budget has room for 500 messages.
  const small = { ...options, fetchAheadBytes: 800_000 };

  test('H7: a partition looks only as far as the budget allows, and leaves the others their share', async () => {
    const group = new Tenants(2);
    await group.play(async () => {
      await group.write([...backlog(1_000), 'quiet-0']);
      await group.consume({ ...small, handle: group.handle });
      await group.until(() => group.handled.length > 0);
      await group.write([...backlog(200, 'other'), 'calm-0'], 1);
      expect(await group.countBefore('calm-0', 'other')).toBeLessThan(5);
      const count = await group.countBefore('quiet-0');
      expect(count).toBeGreaterThanOrEqual(500);
      expect(count).toBeLessThan(600);
    });
  });

  test('H7: a seek past a backlog frees its memory for the other partitions', async () => {
    const group = new Tenants(2);
    await group.play(async () => {
      await group.write(backlog(600));
      const consumer = await group.consume({ ...small, handle: group.handle });
      await group.until(() => group.handled.length > 0);
      await consumer.seek({ topic: 'payments', partition: 0, to: 600n });
      await group.pause(100);
      await group.write([...backlog(450, 'other'), 'calm-0'], 1);
      expect(await group.countBefore('calm-0', 'other')).toBeLessThan(5);
    });
  });

  test.each(groupProtocols)('H5, %s: rebalances within a backlog repeat nothing', async (groupProtocol) => {
    const group = new Tenants(2);
    const values = [mixed(600, 'A'), mixed(600, 'B')];
    await group.play(async () => {
      for (const partition of [0, 1]) await group.write(values[partition]!, partition);
      const handle = (message: ConsumerMessage) => group.pause(100).then(() => group.handle(message));
      const start = () => group.consume({ ...options, groupProtocol, handle });
      const first = await start();
      await group.countBefore('quiet49A-599');
      await start();
      await group.pause(20_000);
      await first.close();
      expect(group.handled.length).toBeLessThan(900);
      while (group.committed(0) !== 600 || group.committed(1) !== 600) await group.pause(1_000);
    });
    expectKeysInOrder(group.handled, values.flat());
  });

  test('H2: a kill within a backlog repeats only what has finished since the last commit', async () => {
    const group = new Tenants(1);
    const values = mixed(1_000);
    await group.play(async () => {
      await group.write(values);
      const process = new KillableProcess(Number.POSITIVE_INFINITY);
      let isDead = false;
      await group.consume({
        ...options,
        transport: process.transport(group.cluster.transport()),
        groupInstanceId: 'pod',
        handle: (message) => (isDead ? new Promise(() => {}) : group.handle(message)),
      });
      await group.countBefore('quiet49-999');
      await group.pause(2_500);
      isDead = true;
      process.kill();
      await group.consume({ ...options, groupInstanceId: 'pod', handle: group.handle });
      while (group.committed() !== values.length) await group.pause(1_000);
    });
    expectKeysInOrder([...new Set(group.handled)], values);
    expect(group.handled.filter((value) => value.startsWith('quiet'))).toHaveLength(100);
    expect(ofKey(group.handled, 'busy').length).toBeLessThanOrEqual(900 + 101);
  });

  /** Has room for 50 waiting messages. Each waits for as long as `closed` has its partition. */
  const startWaiting = (group: Tenants, closed: ReadonlyMap<number, number>): Promise<Consumer> =>
    group.consume({
      ...options,
      fetchAheadBytes: 50 * 16_384,
      async handle(message) {
        await group.pause(10);
        const delayMs = closed.get(message.partition);
        if (delayMs !== undefined) throw new NotYetError('The bank is closed.', { delayMs });
        await group.handle(message);
      },
    });
  const waitsIn = (group: Tenants, partition?: number): number =>
    group.eventsOf('message-waiting').filter((event) => event.partition === (partition ?? event.partition)).length;

  test('H7: the waiting messages of all partitions stay within the budget, and none is lost', async () => {
    const group = new Tenants(5);
    const closed = new Map(numbers(5).map((_, partition) => [partition, 600_000]));
    await group.play(async () => {
      for (const partition of closed.keys()) await group.write(numbers(60, 60 * partition), partition);
      const consumer = await startWaiting(group, closed);
      await group.pause(20_000);
      expect(waitsIn(group)).toBeLessThanOrEqual(50 + 5 * options.concurrency);
      expect(consumer.health().partitions.map(({ state }) => state)).toEqual(numbers(5).map(() => 'waiting'));
      for (const partition of closed.keys())
        expect(onlyWaitsIn(consumer, { topic: 'payments', partition }, 60n)).toBe(true);
      closed.clear();
      consumer.makeDue();
      await group.pause(5_000);
    });
    expect([group.handled.toSorted(), group.warnings]).toEqual([numbers(300).toSorted(), []]);
  });

  test('H7: a partition that has stopped at its share of the waits goes on when another makes room', async () => {
    const group = new Tenants(2);
    const closed = new Map([
      [0, 20_000],
      [1, 600_000],
    ]);
    await group.play(async () => {
      await group.write(numbers(40), 0);
      await startWaiting(group, closed);
      await group.pause(5_000);
      await group.write(numbers(35, 40), 1);
      await group.pause(5_000);
      expect(waitsIn(group, 1)).toBeLessThan(30);
      closed.delete(0);
      await group.pause(20_000);
      expect([group.handled.length, waitsIn(group, 1)]).toEqual([40, 35]);
    });
  });
});
