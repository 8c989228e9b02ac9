import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { inspect } from 'node:util';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { createDeduplicator, type Outcome, StoreUnavailableError } from '../src/index.ts';
import type { LeasedAnswer } from '../src/model/store.ts';
import { redisStore } from '../src/redis/index.ts';
import { messageOf, uniqueName } from '../src/testing/messages.ts';
import { openStore } from './environments/redis.ts';
import { expectLeaseToSurviveLateClaim, requests } from './redis-late-claims.testkit.ts';

let service: RedisService;
let client: Redis;

beforeAll(async () => {
  service = await startRedis({ own: true });
  client = new Redis(service.url);
  client.on('error', () => {});
});

afterAll(async () => {
  client.disconnect();
  await service.close();
});

function reasonOf(outcome: Outcome): string {
  return outcome.status === 'failed' ? `failed: ${outcome.reason}` : outcome.status;
}

describe('Redis outages and lost Lua scripts', () => {
  it('D6: while Redis is unavailable, an event fails with STORE_UNAVAILABLE without running the handler', async () => {
    const dedup = createDeduplicator({
      store: redisStore({ client }),
      namespace: uniqueName('down'),
      storeTimeoutMs: 200,
    });
    // On a busy machine, the first connection can take longer than that timeout.
    await vi.waitFor(() => dedup.ready(), { timeout: 30_000 });
    await service.stop();
    try {
      let ran = false;
      const outcome = await dedup.process(messageOf('a'), () => {
        ran = true;
      });
      expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { code: 'STORE_UNAVAILABLE' } });
      expect(ran).toBe(false);
    } finally {
      await service.start();
    }
  });

  it('D4: if a brief outage begins during the handler, the event is marked as done once Redis is back', async () => {
    const name = uniqueName('back');
    const dedup = createDeduplicator({ store: redisStore({ client }), namespace: name, storeTimeoutMs: 10_000 });
    const outcome = await dedup.process(messageOf('a'), async () => {
      await service.stop();
      setTimeout(() => void service.start(), 150);
    });
    expect(reasonOf(outcome)).toBe('processed');
    expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('duplicate');
  });

  it("D4, D9: if an outage begins during the handler and outlasts storeTimeoutMs, the event fails with commit: 'unknown'", async () => {
    const dedup = createDeduplicator({
      store: redisStore({ client }),
      namespace: uniqueName('gone'),
      storeTimeoutMs: 300,
    });
    await dedup.ready();
    const outcome = await dedup.process(messageOf('a'), () => service.stop());
    await service.start();
    const { error } = outcome as Extract<Outcome, { status: 'failed' }>;
    expect(error).toBeInstanceOf(StoreUnavailableError);
    expect((error as StoreUnavailableError).commit).toBe('unknown');
  });

  it('after SCRIPT FLUSH, the store sends its scripts again and detects a duplicate', async () => {
    const dedup = createDeduplicator({ store: redisStore({ client }), namespace: uniqueName('scripts') });
    await dedup.process(messageOf('a'), () => client.script('FLUSH'));
    await client.script('FLUSH');
    expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('duplicate');
  });
});

it.each([[['a']], [['a', 'b', 'c']]])(
  'D4: a claim that reaches Redis late does not shorten another consumer’s lease (leased keys: %j)',
  async (keys) => expectLeaseToSurviveLateClaim(await openStore(client), await openStore(client), keys),
);

it('when Redis does not offer TIME to scripts, the cause of the event’s error names that command', async () => {
  // Redis forbids MULTI in scripts in the way that a hosted server may forbid TIME, and knows no NOTIME, as after `rename-command`.
  for (const substitute of ['MULTI', 'NOTIME']) {
    class WithoutTime extends Redis {
      override sendCommand(...[command, stream]: Parameters<Redis['sendCommand']>): unknown {
        if (command.name === 'evalsha') command.args[0] = '0'.repeat(40);
        if (command.name === 'eval') command.args[0] = String(command.args[0]).replace("'TIME'", `'${substitute}'`);
        return super.sendCommand(command, stream);
      }
    }
    const restricted = new WithoutTime(service.url);
    onTestFinished(() => restricted.disconnect());
    const dedup = createDeduplicator({ store: redisStore({ client: restricted }), namespace: uniqueName('time') });
    expect(await dedup.process(messageOf('a'), () => undefined)).toMatchObject({
      error: { code: 'STORE_UNAVAILABLE', cause: { message: expect.stringContaining('lets scripts call TIME') } },
    });
  }
});

