/** Batches of several partitions run at once, and their handlers mark each event with `markDone`. */
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type ClaimRequest, createDeduplicator, type LeasedAnswer } from '../src/index.ts';
import type { RedisArgument } from '../src/redis/index.ts';
import { messageOf, uniqueName } from '../src/testing/messages.ts';
import { openStore } from './environments/redis.ts';

type Command = [string, ...RedisArgument[]];

const times = { leaseMs: 600_000, retentionMs: 900_000 };
const source = { topic: null, partition: null, offset: null };
const requestOf = (key: string): ClaimRequest => ({ key: Buffer.from(key), fingerprint: null, source, note: null });
const batchNames = ['a', 'b', 'c'];
const keysOf = (batch: string, count: number): string[] => Array.from({ length: count }, (_, index) => batch + index);

let service: RedisService;
let direct: Redis;

beforeAll(async () => {
  service = await startRedis({ own: true });
  direct = new Redis(service.url);
});

afterAll(async () => {
  direct.disconnect();
  await service.close();
});

const toRedis = (command: Command): Promise<unknown> => direct.callBuffer(...command);

/** Opens a store whose route the test may change, and another consumer's. `calls` has the number of Redis keys in each script call. */
async function setUp() {
  const namespace = uniqueName('marks');
  const calls: number[] = [];
  const server = { route: toRedis };
  const store = await openStore({
    isCluster: false,
    call: (...command) => direct.call(...command),
    callBuffer(...command) {
      if (command[0] === 'evalsha') calls.push(Number(command[2]));
      return server.route(command);
    },
  });
  const rival = await openStore(direct);
  const claimAsRival = (keys: string[]) => rival.claim(namespace, keys.map(requestOf), times);
  const statesOf = async (keys: string[]) => (await claimAsRival(keys)).map(({ state }) => state);
  return { store, namespace, calls, server, claimAsRival, statesOf };
}

