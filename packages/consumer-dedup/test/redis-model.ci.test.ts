import { setTimeout as delay } from 'node:timers/promises';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import * as fc from 'fast-check';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type ClaimRequest, type Lease, type LeaseStore, memoryStore } from '../src/index.ts';
import { type RedisClient, redisStore } from '../src/redis/index.ts';
import { uniqueName } from '../src/testing/messages.ts';
import { openStore } from './environments/redis.ts';

const someKeys = ['a', 'b', 'c', 'd', 'é'];
const testRetentionMs = 600_000;
const runningMs = 300_000;
const overMs = 1;

type Operation =
  | { kind: 'claim'; keys: string[]; isOver: boolean; alone: boolean }
  | { kind: 'renew'; claim: number; isOver: boolean }
  | { kind: 'complete'; leases: number[]; results: boolean }
  | { kind: 'release'; leases: number[] };

const indexes = fc.uniqueArray(fc.nat(30), { minLength: 1, maxLength: 6 });
const operation: fc.Arbitrary<Operation> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('claim' as const),
      keys: fc.shuffledSubarray(someKeys, { minLength: 1 }),
      isOver: fc.boolean(),
      alone: fc.integer({ min: 0, max: 3 }).map((number) => number === 0),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('renew' as const), claim: fc.nat(10), isOver: fc.boolean() }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('complete' as const), leases: indexes, results: fc.boolean() }),
  },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('release' as const), leases: indexes }) },
);

let service: RedisService;
let client: Redis;

beforeAll(async () => {
  service = await startRedis({ own: true });
  client = new Redis(service.url);
});

afterAll(async () => {
  client.disconnect();
  await service.close();
});

/** Claims each key by a call of its own, as in a Cluster: here with keys that were claimed together, as after a move to one. */
function asInACluster(single: Redis): RedisClient {
  return {
    isCluster: true,
    call: (command, ...args) => single.call(command, ...args),
    callBuffer: (command, ...args) => single.callBuffer(command, ...args),
  };
}

/** What both stores say of the same operations; fences differ, and so do the times that are left. */
class Pair {
  readonly namespace = uniqueName('model');
  readonly #together: LeaseStore;
  readonly #alone: LeaseStore;
  #nowMs = 1_000_000;
  readonly #model: LeaseStore = memoryStore({ clock: () => this.#nowMs });
  /** Every lease that was ever had, old ones too. */
  readonly #leases: { model: Lease; real: Lease }[] = [];
  readonly #claims: { model: Lease; real: Lease }[][] = [];
  #offset = 0n;

  constructor(together: LeaseStore) {
    this.#together = together;
    this.#alone = redisStore({ client: asInACluster(client) });
  }

  async run(step: Operation): Promise<void> {
    switch (step.kind) {
      case 'claim':
        return this.#claim(step.keys, step.alone ? this.#alone : this.#together, step.isOver);
      case 'renew': {
        const leases = this.#claims[step.claim] ?? [];
        await this.#compare(leases, (store, own) => store.renew(this.namespace, own, leaseMsOf(step.isOver)));
        return this.#passTime();
      }
      case 'complete': {
        const leases = this.#at(step.leases);
        return this.#compare(leases, (store, own) =>
          store.complete(
            this.namespace,
            own.map((lease) => ({ ...lease, result: step.results ? `"${lease.key}"` : null })),
            testRetentionMs,
          ),
        );
      }
      case 'release':
        return this.#compare(this.#at(step.leases), (store, own) => store.release(this.namespace, own));
    }
  }

  async #claim(keys: readonly string[], store: LeaseStore, isOver: boolean): Promise<void> {
    const requests = keys.map(
      (key): ClaimRequest => ({
        key: Buffer.from(key),
        fingerprint: Buffer.from(`of ${key}`),
        source: { topic: 't', partition: 0, offset: this.#offset++ },
        note: null,
      }),
    );
    const times = { leaseMs: leaseMsOf(isOver), retentionMs: testRetentionMs };
    const expected = await this.#model.claim(this.namespace, requests, times);
    const responses = await store.claim(this.namespace, requests, times);
    const comparable = (all: typeof responses) =>
      all.map((response) => {
        if (response.state === 'leased') return [response.state, response.attempt, response.takeover];
        return response.state === 'held' ? response.state : { ...response.record, processedAtMs: 0 };
      });
    expect(comparable(responses)).toEqual(comparable(expected));
    const had = responses.flatMap((response, index) => {
      const model = expected[index]!;
      if (response.state !== 'leased' || model.state !== 'leased') return [];
      const { key } = requests[index]!;
      return [{ model: { key, fence: model.fence }, real: { key, fence: response.fence, handle: response.handle } }];
    });
    this.#leases.push(...had);
    this.#claims.push(had);
    await this.#passTime();
  }

  #at(wanted: readonly number[]): { model: Lease; real: Lease }[] {
    return wanted.flatMap((index) => this.#leases[index] ?? []);
  }

  async #compare(
    leases: readonly { model: Lease; real: Lease }[],
    ask: (store: LeaseStore, own: readonly Lease[]) => Promise<readonly boolean[]>,
  ): Promise<void> {
    const expected = await ask(
      this.#model,
      leases.map(({ model }) => model),
    );
    const responses = await ask(
      this.#together,
      leases.map(({ real }) => real),
    );
    expect(responses).toEqual(expected);
  }

  /** By Redis's own clock, as leases end by it. */
  async #passTime(): Promise<void> {
    await delay(3 * overMs);
    this.#nowMs += 3 * overMs;
  }
}

