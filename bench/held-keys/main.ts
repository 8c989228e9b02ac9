/**
 * The rate that healthy keys keep with `holdKeys` while 1% of the keys fail:
 *
 *   npm run held-keys -w bench [-- --seconds 60 --handler-ms 50 --failure-ms 1000]
 *
 * All consumers run at once, each in its own group, and their handlers only wait. So whatever slows the machine slows each of them alike.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { createClient } from '@sendonce/client';
import { startKafka } from '@sendonce/test-services';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '60' },
    'handler-ms': { type: 'string', default: '50' },
    'failure-ms': { type: 'string', default: '1000' },
  },
});
const [seconds, handlerMs, failureMs] = (['seconds', 'handler-ms', 'failure-ms'] as const).map((name) => {
  const count = Number(values[name]);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new RangeError(`--${name} must be a positive integer, not ${values[name]}.`);
}) as [number, number, number];

interface Load {
  readonly concurrency: number;
  /** The keys take turns. With `Infinity`, each has one event. */
  readonly keys: number;
}

const loads: readonly Load[] = [
  { concurrency: 1, keys: 100 },
  { concurrency: 10, keys: 1_000 },
  { concurrency: 10, keys: Number.POSITIVE_INFINITY },
];

await using kafka = await startKafka();
await using sendonce = await createClient({ kafka: { brokers: kafka.bootstrap }, logger: () => {} });

/** Resolves to a topic of one partition, with more events than a consumer can handle in the time. */
async function backlogFor({ concurrency, keys }: Load): Promise<string> {
  const topic = `held-keys-${crypto.randomUUID()}`;
  await sendonce.ensureTopics({ [topic]: { partitions: 1 } });
  const length = Math.ceil((1.1 * concurrency * seconds * 1_000) / handlerMs) + 100;
  await sendonce.publish(Array.from({ length }, (_, index) => ({ topic, key: String(index % keys), value: 'event' })));
  return topic;
}

/** Events per second of the healthy keys. The others fail after `failsAfterMs`, or succeed if that is `null`. */
async function healthyRate(topic: string, { concurrency }: Load, failsAfterMs: number | null): Promise<number> {
  const started = Promise.withResolvers<void>();
  let handled = 0;
  const consumer = await sendonce.consume({
    groupId: `${topic}-${failsAfterMs}`,
    topics: [topic],
    from: 'earliest',
    holdKeys: true,
    concurrency,
    async handle({ key }) {
      started.resolve();
      const isHealthy = Number(String(key)) % 100 !== 50;
      if (!isHealthy && failsAfterMs !== null) {
        await sleep(failsAfterMs);
        throw new Error('The provider is down.');
      }
      await sleep(handlerMs);
      if (isHealthy) handled++;
    },
  });
  await started.promise;
  await sleep(seconds * 1_000);
  const rate = handled / seconds;
  await consumer.close();
  return rate;
}

const topics = await Promise.all(loads.map(backlogFor));
const rows = await Promise.all(
  loads.map(async (load, index) => {
    const rateWith = (failsAfterMs: number | null): Promise<number> => healthyRate(topics[index]!, load, failsAfterMs);
    const [usual, quick, slow] = await Promise.all([rateWith(null), rateWith(0), rateWith(failureMs)]);
    return {
      ...load,
      'events/s without failures': Number(usual.toFixed(1)),
      'ratio, failing at once': Number((quick / usual).toFixed(3)),
      [`ratio, failing after ${failureMs} ms`]: Number((slow / usual).toFixed(3)),
    };
  }),
);
console.log(`The healthy keys' rate over ${seconds} s, with handlers of ${handlerMs} ms. The goal is a ratio of 0.9.`);
console.table(rows);