describe('D4: markDone in concurrent batches', () => {
  /** Runs a batch of `size` events for each name. The handlers start in the same tick. */
  async function setUpBatches(size: number) {
    const fixture = await setUp();
    const { store, namespace, calls } = fixture;
    const options = { ...times, legacyKeys: false, logger: () => {} };
    const dedup = createDeduplicator({ store, namespace, scope: 'namespace', ...options });
    onTestFinished(() => dedup.close());
    async function run(handle: (keys: string[], mark: (key: string) => Promise<void>) => unknown): Promise<string[]> {
      const start = Promise.withResolvers<void>();
      let waiting = 0;
      const batches = batchNames.map((name) => {
        const keys = keysOf(name, size);
        const messages = keys.map((key) => messageOf(key));
        return dedup.processBatch(messages, async (_, { markDone }) => {
          if (++waiting === batchNames.length) start.resolve();
          calls.length = 0;
          await start.promise;
          await handle(keys, (key) => markDone(messages[keys.indexOf(key)]!));
        });
      });
      return (await Promise.all(batches)).flat().map(({ status }) => status);
    }
    return { ...fixture, run };
  }

  it('three batches of 120 events take 120 script calls for their marks instead of 360', async () => {
    const { run, calls, statesOf } = await setUpBatches(120);
    const statuses = await run(async (keys, mark) => {
      for (const key of keys) await mark(key);
    });
    expect(statuses).toEqual(Array(360).fill('processed'));
    expect(calls).toEqual(Array(120).fill(3));
    expect(await statesOf(batchNames.flatMap((name) => keysOf(name, 120)))).toEqual(Array(360).fill('done'));
  });

  it('an awaited mark resolves only when Redis has stored it, and leaves the other events held', async () => {
    const { run, server, statesOf } = await setUpBatches(3);
    const seen: string[][] = [];
    // Each call is overtaken by whatever the other consumer sends at the same time.
    server.route = async (command) => {
      for (let roundTrip = 0; roundTrip < 5; roundTrip++) await direct.ping();
      return toRedis(command);
    };
    await run(async (keys, mark) => {
      await mark(keys[1]!);
      seen.push(await statesOf(keys));
    });
    expect(seen).toEqual(Array(3).fill(['held', 'done', 'held']));
  });

  it('an unawaited mark is stored although the handler throws in the same tick', async () => {
    const { run, statesOf } = await setUpBatches(2);
    const statuses = await run((keys, mark) => {
      void mark(keys[0]!);
      throw new Error('The mail server is down.');
    });
    expect(statuses).toEqual(batchNames.flatMap(() => ['processed', 'failed']));
    for (const name of batchNames) expect(await statesOf(keysOf(name, 2))).toEqual(['done', 'leased']);
  });

  it('a failed Promise.all keeps its earlier marks, ignores later ones, and does not affect the other batches', async () => {
    const { run, statesOf } = await setUpBatches(3);
    const slowEffect = Promise.withResolvers<void>();
    let lateMark: Promise<void> | undefined;
    const statuses = await run((keys, mark) => {
      if (keys[0] !== 'b0') return Promise.all(keys.map(mark));
      lateMark = slowEffect.promise.then(() => mark('b2'));
      return Promise.all([mark('b0'), Promise.reject(new Error('The mailbox is full.')), lateMark]);
    });
    slowEffect.resolve();
    await lateMark;
    expect(statuses).toEqual(Array(9).fill('processed').fill('failed', 4, 6));
    expect(await statesOf(keysOf('b', 3))).toEqual(['done', 'leased', 'leased']);
  });

  it.each(['request', 'response'])('the marks of a call whose %s is lost are sent again', async (lost) => {
    const { run, server, statesOf } = await setUpBatches(2);
    const seen: string[][] = [];
    await run(async (keys, mark) => {
      server.route = async (command) => {
        server.route = toRedis;
        if (lost === 'response') await toRedis(command);
        throw new Error('Connection is closed.');
      };
      await mark(keys[0]!);
      seen.push(await statesOf(keys));
    });
    expect(seen).toEqual(Array(3).fill(['done', 'held']));
  });
});

