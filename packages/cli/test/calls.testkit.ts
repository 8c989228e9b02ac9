import { createClient } from '@sendonce/client';
import type { PostgresService, RedisService } from '@sendonce/test-services/databases';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import { onTestFinished } from 'vitest';
import type { ListedCall } from '../src/model/sightings.ts';
import type { CallList } from '../src/reports/calls.ts';
import { createDatabase, logger, sendonce } from './command.testkit.ts';

export const billing = { groupId: 'billing', topics: ['orders'], deadLetterTopic: 'billing.dlq', attempts: 1 };
export const timedOut = (): Error => Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' });
export const declined = (): Error => Object.assign(new Error('declined'), { status: 402 });
export const fails = (error: () => Error) => (): never => {
  throw error();
};

let count = 0;
export const newName = (): string => `calls_${process.pid}_${++count}`;

export async function startBroker() {
  const kafka = createMemoryCluster({ profile: 'kafka-4', topics: { orders: {}, 'billing.dlq': {} } });
  const address = await kafka.listen();
  onTestFinished(() => address.close());
  return { kafka, KAFKA_BROKERS: address.brokers.join() };
}

/** Runs the command with these variables, and with `flags` after its arguments. */
export function commandOf(environment: Record<string, string>, flags: readonly string[] = []) {
  const run = (args: string | string[]) =>
    sendonce([...(typeof args === 'string' ? args.split(' ') : args), ...flags], environment);
  const json = async <T>(args: string): Promise<T> => {
    const { out, err } = await run(`${args} --json`);
    if (out === '') throw new Error(err);
    return JSON.parse(out);
  };
  const listed = async (args = ''): Promise<readonly ListedCall[]> =>
    (await json<CallList>(`calls list ${args}`.trim())).calls;
  return { run, json, listed };
}

/** Starts a client on an empty store of its own, and a command that reaches the same servers. */
export async function startService(server: { readonly postgres: PostgresService } | { readonly redis: RedisService }) {
  const { kafka, KAFKA_BROKERS } = await startBroker();
  const name = newName();
  const database = 'postgres' in server ? await createDatabase(server.postgres, name) : null;
  const redis = 'redis' in server ? new Redis(server.redis.url) : undefined;
  onTestFinished(() => redis?.disconnect());
  // The handlers of these tests use only what both stores offer.
  const client = await createClient(
    (redis ? { kafka, redis, store: { prefix: name }, logger } : { kafka, postgres: database!.pool, logger }) as {
      readonly kafka: typeof kafka;
      readonly redis: Redis;
    },
  );
  onTestFinished(() => client.close());
  const environment: Record<string, string> =
    'redis' in server ? { KAFKA_BROKERS, REDIS_URL: server.redis.url } : { KAFKA_BROKERS, DATABASE_URL: database!.url };
  const flags = redis ? ['--redis-prefix', name] : [];
  const command = commandOf(environment, flags);
  const idle = () => client.idle({ failFast: false, timeoutMs: 60_000 });
  return {
    ...{ client, environment, flags, pool: database?.pool, idle, ...command },
    /** Sends an event for each ID, and waits until they are handled or dead letters. */
    async order(...ids: string[]): Promise<void> {
      await client.publish(ids.map((id) => ({ topic: 'orders', key: id, value: id, idempotencyKey: id })));
      await idle();
    },
    async replay(): Promise<void> {
      const { code, err } = await command.run('dead-letters replay billing.dlq');
      if (code !== 0) throw new Error(err);
      await idle();
    },
    async keyOf(id: string, callName = 'charge'): Promise<string> {
      const calls = await command.listed(`--name ${callName}`);
      return calls.find(({ storedKey }) => storedKey === `orders//${id}`)!.providerKey;
    },
  };
}
