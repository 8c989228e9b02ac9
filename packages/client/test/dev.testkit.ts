import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type DevBroker, type DevBrokerOptions, loadDevBroker } from '@sendonce/transport-memory/program';
import type { Pool } from 'pg';
import { onTestFinished, vi } from 'vitest';

export async function identityOf(pool: Pool): Promise<string> {
  const sql = "SELECT system_identifier || '/' || current_database() AS id FROM pg_control_system()";
  return (await pool.query(sql)).rows[0].id;
}

/** Starts a development broker, and sets the variables as `sendonce dev` does, until the test ends. */
export async function underDev(
  database?: string,
  limits: Pick<DevBrokerOptions, 'keptBytes' | 'maxBytes'> = {},
): Promise<DevBroker> {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-dev-'));
  const password = 'made-up';
  const options = { file: join(folder, 'kafka'), port: 0, users: { sendonce: password }, ...limits };
  const broker = await (await loadDevBroker()).startDevBroker(options);
  const { brokers, clusterId } = broker;
  vi.stubEnv('KAFKA_BROKERS', brokers);
  vi.stubEnv('SENDONCE_DEV', JSON.stringify({ brokers, clusterId, password, database, ofLaterRelease: true }));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await broker[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });
  return broker;
}