describe('D4: when Redis’s clock jumps ahead', () => {
  it.each([[['a']], [['a', 'b', 'c']]])(
    'a consumer takes over a lease only once the lease has also expired by that consumer’s own clock (leased keys: %j)',
    async (keys) => {
      const times = { leaseMs: 100, retentionMs: 60_000 };
      const namespace = uniqueName('leap');
      // The consumer's clock is frozen, so Redis's clock appears to jump ahead.
      vi.useFakeTimers({ toFake: ['performance'] });
      onTestFinished(() => void vi.useRealTimers());
      const store = await openStore(client);
      const [first] = (await store.claim(namespace, requests(['another']), times)) as [LeasedAnswer];
      const [lease] = (await (await openStore(client)).claim(namespace, requests(keys), times)) as [LeasedAnswer];
      await delay(2 * times.leaseMs);
      // This is just short of the lease's end by the consumer's clock. Claim times are rounded down to milliseconds.
      vi.advanceTimersByTime(lease.claimedAtMs - first.claimedAtMs + times.leaseMs - 1);
      const [held] = await store.claim(namespace, requests(['a']), times);
      expect(held?.state).toBe('held');
      vi.advanceTimersByTime(2);
      const [taken] = await store.claim(namespace, requests(['a']), times);
      expect(taken).toMatchObject({ state: 'leased', takeover: true });
    },
  );
});

describe('D4: when a lease in Redis has more time left than a competing consumer’s leaseMs', () => {
  const times = { leaseMs: 500, retentionMs: 60_000 };

  it.each([
    ['alone', ['a'], 17],
    ['together with others', ['a', 'b', 'c'], 10],
  ])(
    'the competitor waits only leaseMs if the cause is that Redis’s clock was set back (key claimed: %s)',
    async (_, keys, leaseEndsAt) => {
      await client.flushall();
      const store = await openStore(client);
      const namespace = uniqueName('ahead');
      await store.claim(namespace, requests(keys), times);
      const [record] = await client.keys(keys.length === 1 ? `sendonce:${namespace}*` : 'sendonce:\0*');
      const anHourLater = Buffer.alloc(8);
      anHourLater.writeDoubleBE(Date.now() + 3_600_000);
      await client.setrange(record!, leaseEndsAt, anHourLater);
      const left = async (): Promise<number> => {
        const [response] = await store.claim(namespace, requests(['a']), times);
        return response?.state === 'held' ? response.remainingMs : 0;
      };
      expect(await left()).toBe(times.leaseMs);
      await expect.poll(left).toBe(0);
    },
  );

  it('the competitor does not shorten the lease if its owner asked for a longer leaseMs', async () => {
    const store = await openStore(client);
    const namespace = uniqueName('longer');
    for (const keys of [['a'], ['b', 'c']]) {
      await store.claim(namespace, requests(keys), { ...times, leaseMs: 30_000 });
      const [response] = await store.claim(namespace, requests(keys), times);
      expect(response).toMatchObject({ state: 'held', remainingMs: expect.closeTo(30_000, -4) });
    }
  });
});

describe('D4: when Redis is emptied while a handler runs', () => {
  it.each([1, 3])(
    'the deduplicator still marks the handled events as done, and warns that the store lost their claims (batch of %i)',
    async (count) => {
      const messages = Array.from({ length: count }, (_, index) => messageOf(`${index}`));
      const logged: string[] = [];
      const logger = { warn: (line: string) => logged.push(line) };
      const dedup = createDeduplicator({ store: redisStore({ client }), namespace: uniqueName('emptied'), logger });
      let effects = 0;
      const handler = async (fresh: readonly unknown[]): Promise<void> => {
        effects += fresh.length;
        await client.flushall();
      };
      const statuses = async () => (await dedup.processBatch(messages, handler)).map(reasonOf);
      expect(await statuses()).toEqual(messages.map(() => 'processed'));
      expect(await statuses()).toEqual(messages.map(() => 'duplicate'));
      expect(effects).toBe(count);
      expect(logged).toEqual([expect.stringMatching(/the store lost/)]);
    },
  );
});

