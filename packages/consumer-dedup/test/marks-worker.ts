/**
 * A consumer process that runs a batch for each partition at once, and awaits `markDone` after each effect. An effect prints the event's
 * idempotency key. The process kills itself at the given point of the event `killAt`.
 *
 *   node test/marks-worker.ts PLAN_AS_JSON
 */
import { writeSync } from 'node:fs';
import { Cluster, type ClusterNode, Redis } from 'ioredis';
import { createDeduplicator } from '../src/index.ts';
import { messageOf } from '../src/testing/messages.ts';
import { openStore } from './environments/redis.ts';

export type KillPoint = 'before its mark is sent' | 'while its mark is in flight' | 'as soon as its mark has resolved';

export interface MarksPlan {
  /** A standalone server's URL, or a Cluster's nodes. */
  readonly redis: string | ClusterNode[];
  readonly namespace: string;
  /** The idempotency keys of each partition. */
  readonly batches: readonly (readonly string[])[];
  readonly killAt: string;
  readonly point: KillPoint;
}

const { redis, namespace, batches, killAt, point } = JSON.parse(process.argv[2]!) as MarksPlan;
const client = typeof redis === 'string' ? new Redis(redis) : new Cluster(redis);
const dedup = createDeduplicator({ store: await openStore(client), namespace, leaseMs: 2_000, legacyKeys: false });
const kill = (): void => void process.kill(process.pid, 'SIGKILL');
const start = Promise.withResolvers<void>();
let waiting = 0;

await Promise.all(
  batches.map((keys, partition) => {
    const messages = keys.map((key) => messageOf(key, { partition, value: key }));
    return dedup.processBatch(messages, async (events, { markDone }) => {
      // The handlers start in the same tick, so that their marks share script calls.
      if (++waiting === batches.length) start.resolve();
      await start.promise;
      for (const event of events) {
        writeSync(1, `${event.value}\n`);
        const marking = markDone(event);
        if (event.value === killAt && point === 'before its mark is sent') kill();
        if (event.value === killAt && point === 'while its mark is in flight') setImmediate(kill);
        await marking;
        if (event.value === killAt) kill();
      }
    });
  }),
);
client.disconnect();
