/** One consumer in a process, which works off a backlog: each event waits for a provider, then books one row. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KafkaMessage } from 'kafkajs';
import type pg from 'pg';
import { serveTurns } from '../side-by-side/turns.ts';
import type { Figures } from './report.ts';
import { loadSdk, setUp } from './setup.ts';

export interface ChargeFigures extends Figures {
  /** Since the process started. */
  readonly booked: number;
}

const providerMs = 50;
const concurrency = 32;
const maxStallMs = 120_000;

const { name, sdk, brokers, topic, partitions, pool, observer, meter } = await setUp(
  'CREATE TABLE payments (id text PRIMARY KEY, charge text)',
);
const groupId = `charges-${randomUUID()}`;
const provider = (key: string): Promise<string> => sleep(providerMs, `charge-${key}`);
const decode = (value: unknown): { id: string } => JSON.parse(String(value));
const book = (client: pg.ClientBase, id: string, charge: string): Promise<unknown> =>
  client.query('INSERT INTO payments VALUES ($1, $2)', [id, charge]);

/** How a service by hand calls the provider. `charge` resolves to `null` for a known duplicate, and `claim` runs with the booking. */
interface Calling {
  charge(key: string): Promise<string | null>;
  readonly claim: string;
}

/** This way records no result, so it calls again after a failed booking. */
const plain: Calling = {
  charge: async (key) =>
    (await pool.query('SELECT FROM seen WHERE key = $1', [key])).rowCount === 1 ? null : provider(key),
  claim: 'INSERT INTO seen VALUES ($1) ON CONFLICT DO NOTHING',
};

/** This way records that the call starts, then its result, and deletes the record with the booking, as sendonce does. */
const recording: Calling = {
  async charge(key) {
    const { rows } = await pool.query<{ result: string | null }>(
      `INSERT INTO calls SELECT $1::text WHERE NOT EXISTS (SELECT FROM seen WHERE key = $1)
       ON CONFLICT (key) DO UPDATE SET at = now() RETURNING result`,
      [key],
    );
    if (rows[0] === undefined) return null;
    const result = rows[0].result ?? (await provider(key));
    await pool.query('UPDATE calls SET result = $2 WHERE key = $1', [key, result]);
    return result;
  },
  claim: `WITH removed AS (DELETE FROM calls WHERE key = $1) ${plain.claim}`,
};

async function startByHand(calling: Calling): Promise<void> {
  const [{ Kafka, logLevel }, { inTransaction }] = await Promise.all([import('kafkajs'), import('./by-hand.ts')]);
  await pool.query('CREATE TABLE seen (key text PRIMARY KEY, at timestamptz DEFAULT now())');
  await pool.query('CREATE TABLE calls (key text PRIMARY KEY, result text, at timestamptz DEFAULT now())');
  async function handle({ headers, value }: KafkaMessage): Promise<void> {
    const key = String(headers?.['idempotency-key']);
    const charge = await calling.charge(key);
    if (charge === null) return;
    await inTransaction(pool, async (client) => {
      const { rowCount } = await client.query(calling.claim, [key]);
      if (rowCount === 1) await book(client, decode(value).id, charge);
    });
  }
  const kafka = new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId, sessionTimeout: 120_000 });
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    partitionsConsumedConcurrently: partitions,
    async eachBatch({ batch }) {
      const byKey = Map.groupBy(batch.messages, ({ key }) => String(key)).values();
      async function work(): Promise<void> {
        for (const messages of byKey) for (const message of messages) await handle(message);
      }
      await Promise.all(Array.from({ length: concurrency }, work));
    },
  });
}

async function startSendonce(): Promise<void> {
  const sendonce = await loadSdk(sdk).createClient({ postgres: pool, kafka: { brokers } });
  await sendonce.consume({
    groupId,
    topics: [topic],
    from: 'earliest',
    decode,
    concurrency,
    handle: async ({ value }, { call, client }) =>
      book(client, value.id, await call('charge', ({ idempotencyKey }) => provider(idempotencyKey))),
  });
}

const countBooked = async (): Promise<number> =>
  Number((await observer.query('SELECT count(*) FROM payments')).rows[0].count);

async function untilFirstBooking(): Promise<void> {
  const endMs = performance.now() + maxStallMs;
  while ((await countBooked()) === 0) {
    if (performance.now() > endMs) throw new Error(`"${name}" has booked no payment.`);
    await sleep(20);
  }
}

async function measure(ms: number): Promise<ChargeFigures> {
  let [before, booked] = [0, 0];
  const costs = await meter.measure(async () => {
    [before] = await Promise.all([countBooked(), sleep(ms)]);
    booked = await countBooked();
  });
  return { ...costs, events: booked - before, booked };
}

if (name === 'by hand') await startByHand(plain);
else if (name === 'by hand, recording') await startByHand(recording);
else await startSendonce();

await untilFirstBooking();
await serveTurns(measure);