describe('Redis permissions, eviction and memory', () => {
  it('D6: a wrong password or missing permissions fail the event with a STORE_SETUP error that does not reveal the password', async () => {
    await client.call('ACL', 'SETUSER', 'reader', 'on', '>swordfish', '~*', '+@read', '+ping', '+info');
    const { port } = new URL(service.url);
    for (const user of ['reader:swordfish', 'reader:swordfish-too']) {
      const own = new Redis(`redis://${user}@127.0.0.1:${port}`, { lazyConnect: true });
      own.on('error', () => {});
      const dedup = createDeduplicator({ store: redisStore({ client: own }), namespace: 'n' });
      const outcome = await dedup.process(messageOf('a'), () => undefined);
      own.disconnect();
      expect(outcome).toMatchObject({ status: 'failed', reason: 'store', error: { code: 'STORE_SETUP' } });
      expect(inspect(outcome, { depth: 10 })).not.toContain('swordfish');
    }
  });

  it('R8: when Redis has an eviction policy, ready() rejects and events fail, unless allowEviction is set', async () => {
    for (const policy of ['allkeys-lru', 'volatile-ttl', 'volatile-lru']) {
      await client.config('SET', 'maxmemory-policy', policy);
      try {
        const refused = createDeduplicator({ store: redisStore({ client }), namespace: uniqueName('evicting') });
        await expect(refused.ready()).rejects.toThrow(policy);
        expect(reasonOf(await refused.process(messageOf('a'), () => undefined))).toBe('failed: store');
        const configured = createDeduplicator({
          store: redisStore({ client, allowEviction: true }),
          namespace: uniqueName('configured'),
        });
        expect(reasonOf(await configured.process(messageOf('a'), () => undefined))).toBe('processed');
      } finally {
        await client.config('SET', 'maxmemory-policy', 'noeviction');
      }
    }
  });

  it('D6: while Redis is out of memory, events fail instead of being handled without deduplication', async () => {
    const dedup = createDeduplicator({ store: redisStore({ client }), namespace: uniqueName('full') });
    await dedup.ready();
    await client.config('SET', 'maxmemory', '1');
    try {
      expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('failed: store');
    } finally {
      await client.config('SET', 'maxmemory', '0');
    }
    expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('processed');
  });
});

describe('clock skew and frozen consumers with the Redis store', () => {
  it('D8: a consumer whose clock is an hour off does not take over an unexpired lease, and still detects duplicates', async () => {
    const name = uniqueName('clock');
    const consumer = () =>
      createDeduplicator({
        store: redisStore({ client }),
        namespace: name,
        retentionMs: 600_000,
        onInProgress: 'report',
      });
    const seen: string[] = [];
    const first = await consumer().process(messageOf('a'), async () => {
      for (const offMs of [3_600_000, -3_600_000]) {
        vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + offMs });
        const outcome = await consumer().process(messageOf('a'), () => undefined);
        vi.useRealTimers();
        seen.push(outcome.status);
      }
    });
    expect(reasonOf(first)).toBe('processed');
    expect(seen).toEqual(['in-progress', 'in-progress']);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_600_000 });
    const later = await consumer().process(messageOf('a'), () => undefined);
    vi.useRealTimers();
    expect(reasonOf(later)).toBe('duplicate');
  });

  it("D4, R2: a frozen consumer’s attempt fails with 'lease-lost' if another consumer has meanwhile taken over the expired lease", async () => {
    const name = uniqueName('frozen');
    const worker = join(import.meta.dirname, 'slow-worker.ts');
    const child = spawn(process.execPath, ['--conditions=@sendonce/source', worker, service.url, name], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const lines: string[] = [];
    let wake = (): void => {};
    child.stdout.on('data', (data) => {
      lines.push(...String(data).trim().split('\n'));
      wake();
    });
    const line = async (text: string): Promise<void> => {
      while (!lines.includes(text)) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    };
    await line('in the handler');
    child.kill('SIGSTOP');
    const takeovers: number[] = [];
    const dedup = createDeduplicator({
      store: redisStore({ client }),
      namespace: name,
      hooks: { onLeaseTakeover: ({ attempt }) => takeovers.push(attempt) },
    });
    const outcome = await dedup.process(messageOf('a'), () => client.incr(`effects:${name}`));
    expect(reasonOf(outcome)).toBe('processed');
    expect(takeovers).toEqual([2]);
    child.kill('SIGCONT');
    child.stdin.write('go on\n');
    await line('failed: lease-lost');
    child.kill('SIGKILL');
    expect(reasonOf(await dedup.process(messageOf('a'), () => undefined))).toBe('duplicate');
  });
});

it('redisStore() rejects an ioredis client with enableAutoPipelining, which would garble the store’s commands', () => {
  const own = new Redis(service.url, { lazyConnect: true, enableAutoPipelining: true });
  expect(() => redisStore({ client: own })).toThrow(/enableAutoPipelining/);
  own.disconnect();
});

it('redisStore() rejects an unsupported kind of Redis client, with advice to install ioredis', () => {
  const other = { isOpen: false, sendCommand() {} };
  expect(() => redisStore({ client: other as never })).toThrow(/node-redis .* not supported.*npm install ioredis/);
});
