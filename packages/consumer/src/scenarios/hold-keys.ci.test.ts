import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { describe, expect, it } from 'vitest';
import { markAsOutage } from '../attempt/delivery.ts';
import { type ConsumerMessage, retryThenDeadLetter, retryTopicsThenDeadLetter, UnprocessableError } from '../index.ts';
import { heldKeysIn, keyHashOf, timestampOfDeleted } from '../partition/commit-metadata.ts';
import { changedTransport } from '../testkit/changed-transport.testkit.ts';
import { numbers, SimulatedGroup } from '../testkit/simulated-group.testkit.ts';
import { skipIn } from '../testkit/skip.testkit.ts';

/** One partition. A message's value is its key and a number, and `failing` has the values or keys whose handler throws. */
function setUp(options = {}) {
  const group = new SimulatedGroup(1, { topics: { payments: { partitions: 1, replicationFactor: 3 }, dlq: {} } });
  const failing = new Set<string>();
  const handled: string[] = [];
  const failed: ConsumerMessage[] = [];
  const handle = async (message: ConsumerMessage): Promise<void> => {
    const value = String(message.value).trim();
    if (value.startsWith('invalid')) throw new UnprocessableError('invalid');
    if (!failing.has(value) && !failing.has(String(message.key))) return void handled.push(value);
    failed.push(message);
    throw Object.assign(new Error('declined'), { code: 'DECLINED' });
  };
  async function send(...values: string[]): Promise<void> {
    const producer = await group.producer();
    const keyOf = (value: string) => (value.startsWith('-') ? null : value.split('-')[0]!);
    await Promise.all(values.map((value) => producer.send({ topic: 'payments', key: keyOf(value), value })));
  }
  const consume = (more = {}) => group.consume({ holdKeys: true, handle, ...options, ...more });
  const deadLetters = async () => ({
    onFailure: retryThenDeadLetter({ producer: await group.producer(), topic: 'dlq', attempts: 1_000_000 }),
  });
  const skip = (message: ConsumerMessage) => skipIn(group, message);
  return { group, failing, handled, failed, send, consume, deadLetters, skip };
}

/** Returns a transport whose commits of one partition are refused as too large unless `accepts` their metadata. */
function tapCommits(group: SimulatedGroup, accepts: (metadata: string) => boolean): ProtocolTransport {
  const transport = group.cluster.transport();
  const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
    const [topic] = (body as { topics?: { partitions: { committedMetadata: string }[] }[] }).topics ?? [];
    if (api.name !== 'OffsetCommit' || accepts(topic!.partitions[0]!.committedMetadata))
      return transport.request(brokerId, api, body, options);
    const partitions = [{ partitionIndex: 0, errorCode: protocolErrorCodes.OFFSET_METADATA_TOO_LARGE }];
    return { version: 9, body: { topics: [{ name: 'payments', partitions }] } } as never;
  };
  return changedTransport(transport, { request });
}

const healthy = (count: number, from = 0): string[] => numbers(count, from).map((n) => `k${n}-1`);

