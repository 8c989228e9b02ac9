import { platformRuntime } from '@sendonce/foundation';
import type { Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { createClient, defineTopic } from '../src/index.ts';
import { newCluster, start, useDatabases } from './databases.testkit.ts';

const newDatabase = useDatabases();

async function startFunction(postgres: Pool) {
  const sendonce = await createClient({ kafka: false, postgres });
  onTestFinished(() => sendonce.close());
  return sendonce;
}

function setVariable(name: string, value: string | undefined): void {
  vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

it('a client with kafka: false ignores KAFKA_* variables, and another client relays its typed and delayed events', async () => {
  setVariable('KAFKA_PROPERTIES_FILE', 'missing.properties');
  const { pool } = await newDatabase();
  const sendonce = await startFunction(pool);
  const orders = defineTopic('orders', { events: { placed: z.object({ id: z.string() }) } });
  await sendonce.transaction(({ publish }) => publish(orders.event('placed', { id: 'typed' })));
  for (const id of ['delayed', 'cancelled'])
    await sendonce.publish({ topic: 'orders', value: { id }, idempotencyKey: id, delayMs: 3_600_000 });
  expect(await sendonce.cancel('cancelled')).toBe(true);
  await sendonce.outbox!.makeDue();
  await expect(sendonce.idle({ timeoutMs: 50 })).rejects.toMatchObject({ code: 'NOT_IDLE' });

  const kafka = newCluster();
  await start(pool, { kafka });
  await sendonce.idle();
  const ids = kafka.records('orders').map(({ value }) => JSON.parse(String(value)).id);
  expect(ids.sort()).toEqual(['delayed', 'typed']);
});

it('a client with kafka: false refuses whatever needs Kafka, and is healthy', async () => {
  const sendonce = await startFunction((await newDatabase()).pool);
  const record = { topic: 'orders', value: 'a' };
  const refusal = { name: 'ConfigError', fields: ['kafka'] };
  await expect(sendonce.consume({ groupId: 'g', topics: ['orders'], handle() {} })).rejects.toMatchObject(refusal);
  await expect(sendonce.ensureTopics({ orders: {} })).rejects.toMatchObject(refusal);
  await expect(sendonce.producer.send(record)).rejects.toMatchObject(refusal);
  await expect(sendonce.producer.sendBatch([record])).rejects.toMatchObject(refusal);
  expect(() => sendonce.producer.enqueue(record)).toThrow('kafka: false');
  expect(sendonce.transport).toThrow('kafka: false');
  expect(sendonce.health()).toMatchObject({ isLive: true, isReady: true, reasons: [], relay: null });
});

it('a client with kafka: false schedules no checks, but repeated calls of health() show a failure and its end', async () => {
  const pool = (await newDatabase()).connect({ max: 1 });
  const schedule = vi.fn(platformRuntime.schedule);
  const runtime = Object.create(platformRuntime, { schedule: { value: schedule } });
  await using sendonce = await createClient({ kafka: false, postgres: pool, producer: { runtime } });
  // The check closes a read-only connection, so the failure ends by itself.
  await pool.query('SET default_transaction_read_only = on');
  await expect.poll(() => sendonce.health().reasons.join(), { timeout: 30_000 }).toContain('read-only');
  await expect.poll(() => sendonce.health().isReady, { timeout: 30_000 }).toBe(true);
  expect(schedule).not.toHaveBeenCalled();
});

it('kafka: false needs postgres, and the error for missing brokers names kafka: false', async () => {
  setVariable('KAFKA_BROKERS', undefined);
  await expect(createClient({ kafka: false })).rejects.toThrow('Pass postgres');
  await expect(createClient()).rejects.toThrow(/^Set KAFKA_BROKERS.*kafka: false/);
});
