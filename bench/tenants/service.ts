/** One side of main.ts: a service that sends its tenants' webhooks. All tenants share one partition, and each has one record key. */
import { createClient } from '@sendonce/client';
import { Redis } from 'ioredis';
import { evenArrivals, pace } from '../payments/callers.ts';
import { serveTurns } from '../side-by-side/turns.ts';

export interface Turn {
  /**
   * - `calm`: each of 40 tenants sends two events a second.
   * - `troubled`: so do they, and a tenant whose endpoint never responds. Another tenant sends 200 a second.
   * - `backlog`: each of the 40 sends five events at once.
   */
  readonly load: 'calm' | 'troubled' | 'backlog';
  readonly seconds: number;
}

export interface Figures {
  /** For each event of the 40 tenants, the time from `publish` to its endpoint's response. */
  readonly latenciesMs: readonly number[];
  /** The service's CPU time for each of those events. */
  readonly cpuUs: number;
}

const [tenants, perSecond] = [40, 2];
const [brokers, redisUrl, endpoints] = process.argv.slice(2) as [string, string, string];
const sendonce = await createClient({
  kafka: { brokers: brokers.split(',') },
  redis: new Redis(redisUrl),
  logger: () => {},
});
/** The callbacks of the events that are awaited, by their values. */
const awaited = new Map<string, () => void>();

async function startGroup() {
  const topic = `webhooks-${crypto.randomUUID()}`;
  const deadLetterTopic = `${topic}.dlq`;
  await sendonce.ensureTopics({ [topic]: { partitions: 1 }, [deadLetterTopic]: { partitions: 1 } });
  const consumer = await sendonce.consume({
    groupId: topic,
    topics: [topic],
    concurrency: 10,
    retryDelaysMs: [2_000, 60_000],
    deadLetterTopic,
    async handle({ key, value }, { call }) {
      const options = { maxWaitMs: 0, timeoutMs: 1_000 };
      await call('webhook', ({ fetchJson }) => fetchJson(`${endpoints}/${key}`, { body: {} }), options);
      awaited.get(String(value))?.();
    },
  });
  await deliver(topic, 'first');
  return { topic, consumer };
}

/** Publishes an event, and resolves with its latency. */
async function deliver(topic: string, key: string): Promise<number> {
  const [value, startMs] = [crypto.randomUUID(), performance.now()];
  const delivered = new Promise<void>((resolve) => awaited.set(value, resolve));
  await sendonce.publish({ topic, key, value });
  await delivered;
  awaited.delete(value);
  return performance.now() - startMs;
}

let group = await startGroup();
await serveTurns(async ({ load, seconds }: Turn): Promise<Figures> => {
  const { topic, consumer } = group;
  const arrivalsAt = (rate: number): number[] => evenArrivals(rate, seconds * 1_000);
  const latenciesMs: number[] = [];
  let sent = 0;
  const sendNext = async () => void latenciesMs.push(await deliver(topic, `tenant-${sent++ % tenants}`));
  const sendTrouble = (key: string, rate: number): Promise<void> =>
    pace(async () => void (await sendonce.publish({ topic, key, value: 'event' })), arrivalsAt(rate));
  const startCpu = process.threadCpuUsage();
  await Promise.all([
    pace(sendNext, load === 'backlog' ? Array(5 * tenants).fill(0) : arrivalsAt(tenants * perSecond)),
    ...(load === 'troubled' ? [sendTrouble('busy', 100 * perSecond), sendTrouble('dead', perSecond)] : []),
  ]);
  const { user, system } = process.threadCpuUsage(startCpu);
  if (load === 'troubled') {
    // The busy tenant's backlog would disturb the following turns.
    await consumer.close();
    group = await startGroup();
  }
  return { latenciesMs, cpuUs: (user + system) / sent };
});
