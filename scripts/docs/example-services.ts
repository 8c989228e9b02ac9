/** What the hidden code of an example that runs with Kafka and Postgres knows as `services`. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTopics, readAllRecords } from '@sendonce/test-services';
import { Kafka, logLevel, type Message, Partitioners } from 'kafkajs';
import pg from 'pg';

const brokers = (process.env.KAFKA_BROKERS ?? '').split(',');

export { assert };

export function topics(...names: readonly string[]): Promise<void> {
  const wanted = names.map((topic) => ({ topic }));
  return createTopics(brokers, wanted);
}

export async function produce(topic: string, ...messages: Message[]): Promise<void> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic, messages }).finally(() => producer.disconnect());
}

/** The values that the topic holds now, as text. */
export async function values(topic: string): Promise<string[]> {
  return (await readAllRecords(brokers, topic)).map(({ value }) => String(value));
}

/** Resolves to the rows of the last statement. */
export async function sql(statements: string): Promise<unknown[]> {
  const client = new pg.Client();
  await client.connect();
  const results = await client.query(statements).finally(() => client.end());
  return [results].flat().at(-1)!.rows;
}

/** The test's timeout ends the wait. */
export async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await sleep(50);
}
