/** One side of main.ts. For each turn it handles the given number of events, one at a time. */
import { type CallOptions, createClient } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import { Redis } from 'ioredis';
import pg from 'pg';
import { serveTurns } from '../side-by-side/turns.ts';

/** What one event costs. */
export interface Cost {
  readonly cpuUs: number;
  readonly elapsedUs: number;
}

export type Way = 'no call' | 'call' | 'call with rateLimit';

const [way, url] = process.argv.slice(2) as [Way, string];
const name = `service_${process.pid}`;
const store = url.startsWith('redis')
  ? { redis: new Redis(url) }
  : { postgres: new pg.Pool({ connectionString: url }), schema: name };
// The rate is never reached, so that only the cost of taking a turn counts.
const options: CallOptions = way === 'call with rateLimit' ? { rateLimit: { provider: name, perSecond: 100_000 } } : {};
const sendonce = await createClient({ kafka: createMemoryCluster({ topics: { orders: {} } }), ...store });
let countEvent = (): void => {};
await sendonce.consume({
  groupId: name,
  topics: ['orders'],
  async handle(_order, { call }) {
    if (way !== 'no call') await call('pay', ({ idempotencyKey }) => ({ id: idempotencyKey }), options);
    countEvent();
  },
});

await serveTurns(async (length: number): Promise<Cost> => {
  const [startCpu, startMs] = [process.threadCpuUsage(), performance.now()];
  const handled = Promise.withResolvers<number>();
  let left = length;
  countEvent = () => void (--left === 0 && handled.resolve(performance.now()));
  await sendonce.producer.sendBatch(
    Array.from({ length }, () => ({
      topic: 'orders',
      value: 'order',
      headers: { 'idempotency-key': crypto.randomUUID() },
    })),
  );
  const endMs = await handled.promise;
  await sendonce.idle();
  const { user, system } = process.threadCpuUsage(startCpu);
  return { cpuUs: (user + system) / length, elapsedUs: (1_000 * (endMs - startMs)) / length };
});
