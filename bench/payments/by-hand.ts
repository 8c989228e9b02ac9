import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, type Producer } from 'kafkajs';
import type pg from 'pg';
import { type Order, placedSchema } from './order.ts';
import { insertOrder, passBacklog, type Service, type ServiceParts } from './service.ts';

const rowsPerPoll = 500;
const pollIntervalMs = 20;

interface OutboxRow {
  readonly event_id: string;
  readonly key: string;
  readonly value: string;
}

/** The same service as a team writes it on kafkajs and pg: a polling outbox and a table of keys. It has no error handling to slow it down. */
export async function startByHand({ pool, brokers, topic, partitions, book, lines }: ServiceParts): Promise<Service> {
  await pool.query(`
    CREATE TABLE outbox (id bigserial PRIMARY KEY, event_id uuid DEFAULT gen_random_uuid(), key text, value text);
    CREATE TABLE seen (event_id text PRIMARY KEY, at timestamptz DEFAULT now())`);
  const kafka = new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ idempotent: true });
  const consumer = kafka.consumer({ groupId: topic });
  await Promise.all([producer.connect(), consumer.connect()]);
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    partitionsConsumedConcurrently: partitions,
    eachMessage: ({ message }) =>
      inTransaction(pool, async (client) => {
        const eventId = String(message.headers?.['event-id']);
        const { rowCount } = await client.query('INSERT INTO seen VALUES ($1) ON CONFLICT DO NOTHING', [eventId]);
        if (rowCount !== 1) return;
        const order = JSON.parse(String(message.value)) as Order;
        await book(client, lines ? placedSchema.parse(order) : order);
      }),
  });
  void relay(pool, producer, topic);
  const addKeys = (count: number): Promise<unknown> =>
    pool.query('INSERT INTO seen SELECT gen_random_uuid() FROM generate_series(1, $1)', [count]);
  return {
    accept: (order) =>
      inTransaction(pool, async (client) => {
        await insertOrder(client, order);
        const event = lines ? placedSchema.parse({ ...order, placedAt: new Date() }) : order;
        await client.query('INSERT INTO outbox (key, value) VALUES ($1, $2)', [order.account, JSON.stringify(event)]);
      }),
    addKeys,
    async age(keysPerPeriod) {
      await addKeys(2 * keysPerPeriod);
      await pool.query('VACUUM ANALYZE seen');
      await passBacklog(pool, 'outbox', 'key, value');
    },
  };
}

export async function inTransaction(pool: pg.Pool, work: (client: pg.PoolClient) => Promise<void>): Promise<void> {
  const client = await pool.connect();
  await client.query('BEGIN');
  await work(client);
  await client.query('COMMIT');
  client.release();
}

async function relay(pool: pg.Pool, producer: Producer, topic: string): Promise<never> {
  while (true) {
    const { rows } = await pool.query<OutboxRow & { id: string }>(
      `SELECT * FROM outbox ORDER BY id LIMIT ${rowsPerPoll}`,
    );
    if (rows.length > 0) {
      const messages = rows.map(({ event_id, key, value }) => ({ key, value, headers: { 'event-id': event_id } }));
      await producer.send({ topic, messages });
      await pool.query('DELETE FROM outbox WHERE id = ANY($1)', [rows.map(({ id }) => id)]);
    }
    if (rows.length < rowsPerPoll) await sleep(pollIntervalMs);
  }
}
