/** Everything that happens outside the service: another team sends events, an operator replays dead letters, and an audit reads the results. */
import { messagesOf, replayDeadLetters } from '@sendonce/consumer';
import { createProducer } from '@sendonce/producer-core';
import { Pool } from 'pg';
import { type ConsumerMessage, createClient } from '../../src/index.ts';
import type { Case } from './dimensions.ts';
import { type Copy, partitions } from './events.ts';
import { outgoingEventOf, recordOf } from './formats.ts';
import type { Observed } from './observed.ts';
import type { World } from './world.ts';

const logger = (): void => {};
const headerOf = ({ headers }: ConsumerMessage, name: string): string => headers.get(name)?.toString() ?? '';

/** Creates the story's tables and topics. */
export async function startOutsider(given: Case, world: World, resources: AsyncDisposableStack) {
  const { schema, deadLetterTopic, followUpTopic, prefixed } = world;
  const pool = resources.adopt(new Pool({ connectionString: world.postgresUrl, max: 1 }), (each) => each.end());
  await pool.query(`CREATE SCHEMA ${schema};
    CREATE TABLE ${schema}.effects (sequence serial, name text, amount int);
    CREATE TABLE ${schema}.taken (id int PRIMARY KEY);
    INSERT INTO ${schema}.taken VALUES (1)`);
  resources.defer(async () => void (await pool.query(`DROP SCHEMA ${schema} CASCADE`)));
  const shop = resources.use(await createClient({ kafka: world.kafka, logger }));
  await shop.ensureTopics({
    ...Object.fromEntries(world.topics.map((topic) => [topic, { partitions }])),
    [deadLetterTopic]: { partitions: 1 },
    [followUpTopic]: { partitions: 1 },
  });
  const producer = resources.use(
    await createProducer({ transport: shop.transport(), transactionalId: schema, logger }),
  );

  async function send(wave: readonly Copy[]): Promise<unknown> {
    const records = wave.map((copy) => recordOf(given, copy, prefixed(copy.event.topic)));
    if (given.before.sender === 'transactions') return producer.transaction((tx) => tx.sendBatch(records));
    // `publish` would add an idempotency key.
    if (given.before.key === 'position') return shop.producer.sendBatch(records);
    return shop.publish(wave.map((copy) => outgoingEventOf(given, copy, prefixed(copy.event.topic))));
  }

  async function replay(): Promise<void> {
    const select = (letter: ConsumerMessage) => /^(poison|refused)/.test(headerOf(letter, 'name'));
    const accept = ['out-of-order', 'compacted', 'other-groups'] as const;
    await replayDeadLetters({ transport: shop.transport(), producer, topic: deadLetterTopic, select, accept, logger });
  }

  async function read(topic: string): Promise<ConsumerMessage[]> {
    const options = { transport: shop.transport(), groupId: `${topic}-audit`, topics: [topic], untilEnd: true, logger };
    const records: ConsumerMessage[] = [];
    for await (const record of messagesOf(options)) records.push(record);
    return records;
  }

  async function audit(): Promise<Observed> {
    const [deadLetters, followUps] = await Promise.all([read(deadLetterTopic), read(followUpTopic)]);
    const { rows } = await pool.query(`SELECT name, amount FROM ${schema}.effects ORDER BY sequence`);
    return {
      ...world.seen,
      ...(await world.readTelemetry()),
      effects: [...world.seen.effects, ...rows],
      followUps: followUps.map((each) => ({
        name: String(each.key),
        idempotencyKey: headerOf(each, 'idempotency-key'),
      })),
      deadLetters: deadLetters.map((each) => ({
        name: headerOf(each, 'name'),
        topic: world.unprefixed(headerOf(each, 'parked-topic')),
        offset: headerOf(each, 'parked-offset'),
        attempts: Number(headerOf(each, 'parked-attempts')),
        code: headerOf(each, 'parked-error-code'),
        error: headerOf(each, 'parked-error'),
      })),
    };
  }
  return { send, replay, audit };
}