function leaseMsOf(isOver: boolean): number {
  return isOver ? overMs : runningMs;
}

describe('the Redis store compared with the memory store', () => {
  it('D4, R2, R3: both stores respond alike to any sequence of claim(), renew(), complete() and release() calls, even with expired leases', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(operation, { minLength: 5, maxLength: 25 }), async (operations) => {
        const pair = new Pair(await openStore(client));
        for (const step of operations) await pair.run(step);
      }),
      { numRuns: 150 },
    );
  }, 120_000);
});

describe('D8: one Redis lease on all idempotency keys of a batch', () => {
  const LEASE_MS = 60_000;
  const request = (key: string): ClaimRequest => ({
    key: Buffer.from(key),
    fingerprint: null,
    source: { topic: null, partition: null, offset: null },
    note: null,
  });

  async function claimed(
    leaseMs: number,
  ): Promise<{ store: LeaseStore; namespace: string; leases: (Lease & { result: null })[]; keys: string[] }> {
    const namespace = uniqueName('kept');
    const store = await openStore(client);
    const requests = ['a', 'b', 'c'].map(request);
    const responses = await store.claim(namespace, requests, { leaseMs, retentionMs: testRetentionMs });
    const leases = responses.map((response, index) => {
      if (response.state !== 'leased') throw new Error('a new key must be claimable');
      return { key: requests[index]!.key, fence: response.fence, handle: response.handle, result: null };
    });
    return { store, namespace, leases, keys: ['a', 'b', 'c'].map((key) => `sendonce:${namespace}\0${key}`) };
  }

  const leaseRecords = async (): Promise<string[]> => client.keys('sendonce:\0*');
  const keptMs = (keys: readonly string[]): Promise<number[]> => Promise.all(keys.map((key) => client.pttl(key)));

  it('once the keys are marked as done, Redis keeps them for between retentionMs and retentionMs + leaseMs', async () => {
    await client.flushall();
    const { store, namespace, leases, keys } = await claimed(LEASE_MS);
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([true, true, true]);
    const kept = await keptMs(keys);
    expect(Math.min(...kept)).toBeGreaterThan(testRetentionMs);
    expect(Math.max(...kept)).toBeLessThanOrEqual(testRetentionMs + LEASE_MS);
    const [record, ...others] = await leaseRecords();
    expect(others).toEqual([]);
    expect(await client.pttl(record!)).toBeGreaterThanOrEqual(Math.max(...kept));
  });

  it('renewing the lease extends the expiry of every key to at least retentionMs', async () => {
    await client.flushall();
    const { store, namespace, leases, keys } = await claimed(LEASE_MS);
    const [record] = await leaseRecords();
    for (const key of [...keys, record!]) await client.pexpire(key, 5000);
    expect(await store.renew(namespace, leases, LEASE_MS)).toEqual([true, true, true]);
    const kept = await keptMs(keys);
    expect(Math.min(...kept)).toBeGreaterThan(testRetentionMs);
    expect(await client.pttl(record!)).toBeGreaterThanOrEqual(Math.max(...kept));
  });

  it('keys that are marked as done after the lease has expired are still kept for retentionMs', async () => {
    await client.flushall();
    const { store, namespace, leases, keys } = await claimed(1);
    await delay(5);
    for (const key of keys) await client.pexpire(key, 5000);
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([true, true, true]);
    expect(Math.min(...(await keptMs(keys)))).toBeGreaterThan(testRetentionMs - 5000);
    await client.del(...(await leaseRecords()));
    const responses = await store.claim(namespace, ['a', 'b', 'c'].map(request), {
      leaseMs: LEASE_MS,
      retentionMs: testRetentionMs,
    });
    expect(responses.map(({ state }) => state)).toEqual(['done', 'done', 'done']);
  });

  it('a key that Redis has lost cannot be renewed or marked as done, while the other keys can', async () => {
    const { store, namespace, leases, keys } = await claimed(LEASE_MS);
    await client.del(keys[1]!);
    expect(await store.renew(namespace, leases, LEASE_MS)).toEqual([true, false, true]);
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([true, false, true]);
  });

  it('the lease’s owner cannot renew keys that a second consumer claimed after Redis lost them', async () => {
    const { store, namespace, leases, keys } = await claimed(LEASE_MS);
    await client.del(keys[0]!, keys[1]!);
    const longer = { leaseMs: LEASE_MS, retentionMs: 10 * testRetentionMs };
    const others = [
      ...(await store.claim(namespace, [request('a')], longer)),
      ...(await store.claim(namespace, ['b', 'd'].map(request), longer)),
    ];
    expect(others.map(({ state }) => state)).toEqual(['leased', 'leased', 'leased']);
    expect(await store.renew(namespace, leases, LEASE_MS)).toEqual([false, false, true]);
    expect(Math.min(...(await keptMs(keys.slice(0, 2))))).toBeGreaterThan(9 * testRetentionMs);
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([false, false, true]);
    const renewed = ['a', 'b'].map((key, index) => {
      const response = others[index]!;
      if (response.state !== 'leased') throw new Error('a new key must be claimable');
      return { key: Buffer.from(key), fence: response.fence, handle: response.handle };
    });
    expect(await store.renew(namespace, renewed, LEASE_MS)).toEqual([true, true]);
  });

  it('if Redis loses the lease, the owner cannot mark the keys as done, and exactly one competitor can claim each key', async () => {
    await client.flushall();
    const { store, namespace, leases } = await claimed(LEASE_MS);
    await client.del(...(await leaseRecords()));
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([false, false, false]);
    const times = { leaseMs: LEASE_MS, retentionMs: testRetentionMs };
    const rivals = await Promise.all([1, 2, 3].map(() => store.claim(namespace, ['c', 'b', 'a'].map(request), times)));
    for (const index of [0, 1, 2]) {
      expect(rivals.map((responses) => responses[index]!.state).sort()).toEqual(['held', 'held', 'leased']);
    }
  });

  it('D2: if the owner marks the keys as done during a competitor’s claim, the competitor gets the stored handler results', async () => {
    const { store, namespace, leases } = await claimed(LEASE_MS);
    let calls = 0;
    const meeting = await openStore({
      isCluster: false,
      call: (command, ...args) => client.call(command, ...args),
      async callBuffer(command, ...args) {
        const response = await client.callBuffer(command, ...args);
        if (command !== 'eval' && ++calls === 1) {
          const withResults = leases.map((lease) => ({ ...lease, result: `"of ${lease.key}"` }));
          expect(await store.complete(namespace, withResults, testRetentionMs)).toEqual([true, true, true]);
          expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([true, true, true]);
        }
        return response;
      },
    });
    const times = { leaseMs: LEASE_MS, retentionMs: testRetentionMs };
    const responses = await meeting.claim(namespace, ['c', 'a', 'b'].map(request), times);
    expect(responses.map((response) => (response.state === 'done' ? response.record.result : response.state))).toEqual([
      '"of c"',
      '"of a"',
      '"of b"',
    ]);
  });

  it('the store does not count an attempt when a consumer crashes halfway through claiming a released batch', async () => {
    const { store, namespace, leases } = await claimed(LEASE_MS);
    await store.release(namespace, leases);
    let calls = 0;
    const dying = await openStore({
      isCluster: false,
      call: (command, ...args) => client.call(command, ...args),
      async callBuffer(command, ...args) {
        if (command !== 'eval' && ++calls > 2) throw new Error('died');
        return client.callBuffer(command, ...args);
      },
    });
    const times = { leaseMs: LEASE_MS, retentionMs: testRetentionMs };
    await expect(dying.claim(namespace, ['a', 'b', 'c'].map(request), times)).rejects.toThrow('died');
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([false, false, false]);
    const responses = await store.claim(namespace, ['a', 'b', 'c'].map(request), times);
    for (const response of responses) expect(response).toMatchObject({ state: 'leased', attempt: 2, takeover: false });
  });

  it('complete(), renew() and release() have no effect without the lease handle that claim() returned', async () => {
    const { store, namespace, leases } = await claimed(LEASE_MS);
    const bare = leases.map(({ key, fence }) => ({ key, fence, result: null }));
    const none = [false, false, false];
    expect(await store.complete(namespace, bare, testRetentionMs)).toEqual(none);
    expect(await store.renew(namespace, bare, LEASE_MS)).toEqual(none);
    expect(await store.release(namespace, bare)).toEqual(none);
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([true, true, true]);
  });

  it('a release() or complete() call that lists one key twice does not affect the keys that it does not list', async () => {
    const { store, namespace, leases } = await claimed(LEASE_MS);
    const [first, , third] = leases;
    const twice = [first!, first!, third!];
    expect(await store.release(namespace, twice)).toEqual([true, false, true]);
    expect(await store.renew(namespace, leases, LEASE_MS)).toEqual([false, true, false]);
    expect(await store.complete(namespace, twice, testRetentionMs)).toEqual([false, false, false]);
    expect(await store.complete(namespace, leases, testRetentionMs)).toEqual([false, true, false]);
    const marked = await claimed(LEASE_MS);
    const [one, other] = marked.leases;
    expect(await marked.store.complete(marked.namespace, [one!, other!, one!], testRetentionMs)).toEqual([
      true,
      true,
      true,
    ]);
    expect(await marked.store.renew(marked.namespace, marked.leases, LEASE_MS)).toEqual([false, false, true]);
  });
});
