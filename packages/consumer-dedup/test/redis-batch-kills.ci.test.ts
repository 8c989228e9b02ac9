import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { startRedis, startRedisCluster } from '@sendonce/test-services/databases';
import { bundledProgram } from '@sendonce/test-services/node-processes';
import { Cluster, Redis } from 'ioredis';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { createDeduplicator } from '../src/index.ts';
import { redisStore } from '../src/redis/index.ts';
import { messageOf, uniqueName } from '../src/testing/messages.ts';
import type { KillPoint, MarksPlan } from './marks-worker.ts';

const [standalone, cluster] = await Promise.all([startRedis(), startRedisCluster()]);
afterAll(() => Promise.all([standalone.close(), cluster.close()]));

// A shared lease has at most 100 keys, so the kill comes in a batch's second lease.
const batches = [...'abcd'].map((name) => Array.from({ length: 120 }, (_, index) => name + index));
const killAt = 'b110';

/** Resolves with the idempotency keys whose effects happened before the kill. */
async function runUntilKilled(plan: MarksPlan): Promise<string[]> {
  const args = [await bundledProgram(join(import.meta.dirname, 'marks-worker.ts')), JSON.stringify(plan)];
  const worker = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void worker.kill());
  const [output, [, signal]] = await Promise.all([text(worker.stdout), once(worker, 'exit')]);
  expect(signal).toBe('SIGKILL');
  return output.trim().split('\n');
}

describe.each([
  ['Redis', standalone.url],
  ['a Redis Cluster', [...cluster.nodes]],
])('D4: on %s, batches that await markDone lose no event, and repeat at most one each,', (_, redis) => {
  it.each<[KillPoint, number[]]>([
    ['before its mark is sent', [2]],
    ['while its mark is in flight', [1, 2]],
    ['as soon as its mark has resolved', [1]],
  ])('if the process is killed after an effect, %s', async (point, effectsOfLastEvent) => {
    const namespace = uniqueName('kills');
    const before = await runUntilKilled({ redis, namespace, batches, killAt, point });

    const client = typeof redis === 'string' ? new Redis(redis) : new Cluster(redis);
    onTestFinished(() => client.disconnect());
    await using dedup = createDeduplicator({
      store: redisStore({ client }),
      namespace,
      waitMs: 60_000,
      legacyKeys: false,
    });
    const after: string[] = [];
    for (const [partition, keys] of batches.entries()) {
      const messages = keys.map((key) => messageOf(key, { partition, value: key }));
      await dedup.processBatch(messages, (events) => void after.push(...events.map(({ value }) => value)));
    }

    const effects = [...before, ...after];
    for (const keys of batches) {
      const interrupted = before.findLast((key) => keys.includes(key));
      const withRepeat = keys.flatMap((key) => (key === interrupted ? [key, key] : [key]));
      expect(effects.filter((key) => keys.includes(key))).toBeOneOf([keys, withRepeat]);
    }
    expect(effects.filter((key) => key === killAt).length).toBeOneOf(effectsOfLastEvent);
  });
});
