/** Messages that have finished after the committed offset, and the partition's next owners. */
import { createProducer } from '@sendonce/producer-core';
import { describe, expect, test } from 'vitest';
import type { ConsumerMessage } from '../index.ts';
import { groupProtocols, numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';

/** A message's value is its record key and a number. A handler fails if `failing` has the value or the key. */
class Scenario extends SimulatedGroup {
  readonly handled: string[] = [];
  failing: string[] = [];
  readonly handle = ({ key, value }: ConsumerMessage<unknown>): void => {
    if (this.failing.includes(String(value)) || this.failing.includes(String(key))) throw new Error('declined');
    this.handled.push(String(value));
  };

  async write(values: readonly string[], partition = 0): Promise<void> {
    await this.producer();
    await Promise.all(values.map((value) => this.send([value], partition, { key: value.split('-')[0] || null })));
  }

  /** Runs a consumer until it can do no more, closes it, and returns what it has handled. */
  async own(failing: string[], options: Parameters<SimulatedGroup['consume']>[0] = { concurrency: 10 }) {
    this.failing = failing;
    const consumer = await this.consume({ ...(!options.handleBatch && { handle: this.handle }), ...options });
    await this.pause(15_000);
    await consumer.close();
    return this.handled.splice(0).sort();
  }
}

const events = ['a-1', 'b-1', 'c-1', 'a-2', '-1', '-2', 'b-2', 'c-2'];

describe.each([{ concurrency: 10 }, { holdKeys: true }])('H5: after a consumer with %o', (first) => {
  test.each(['concurrency', 'holdKeys', 'neither', 'handleBatch', 'transactions'])(
    'one with %s handles only the unfinished messages',
    async (next) => {
      const group = new Scenario(1);
      await group.play(async () => {
        await group.write(events);
        expect(await group.own(['a', '-1', 'b-2'], first)).toEqual(['-2', 'b-1', 'c-1', 'c-2']);
        await using transactions = await createProducer({
          transport: group.cluster.transport(),
          runtime: group.runtime,
          transactionalId: 'ledger',
        });
        const options = {
          concurrency: { concurrency: 3 },
          holdKeys: { holdKeys: true },
          handleBatch: { handleBatch: (batch: readonly ConsumerMessage<unknown>[]) => batch.forEach(group.handle) },
          transactions: { transactions },
        }[next];
        expect(await group.own([], options ?? {})).toEqual(['-1', 'a-1', 'a-2', 'b-2']);
        expect(group.committed()).toBe(events.length);
      });
    },
  );

  test('owners that stop halfway pass the rest of the list on', async () => {
    const group = new Scenario(1);
    await group.play(async () => {
      await group.write(events);
      await group.own(['a', '-1', 'b-2'], first);
      expect(await group.own(['a-2'], {})).toEqual(['a-1']);
      expect(await group.own(['a-2', 'b-2'])).toEqual(['-1']);
      expect(await group.own([], {})).toEqual(['a-2', 'b-2']);
    });
  });
});

test.each(groupProtocols)('H5, %s: rebalances with a busy record key repeat nothing', async (groupProtocol) => {
  const group = new Scenario(2);
  const values = [0, 1].map((partition) =>
    numbers(600).map((n, at) => `${at % 5 ? `k${n}` : 'busy'}-${n}.${partition}`),
  );
  await group.play(async () => {
    for (const partition of [0, 1]) await group.write(values[partition]!, partition);
    const handle = (message: ConsumerMessage<unknown>) => group.pause(500).then(() => group.handle(message));
    const start = () => group.consume({ groupProtocol, concurrency: 10, decode: String, handle });
    const first = await start();
    await group.pause(10_000);
    await start();
    await group.pause(20_000);
    await first.close();
    await group.until(() => group.committed(0) === 600 && group.committed(1) === 600);
  });
  expect(group.handled.toSorted()).toEqual(values.flat().sort());
});

test('finished messages are committed while an earlier one is still failing, so a crash does not repeat them', async () => {
  const group = new Scenario(1);
  await group.play(async () => {
    group.failing = ['a'];
    await group.write(['a-1']);
    const crashing = await group.consume({ concurrency: 10, handle: group.handle });
    await group.pause(10_000);
    await group.write(['b-1']);
    await group.pause(2_000);
    const outage = group.cluster.faults.loseRequest({ api: 'offsetCommit', times: Number.POSITIVE_INFINITY });
    await crashing.close({ timeoutMs: 0 });
    outage.cancel();
    await group.pause(60_000);
    expect(await group.own([])).toEqual(['a-1', 'b-1']);
  });
});

test.each([{ concurrency: 10 }, {}])('a seek to the committed offset drops the list, with %o', async (options) => {
  const group = new Scenario(1);
  await group.play(async () => {
    await group.write(events);
    await group.own(['a']);
    const seeking = await group.consume({ ...options, handle: group.handle });
    await group.pause(15_000);
    seeking.pause();
    await seeking.seek({ topic: 'payments', partition: 0, to: 0n });
    await seeking.close();
    expect(await group.own([], options)).toEqual(events.toSorted());
  });
});

test('the list does not apply to a recreated topic', async () => {
  const group = new Scenario(1);
  await group.play(async () => {
    await group.write(events);
    await group.own(['a']);
    group.cluster.deleteTopic('payments');
    group.cluster.createTopic('payments', { partitions: 1 });
    await group.write(events);
    expect(await group.own([])).toEqual(events.toSorted());
  });
});

test.each([2, 8])('the list does not apply to %i records that have replaced truncated ones', async (count) => {
  const group = new Scenario(1, { topics: { payments: { replicationFactor: 2 } } });
  const partition = group.cluster.partition('payments', 0);
  const fresh = numbers(count).map((n) => `new${n}-1`);
  await group.play(async () => {
    await group.write(['a-1', 'b-1']);
    const [leader, follower] = [partition.leader, partition.replicas.find((id) => id !== partition.leader)!];
    group.cluster.broker(follower).kill();
    await group.write(['c-1', 'd-1', 'e-1', 'f-1']);
    await group.own(['a']);
    group.cluster.broker(leader).kill();
    group.cluster.broker(follower).restart();
    partition.uncleanElection();
    await group.write(fresh);
    expect(await group.own([])).toEqual(['a-1', ...fresh]);
  });
});

test.each([
  [200, 0],
  [500, 250],
])('with %i unfinished record keys nothing is lost, and at most %i messages are repeated', async (count, most) => {
  const group = new Scenario(1);
  const keys = numbers(count).map((n) => `k${n}`);
  const values = keys.flatMap((key) => [`${key}-1`, `${key}-2`, `done${key}-1`]);
  await group.play(async () => {
    await group.write(values);
    const before = await group.own(keys, { concurrency: 600 });
    expect(before).toHaveLength(count);
    const after = await group.own([]);
    expect(new Set([...before, ...after])).toEqual(new Set(values));
    expect(after.length - 2 * count).toBeLessThanOrEqual(most);
  });
  expect(group.warnings.join()).not.toContain('commit');
});
