import { readFileSync } from 'node:fs';
import { type ClaimRequest, createDeduplicator, type LeaseStore } from '@sendonce/consumer-dedup';
import { type AnyRedisClient, redisStore } from '@sendonce/consumer-dedup/redis';
import { reasonOf } from '@sendonce/foundation';
import { type RedisService, startRedis } from '@sendonce/test-services/databases';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';

const manual = readFileSync(new URL('../../docs/reference/permissions.md', import.meta.url), 'utf8');
const rules = /^ACL SETUSER app (.*)$/m.exec(manual)![1]!.split(' ');
const commands = rules.filter((rule) => rule.startsWith('+')).map((rule) => rule.slice(1));
const source = { topic: null, partition: null, offset: null };
const messageOf = (key: string) => ({ topic: 'orders', value: key, headers: { 'idempotency-key': key } });

let service: RedisService;
let admin: Redis;

beforeAll(async () => {
  service = await startRedis({ own: true });
  admin = new Redis(service.url);
});

afterAll(async () => {
  admin.disconnect();
  await service.close();
});

/** Empties the server, and returns the URL of a user who has the manual's rules except for these commands. */
async function urlWithout(...missing: string[]): Promise<string> {
  await admin.call('ACL', 'SETUSER', 'app', 'reset', ...rules.filter((rule) => !missing.includes(rule.slice(1))));
  await Promise.all([admin.flushall(), admin.script('FLUSH'), admin.call('ACL', 'LOG', 'RESET')]);
  return service.url.replace('//', '//app:password@');
}

/** Sends every kind of request that the store has, and rejects with the first error. */
async function useEveryPath(store: LeaseStore): Promise<void> {
  const namespace = 'restricted';
  await store.open();
  await store.ping!();
  const { signal } = new AbortController();
  await store.findLegacyKeys!({ namespace, retentionMs: 60_000, scopedKey: '^scoped', signal });
  await store.announce!(namespace, 'group', 1_000);
  const claim = async (keys: readonly string[], leaseMs = 60_000) => {
    const requests = keys.map(
      (key): ClaimRequest => ({ key: Buffer.from(key), fingerprint: null, source, note: null }),
    );
    const responses = await store.claim(namespace, requests, { leaseMs, retentionMs: 60_000 });
    return responses.flatMap((response, index) =>
      response.state === 'leased' ? [{ ...response, key: requests[index]!.key, result: '1' }] : [],
    );
  };
  const live = async (keys: readonly string[]): Promise<void> => {
    const succeeded = keys.map(() => true);
    const first = await claim(keys);
    expect(await claim(keys)).toEqual([]);
    expect(await store.renew(namespace, first, 120_000)).toEqual(succeeded);
    expect(await store.release(namespace, first)).toEqual(succeeded);
    const [expiring] = await claim(keys, 1);
    await expect.poll(Date.now).toBeGreaterThan(expiring!.claimedAtMs + 2);
    let taken = await claim(keys);
    while (taken.length === 0) taken = await claim(keys);
    expect(taken).toMatchObject(keys.map(() => ({ takeover: true })));
    expect(await store.complete(namespace, taken, 60_000)).toEqual(succeeded);
    expect(await claim(keys)).toEqual([]);
  };
  await live(['alone']);
  await live(['in', 'a', 'batch']);
  await Promise.all([live(['two']), live(['at once'])]);
  expect(await store.complete(namespace, await claim(['with', 'results']), 60_000)).toEqual([true, true]);
  const { key, fence } = (await claim(['with a call']))[0]!;
  const [event, logs] = [{ namespace, key }, store.callLogs!];
  const none = await logs.read(event);
  const paid = { ...none, version: '1', fence, rows: [{ name: 'pay', result: '1', recordedAtMs: 0 }] };
  await logs.replace({ event, from: none, to: paid });
  await (logs as typeof logs & { listed(): Promise<unknown> }).listed();
  await logs.replace({ event, from: paid, to: { ...none, fence, keepMs: 60_000 } });
}

function storeOf(client: AnyRedisClient & { disconnect(): unknown }, allowEviction = false) {
  onTestFinished(async () => void (await client.disconnect()));
  const warnings: string[] = [];
  const store = redisStore({ client, allowEviction });
  const logger = ({ message }: { message: string }): void => void warnings.push(message);
  return { store, warnings, logger };
}

describe.for([
  ['ioredis', async (url: string) => new Redis(url, { enableReadyCheck: false })],
  ['node-redis', (url: string) => createClient({ url }).connect()],
] as const)('a restricted user with %s', ([, connect]) => {
  it("needs only the manual's commands", async () => {
    await useEveryPath(storeOf(await connect(await urlWithout())).store);
    const refused = ((await admin.call('ACL', 'LOG')) as string[][]).map(
      (entry) => entry[entry.indexOf('object') + 1]!,
    );
    // The libraries and the store try CLIENT, and do without it.
    expect(refused.filter((command) => !command.startsWith('client'))).toEqual([]);
  });

  // Without SCRIPT EXISTS, the search for old keys only takes longer.
  it.for(commands.filter((command) => command !== 'script|exists'))(
    'who may not run %s reads its name in the first error',
    async (command) => {
      const { store } = storeOf(await connect(await urlWithout(command)));
      const reason = await useEveryPath(store).then(() => 'no error', reasonOf);
      expect(reason).toMatch(new RegExp(`run (the ')?${command}\\b`, 'i'));
    },
  );

  it('gets no refusal or warning for commands that the store does not need in its work', async () => {
    const url = await urlWithout('info', 'script|exists', 'setrange', 'strlen', 'pttl', 'pexpire');
    const { store, warnings, logger } = storeOf(await connect(url), true);
    await using dedup = createDeduplicator({ store, namespace: 'n', logger });
    const process = () => Promise.all(['a', 'b'].map((key) => dedup.process(messageOf(key), () => {})));
    const statuses = [...(await process()), ...(await process())].map(({ status }) => status);
    expect(statuses).toEqual(['processed', 'processed', 'duplicate', 'duplicate']);
    expect(warnings).toEqual([]);
  });

  it('is warned once, with the command, if Redis refuses to release a lease or to renew one', async () => {
    const { store, warnings, logger } = storeOf(await connect(await urlWithout('setrange')));
    await using dedup = createDeduplicator({ store, namespace: 'n', leaseMs: 1_500, logger });
    for (const key of ['a', 'b']) await dedup.process(messageOf(key), () => Promise.reject(new Error('failed')));
    await dedup.process(messageOf('c'), () => expect.poll(() => warnings.length, { timeout: 10_000 }).toBe(2));
    expect(warnings).toEqual([
      expect.stringMatching(/could not be released.*may not run SETRANGE/),
      expect.stringMatching(/could not be renewed.*may not run SETRANGE/),
    ]);
  });
});