describe('D4: a script call with the marks of three batches', () => {
  const marked = batchNames.map((name) => `${name}1`);

  /** Claims the batches. `leases` has the second key of each, and `record` names the shared lease of batch `b`. */
  async function setUpClaimed() {
    const fixture = await setUp();
    const { store, namespace, calls } = fixture;
    const leases = await Promise.all(
      batchNames.map(async (name) => {
        const requests = keysOf(name, 2).map(requestOf);
        const [, lease] = (await store.claim(namespace, requests, times)) as LeasedAnswer[];
        return { ...lease!, key: requests[1]!.key, result: null as string | null };
      }),
    );
    const keyName = `sendonce:${namespace}\0b1`;
    const record = `sendonce:\0${(await direct.get(keyName))!.slice(2)}`;
    const mark = () => leases.map(async (lease) => (await store.complete(namespace, [lease], times.retentionMs))[0]);
    const expireLease = () => direct.setrange(record, 10, Buffer.alloc(8));
    calls.length = 0;
    return { ...fixture, leases, keyName, record, mark, expireLease };
  }

  it('changes one byte of a shared lease, as a separate call does, and can be repeated', async () => {
    const { mark, record } = await setUpClaimed();
    const expected = (await direct.getBuffer(record))!.fill('D', 27, 28);
    for (let call = 0; call < 2; call++) expect(await Promise.all(mark())).toEqual([true, true, true]);
    expect(await direct.getBuffer(record)).toEqual(expected);
    expect(await direct.pttl(record)).toBeCloseTo(times.leaseMs + times.retentionMs, -5);
  });

  it('also carries the claim of a single event, and is not overtaken by a release', async () => {
    const { store, namespace, mark, leases, calls } = await setUpClaimed();
    await Promise.all(['loads', 'the script'].map((key) => store.claim(namespace, [requestOf(key)], times)));
    calls.length = 0;
    const requests = [
      ...mark(),
      store.claim(namespace, [requestOf('d')], times),
      store.release(namespace, [leases[0]!]),
    ];
    expect(await Promise.all(requests)).toMatchObject([true, true, true, [{ state: 'leased' }], [false]]);
    expect(calls).toEqual([4, 1]);
  });

  it.each([false, true])('refuses only a key that was taken over (lease renewed since: %s)', async (isRenewed) => {
    const { store, namespace, leases, mark, expireLease, statesOf } = await setUpClaimed();
    await expireLease();
    expect(await statesOf(['b1'])).toEqual(['leased']);
    if (isRenewed) await store.renew(namespace, [leases[1]!], times.leaseMs);
    expect(await Promise.all(mark())).toEqual([true, false, true]);
    expect(await statesOf(marked)).toEqual(['done', 'held', 'done']);
  });

  it('gives a full retention to a key whose lease has expired without a takeover', async () => {
    const { mark, expireLease, keyName, statesOf } = await setUpClaimed();
    await expireLease();
    await direct.pexpire(keyName, 100_000);
    expect(await Promise.all(mark())).toEqual([true, true, true]);
    expect(await direct.pttl(keyName)).toBeCloseTo(times.retentionMs, -5);
    expect(await statesOf(marked)).toEqual(['done', 'done', 'done']);
  });

  it.each(['is gone', 'has another fencing token'])('refuses only the key whose lease %s', async (how) => {
    const { mark, record } = await setUpClaimed();
    await (how === 'is gone' ? direct.del(record) : direct.setrange(record, 2, Buffer.alloc(8)));
    const before = await direct.getBuffer(record);
    expect(await Promise.all(mark())).toEqual([true, false, true]);
    expect(await direct.getBuffer(record)).toEqual(before);
  });

  it('fails only the mark for which Redis reports an error', async () => {
    const { mark, record, statesOf } = await setUpClaimed();
    await direct.multi().del(record).lpush(record, 'item').exec();
    expect(await Promise.allSettled(mark())).toMatchObject([
      { value: true },
      { reason: { message: expect.stringContaining('WRONGTYPE') } },
      { value: true },
    ]);
    expect(await statesOf(['a1', 'c1'])).toEqual(['done', 'done']);
  });

  it('does not drop the result of a mark', async () => {
    const { mark, leases, claimAsRival } = await setUpClaimed();
    leases[2]!.result = '"kept"';
    expect(await Promise.all(mark())).toEqual([true, true, true]);
    expect(await claimAsRival(marked)).toMatchObject([null, null, '"kept"'].map((result) => ({ record: { result } })));
  });

  it.each(["CROSSSLOT Keys in request don't hash to the same slot", 'ERR all keys of a script must be in one shard'])(
    'is split if Redis has begun to respond with "%s"',
    async (refusal) => {
      const { mark, server, statesOf } = await setUpClaimed();
      server.route = async (command) => {
        if (Number(command[2]) > 1) throw Object.assign(new Error(refusal), { name: 'ReplyError' });
        return toRedis(command);
      };
      expect(await Promise.all(mark())).toEqual([true, true, true]);
      expect(await statesOf(marked)).toEqual(['done', 'done', 'done']);
    },
  );

  it('loses no mark if a proxy has moved one lease to a new shard, and routes the call by its first key', async () => {
    const { mark, server, record } = await setUpClaimed();
    const shard = new Redis(service.url, { db: 1 });
    onTestFinished(() => shard.disconnect());
    await direct.move(record, 1);
    server.route = (command) => (command[3] === record ? shard : direct).callBuffer(...command);
    expect(await Promise.all(mark())).toEqual([true, true, true]);
    expect([await shard.getrange(record, 26, 27), await direct.exists(record)]).toEqual(['HD', 0]);
  });
});
