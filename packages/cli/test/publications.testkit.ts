import { type ClientOptions, createClient } from '@sendonce/client';
import { createMemoryCluster } from '@sendonce/transport-memory';
import type { Pool } from 'pg';
import { expect, vi } from 'vitest';

/** Starts a client, has it publish and handle one event, and closes it. Returns the warnings of its logger and of the process. */
export async function runService(pool: Pool, options: ClientOptions<Pool, undefined> = {}): Promise<string[]> {
  const warnings: string[] = [];
  using _ = vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));
  const logger = ({ level, message }: { level: string; message: string }): void =>
    void (level === 'warn' && warnings.push(message));
  const topic = `orders-${crypto.randomUUID()}`;
  const kafka = createMemoryCluster({ topics: { [topic]: {} } });
  await using client = await createClient({ kafka, logger, ...options, postgres: pool });
  const handle = vi.fn();
  await client.consume({ groupId: topic, topics: [topic], handle });
  await client.publish({ topic, value: 'order' });
  await client.idle();
  expect(handle).toHaveBeenCalledOnce();
  // These tests restart a service many times in one process.
  return warnings.filter((warning) => !warning.startsWith('This process created and closed'));
}

export async function tablesWithoutColumns(pool: Pool): Promise<string[]> {
  const { rows } = await pool.query(`SELECT table_name FROM information_schema.tables WHERE table_schema = 'sendonce'
    EXCEPT SELECT table_name FROM information_schema.columns ORDER BY 1`);
  return rows.map((row) => row.table_name);
}
