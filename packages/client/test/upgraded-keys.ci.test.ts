/**
 * 0.12.0 has charged or published for an event, and then failed. Today's code finishes the event, and must use the same idempotency keys.
 * That release is the last in which the option `strict` decided how keys derive.
 *
 * A fixture holds what 0.12.0 has left behind. Its times are moved forward by its age, so that it is always fresh.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Coordinator } from '@sendonce/consumer/internal';
import { platformRuntime } from '@sendonce/foundation';
import { offsetCommit } from '@sendonce/kafka-protocol';
import { createProducer } from '@sendonce/producer-core';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';
import type { Redis } from 'ioredis';
import type { Pool } from 'pg';
import { describe, expect, it, onTestFinished } from 'vitest';
import * as sdk from '../src/index.ts';
import { billing, caseNameOf, cases, setUps, type Unfinished } from './fixtures/unfinished-service.ts';
import { useServers } from './stores.testkit.ts';

const read = (type: string) => readFileSync(join(import.meta.dirname, `fixtures/unfinished-0.12.0.${type}`), 'utf8');
const fixture: Readonly<Record<string, Unfinished>> = JSON.parse(read('json'));
const connect = useServers();

async function restoreKafka({ topicId, records, commit }: Unfinished, ageMs: number): Promise<MemoryCluster> {
  const kafka = createMemoryCluster({ brokers: 1, topics: { invoices: {} } });
  const options = { partitions: 1, replicationFactor: 1, firstOffset: 0, configs: new Map(), defaults: new Map() };
  kafka.context.controller.addTopic('orders', options, [], topicId);
  await using producer = await createProducer({ transport: kafka.transport() });
  for (const record of records) await producer.send({ ...record, timestamp: record.timestamp + ageMs });

  const transport = kafka.transport();
  onTestFinished(() => transport.close());
  await transport.connect();
  const partition = { partitionIndex: 0, committedOffset: BigInt(commit.offset), committedMetadata: commit.metadata };
  const { body } = await new Coordinator(transport, 'billing', platformRuntime).request(
    offsetCommit,
    { groupId: 'billing', topics: [{ name: 'orders', partitions: [partition] }] },
    { versions: { min: 2, max: 9 } },
  );
  expect(body.topics[0]!.partitions[0]!.errorCode).toBe(0);
  return kafka;
}

async function restorePostgres(pool: Pool, { postgres }: Unfinished, ageMs: number): Promise<void> {
  const rows = postgres
    .join('\n')
    .replace(/'\d{4}-\d\d-\d\d [\d:.]+\+00'/g, `$&::timestamptz + interval '${ageMs / 1000} s'`)
    .replace(/(?<=AtMs":)\d+/g, (atMs) => String(Number(atMs) + ageMs));
  await pool.query(`SET LOCAL check_function_bodies = off; ${read('sql')} ${rows}`);
}

async function restoreRedis(client: Redis, { redis }: Unfinished, ageMs: number): Promise<void> {
  for (const { name, value, ttlMs } of redis) {
    const bytes = Buffer.from(value, 'latin1');
    if (name.startsWith('sendonce:billing\0')) {
      // A claim has its fence in microseconds, and the end and start of its lease in ms. See the deduplicator's key-scripts.ts.
      const move = (at: number, by: number) => bytes.writeDoubleBE(bytes.readDoubleBE(at) + by, at);
      move(1, ageMs * 1000);
      move(17, ageMs);
      move(25, ageMs);
    }
    await client.set(Buffer.from(name, 'latin1'), bytes, 'PX', ttlMs);
  }
}

describe.each(setUps)('with %s, after 0.12.0 with strict: %s,', (store, strict) => {
  it.each(cases)('%s keeps its key if the handled event %s the field of dedup.key', async (effect, field) => {
    const { pool, redis } = await connect();
    const left = fixture[caseNameOf(store, strict, effect, field)]!;
    const ageMs = Date.now() - left.writtenAtMs;
    const kafka = await restoreKafka(left, ageMs);
    if (store === 'Postgres') await restorePostgres(pool, left, ageMs);
    await restoreRedis(redis, left, ageMs);
    const server = await kafka.listen();
    onTestFinished(() => server.close());

    const stores = { Postgres: { postgres: pool }, Redis: { redis }, 'no store': {} }[store];
    const sendonce = await sdk.createClient({ kafka: { brokers: server.brokers }, logger() {}, ...stores });
    onTestFinished(() => sendonce.close());
    const callKeys = [...left.callKeys];
    await sendonce.consume({
      ...billing(sdk, effect, callKeys, false),
      // This is the upgrade step for a topic in which only some events have the field.
      ...(store !== 'no store' && { dedup: { onMissingKey: 'use-position' } }),
      onFailure: () => ({ outcome: 'retry', afterMs: 3_600_000 }),
    });
    await sendonce.idle({ timeoutMs: 60_000 });

    const keys = [...callKeys, ...kafka.records('invoices').map(({ headers }) => headers['idempotency-key'])];
    const isRepeated = store !== 'Postgres' || effect === 'an unanswered call';
    expect(keys).toEqual(isRepeated ? [keys[0], keys[0]] : [expect.any(String)]);
    if (store === 'Postgres') expect((await pool.query('TABLE sendonce.sendonce_dedup_v7_calls')).rows).toEqual([]);
  });
});