describe('H2: with holdKeys', () => {
  it.each([1, 4])(
    'a failure holds only its key, which then goes on in order, at concurrency %i',
    async (concurrency) => {
      const { group, failing, handled, send, consume } = setUp({ concurrency });
      await group.play(async () => {
        failing.add('a-2').add('-1');
        await send('a-1', 'a-2', '-1', 'b-1', 'a-3', '-2', ...healthy(500), 'a-4', 'b-2');
        const consumer = await consume();
        await group.pause(90_000);
        expect(handled.filter((value) => !value.startsWith('k')).sort()).toEqual(['-2', 'a-1', 'b-1', 'b-2']);
        const waiting = { since: expect.any(String), code: 'DECLINED' };
        expect(consumer.health()).toMatchObject({ canHandle: true, lag: 0, standstill: null, blocked: [] });
        expect(consumer.health().partitions).toMatchObject([{ state: 'running', offset: '1' }]);
        expect(consumer.health().partitions[0]!.waitingKeys).toEqual([
          { ...waiting, key: 'a', offset: '1', messages: 3 },
          { ...waiting, key: null, offset: '2', messages: 1 },
        ]);
        expect(group.warnings.join()).toContain('waiting keys of payments-0');
        expect(group.committed()).toBe(1);
        failing.clear();
        await group.until(() => group.committed() === 508);
        expect(handled.filter((value) => value.startsWith('a'))).toEqual(['a-1', 'a-2', 'a-3', 'a-4']);
        expect([handled.length, consumer.health().partitions[0]!.waitingKeys]).toEqual([508, []]);
      });
    },
  );

  it('logs the error of each waiting message once, beside the report of every minute', async () => {
    const { group, send, consume } = setUp();
    await group.play(async () => {
      await send('a-1', 'b-1', 'c-1', 'd-1');
      await consume({
        handle: ({ key }: ConsumerMessage, { attempt }: { attempt: number }) => {
          if (String(key) !== 'd' || attempt === 1) throw new Error(`reason of ${key}`);
        },
      });
      await group.pause(50_000);
      const held = group.warnings.filter((line) => line.includes('A key of payments-0 is held'));
      expect(held.map((line) => /reason of (.)/.exec(line)![1]).sort()).toEqual(['a', 'b', 'c']);
    });
  });

  it('the next owners repeat no finished message and no dead letter, without a deduplicator', async () => {
    const { group, failing, handled, send, consume, deadLetters } = setUp();
    await group.play(async () => {
      failing.add('a').add('b-2').add('-1');
      for (const round of [0, 1, 2, 3]) {
        await send(`a-${round}`, `b-${round + 1}`, `-${round}`, `invalid-${round}`, ...healthy(100, round * 100));
        const consumer = await consume(await deadLetters());
        await group.until(() => handled.includes(`k${round * 100 + 99}-1`));
        await consumer.close();
      }
      failing.clear();
      await consume(await deadLetters());
      await group.until(() => group.committed() === 416);
      expect([handled.length, new Set(handled).size, group.cluster.records('dlq').length]).toEqual([412, 412, 4]);
      expect(handled.filter((value) => /^[ab]/.test(value)).sort((x, y) => x[0]!.localeCompare(y[0]!))).toEqual(
        'a-0 a-1 a-2 a-3 b-1 b-2 b-3 b-4'.split(' '),
      );
    });
  });

  it('a seek back reads finished messages again', async () => {
    const { group, failing, handled, send, consume } = setUp();
    await group.play(async () => {
      failing.add('a');
      await send('a-1', 'b-1');
      const consumer = await consume();
      await group.until(() => handled.length === 1);
      await consumer.seek({ topic: 'payments', partition: 0, to: 0n });
      await group.until(() => handled.length === 2);
    });
  });

  it('finished messages pass a small fetch budget, also with large batches around the waiting ones', async () => {
    const { group, failing, handled, send, consume } = setUp({
      fetchAheadBytes: 200_000,
      maxDecompressedBytes: 200_000,
    });
    await group.play(async () => {
      failing.add('a');
      await consume();
      for (const round of numbers(40))
        await send(`a-${round}`, ...healthy(50, Number(round) * 50).map((value) => value.padEnd(1_000)));
      await group.until(() => handled.length === 2_000);
    }, 60_000);
  });

  it('retries of a slow failure leave healthy keys their rate, and a fixed key recovers under a backlog', async () => {
    const group = new SimulatedGroup(1);
    let [done, isFixed, recoveredAt] = [0, false, 0];
    await group.play(async () => {
      const producer = await group.producer();
      const keys = [...numbers(10).map((n) => `bad${n}`), ...numbers(3_000)];
      await Promise.all(keys.map((key) => producer.send({ topic: 'payments', key, value: '' })));
      await group.consume({
        holdKeys: true,
        async handle({ key }) {
          const isBad = String(key).startsWith('bad');
          await group.pause(isBad && !isFixed ? 1_000 : 50);
          if (isBad && !isFixed) throw new Error('timeout');
          if (isBad) recoveredAt = done;
          else done++;
        },
      });
      await group.until(() => done > 0);
      await group.pause(100_000);
      expect(done).toBeGreaterThan(0.9 * 2_000);
      isFixed = true;
      await group.until(() => group.committed() === keys.length);
      expect(recoveredAt).toBeLessThan(2_900);
    });
  });

  it.each([
    ['200 keys wait', {}, numbers(300).map((n) => `bad${n}-1`)],
    ['fetchAheadBytes', { fetchAheadBytes: 100_000 }, numbers(300).map((n) => `bad-${n}`.padEnd(1_000))],
  ])('the partition blocks and says why: %s', async (reason, options, values) => {
    const { group, failing, handled, failed, send, consume } = setUp(options);
    await group.play(async () => {
      for (const value of values) failing.add(value.trim());
      await send(...values, 'b-1');
      const first = await consume();
      await group.pause(30_000);
      expect(first.health()).toMatchObject({ canHandle: false, reason: expect.stringContaining(reason) });
      expect(handled).toEqual([]);
      expect(new Set(failed.map(({ offset }) => offset)).size).toBeLessThanOrEqual(200);
      await first.close();
      const next = await consume();
      await group.pause(10_000);
      failing.clear();
      await group.until(() => group.committed() === 301);
      expect([handled.length, next.health().blocked]).toEqual([301, []]);
    });
  });

  it.each([
    ['an outage', 5_000],
    ['an ordinary error', 30_000],
  ])(
    'a provider that fails all keys with %s gets a few requests a second, and they recover',
    async (kind, backoffMs) => {
      const group = new SimulatedGroup(3);
      let [isDown, requests, handled] = [true, 0, 0];
      await group.play(async () => {
        for (const partition of [0, 1, 2]) await group.send(numbers(300), partition);
        await group.consume({
          holdKeys: true,
          handle() {
            requests++;
            if (!isDown) return void handled++;
            const error = new Error('The provider responded 503.');
            if (kind === 'an outage') markAsOutage(error, 0);
            throw error;
          },
        });
        await group.pause(25_000);
        requests = 0;
        await group.pause(30_000);
        expect(requests / 30).toBeLessThan(5);
        expect(group.warnings.length).toBeLessThan(15);
        isDown = false;
        await group.pause(1.2 * backoffMs);
        expect(handled).toBe(900);
      });
    },
  );

  it('an outage of one provider does not delay the retries of another error, or of a key that fails once', async () => {
    const { group, send, consume } = setUp();
    const tries = new Map<string, number>();
    await group.play(async () => {
      await send(...healthy(150));
      await consume({
        handle({ key }: ConsumerMessage) {
          const name = String(key);
          tries.set(name, (tries.get(name) ?? 0) + 1);
          if (tries.get(name)! > ({ once: 1, other: 5 }[name] ?? Number.POSITIVE_INFINITY)) return;
          const error = Object.assign(new Error('down'), { code: name === 'other' ? 'OTHER' : 'DOWN' });
          markAsOutage(error, 0);
          throw error;
        },
      });
      await group.pause(10_000);
      await send('once-1', 'other-1');
      await group.pause(5_000);
      expect([tries.get('once'), tries.get('other')]).toEqual([2, 6]);
    });
  });

  it('a key that has failed for long gets its turn during a later outage with the same code', async () => {
    const { group, send, consume } = setUp();
    let [isRepaired, isHandled] = [false, false];
    await group.play(async () => {
      await send('first-1');
      await consume({
        handle({ key }: ConsumerMessage) {
          if (isRepaired && String(key) === 'first') {
            isHandled = true;
            return;
          }
          const error = new Error('down');
          markAsOutage(error, 0);
          throw error;
        },
      });
      await group.pause(60_000);
      await send(...healthy(100));
      await group.pause(1_000);
      isRepaired = true;
      await group.pause(40_000);
      expect(isHandled).toBe(true);
    });
  });

  it.each(['refuses', 'does not acknowledge'])('a dead letter that Kafka %s holds only its key', async (how) => {
    const { group, handled, send, consume } = setUp();
    const accepted = Promise.withResolvers<void>();
    let isRefused = how === 'refuses';
    const producer = { send: () => (isRefused ? Promise.reject(new Error('refused')) : accepted.promise) };
    await group.play(async () => {
      await send('invalid-1', 'invalid-2', ...healthy(100));
      const consumer = await consume({ onFailure: retryThenDeadLetter({ producer, topic: 'dlq' }) });
      await group.pause(20_000);
      const waitingKeys = [{ key: 'invalid', code: 'NOT_PARKED', messages: 2 }];
      expect(consumer.health()).toMatchObject({ canHandle: true, blocked: [], partitions: [{ waitingKeys }] });
      const [served] = JSON.parse(JSON.stringify(consumer.health())).partitions[0].waitingKeys;
      expect(Object.keys(served)).toEqual(['offset', 'since', 'code', 'messages']);
      expect([handled.length, group.committed()]).toEqual([100, 0]);
      isRefused = false;
      accepted.resolve();
      await group.until(() => group.committed() === 102);
    });
  });

  it('an outage of the deduplicator holds no key', async () => {
    const { group, send, consume } = setUp({ concurrency: 2 });
    const tried = new Set<bigint>();
    const process = async ({ offset }: ConsumerMessage) => {
      tried.add(offset);
      return { status: 'failed', reason: 'store', error: new Error('unreachable') };
    };
    await group.play(async () => {
      await send(...healthy(50));
      const consumer = await consume({ dedup: { process, processBatch: process } });
      await group.pause(30_000);
      expect([tried.size, consumer.health().partitions]).toMatchObject([2, [{ state: 'blocked', waitingKeys: [] }]]);
    });
  });

  it('a waiting message that retention has removed is reported, and finished ones stay finished', async () => {
    const { group, failing, handled, send, consume } = setUp();
    await group.play(async () => {
      failing.add('a-1');
      await send('a-1');
      await send('b-1', 'a-2');
      const first = await consume();
      await group.until(() => handled.length === 1);
      await first.close();
      group.cluster.partition('payments', 0).deleteRecordsBefore(1);
      await consume();
      await group.until(() => group.committed() === 3);
      expect([handled, group.eventsOf('messages-missed').length]).toEqual([['b-1', 'a-2'], 1]);
      expect(group.warnings.join()).toMatch(/payments:0:0\. It is lost.* sendonce find payments:0:2 /);
    });
  });

  it('a waiting message that retention removes is logged without its key, and can still be skipped', async () => {
    const { group, failing, handled, failed, send, consume, deadLetters, skip } = setUp();
    await group.play(async () => {
      failing.add('a-1');
      await send('a-1', 'a-2');
      await consume(await deadLetters());
      await group.until(() => failed.length > 0);
      group.cluster.partition('payments', 0).deleteRecordsBefore(2);
      await skip({ ...failed[0]!, timestamp: timestampOfDeleted(keyHashOf(Buffer.from('b'))) });
      await group.pause(20_000);
      expect(handled, 'the skip is of another key').toEqual([]);
      expect(group.warnings.filter((line) => line.includes('waiting message payments:0:0. '))).toHaveLength(1);
      expect(group.warnings.join()).not.toContain('"a"');
      await skip({ ...failed[0]!, timestamp: timestampOfDeleted(keyHashOf(Buffer.from('a'))) });
      await group.until(() => group.committed() === 2);
      expect([handled, group.cluster.records('dlq').length]).toEqual([['a-2'], 1]);
    });
  });

  it('the lag is what a recovered key has left, in health() and in the commit, and its draining is no standstill', async () => {
    const { group, send, consume } = setUp();
    let [isBroken, left] = [true, 200];
    let metadata = '';
    const transport = tapCommits(group, (committed) => {
      metadata = committed;
      return true;
    });
    await group.play(async () => {
      await send(...numbers(1_000).map((n) => (Number(n) % 5 === 0 ? `a-${n}` : `k${n}-1`)));
      async function handle({ key }: ConsumerMessage): Promise<void> {
        if (String(key) !== 'a') return;
        if (isBroken) throw new Error('declined');
        await group.pause(1_000);
        left--;
      }
      const consumer = await consume({ handle, transport });
      await group.pause(10_000);
      expect(consumer.health().lag).toBe(0);
      isBroken = false;
      await group.until(() => left === 100);
      expect(consumer.health()).toMatchObject({ lag: 100, standstill: null, blocked: [] });
      await consumer.close();
      expect(heldKeysIn(metadata, group.committed()!)).toMatchObject({ readTo: 1_000, backlog: left });
      const next = await consume({ handle });
      await group.until(() => left === 90);
      expect(next.health().lag).toBe(90);
    });
  });

  it('a new owner does not count finished messages as lag, and says that it reads them again', async () => {
    const { group, failing, handled, send, consume } = setUp();
    await group.play(async () => {
      failing.add('a');
      await send('a-1');
      for (const round of numbers(30)) await send(...healthy(20, Number(round) * 20).map((each) => each.padEnd(1_000)));
      const first = await consume();
      await group.until(() => handled.length === 600);
      await first.close();
      await send('b-1');
      const slow = group.cluster.transport();
      const request: ProtocolTransport['request'] = async (...given) => {
        if (given[1].name === 'Fetch') await group.pause(1_000);
        return slow.request(...given);
      };
      const next = await consume({ transport: changedTransport(slow, { request }), fetchAheadBytes: 50_000 });
      await group.pause(15_000);
      expect(next.health()).toMatchObject({ canHandle: true, lag: 1, standstill: { cause: 'rereading' } });
      await group.until(() => handled.length === 601);
      expect(next.health()).toMatchObject({ lag: 0, standstill: null });
    });
  });

  it.each([
    [1_024, 0],
    [300, 480],
    [60, 480],
  ])(
    'a limit of %i characters of metadata stops no commit, and %i finished messages are repeated',
    async (limit, repeats) => {
      const { group, failing, handled, send, consume } = setUp();
      const limited = () => ({ transport: tapCommits(group, (metadata) => metadata.length <= limit) });
      await group.play(async () => {
        for (const value of healthy(120, 1)) failing.add(value);
        await send(...healthy(601));
        const first = await consume(limited());
        await group.pause(20_000);
        expect([group.committed(), first.health().blocked]).toEqual([1, []]);
        expect(group.warnings.filter((line) => line.includes('offset.metadata.max.bytes'))).toHaveLength(1);
        await first.close();
        failing.clear();
        await consume(limited());
        await group.until(() => group.committed() === 601);
        expect([new Set(handled).size, handled.length - 601]).toEqual([601, repeats]);
      });
    },
  );

  it('a new owner does not run a skipped message although the broker takes 25 s to name the skips', async () => {
    const { group, failing, handled, failed, send, consume, skip } = setUp();
    const slow = group.cluster.transport();
    const request: ProtocolTransport['request'] = async (brokerId, api, body, options) => {
      if (api.name === 'OffsetFetch' && options.connection === 'skips') {
        await group.pause(Math.min(25_000, options.timeoutMs));
        if (options.timeoutMs < 25_000) throw new Error('The request has timed out.');
      }
      return slow.request(brokerId, api, body, options);
    };
    await group.play(async () => {
      failing.add('a-1');
      await send('a-1', 'a-2');
      const first = await consume();
      await group.until(() => failed.length > 0);
      await first.close();
      await skip(failed[0]!);
      failing.clear();
      await consume({ transport: changedTransport(slow, { request }) });
      await group.until(() => group.committed() === 2);
      expect(handled).toEqual(['a-2']);
    });
  });

  it('options that do not fit are refused by name', async () => {
    const { group, consume } = setUp();
    await group.play(async () => {
      const delays = [{ topic: 'retry', afterMs: 1 }];
      const conflicts = {
        handleBatch: { handle: undefined, handleBatch: () => {} },
        transactions: { transactions: { transaction: () => {} } },
        onFailure: { onFailure: retryTopicsThenDeadLetter({ producer: await group.producer(), topic: 'dlq', delays }) },
        messagesPerTransaction: {
          messagesPerTransaction: 2,
          dedup: { process() {}, processBatch() {}, shareTransaction() {} },
        },
      };
      for (const [name, options] of Object.entries(conflicts))
        await expect(consume(options)).rejects.toMatchObject({ fields: ['holdKeys', name] });
    });
  });
});

describe.each([true, false])('H3: a skip, with holdKeys %s', (holdKeys) => {
  it.each([true, false])('gives up the failing message, with a dead-letter topic: %s', async (hasTopic) => {
    const { group, failing, handled, failed, send, consume, deadLetters, skip } = setUp({ holdKeys });
    await group.play(async () => {
      failing.add('a-1');
      await send('a-1', 'a-2');
      await consume(hasTopic ? await deadLetters() : {});
      await group.pause(120_000);
      await skip({ ...failed[0]!, timestamp: 1 });
      await group.pause(20_000);
      expect(handled, 'the skip is of another record at that offset').toEqual([]);
      await skip(failed[0]!);
      await group.pause(7_000);
      expect([handled, group.committed(), group.cluster.records('dlq').length]).toEqual([['a-2'], 2, Number(hasTopic)]);
      const [event] = group.eventsOf(hasTopic ? 'message-parked' : 'message-skipped');
      expect(event).toMatchObject({ offset: 0n, error: { code: 'SKIPPED', cause: { code: 'DECLINED' } } });
    });
  });
});
