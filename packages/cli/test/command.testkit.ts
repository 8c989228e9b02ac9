import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createProducer } from '@sendonce/producer-core';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import type { PostgresService } from '@sendonce/test-services/databases';
import { Pool } from 'pg';
import { onTestFinished } from 'vitest';
import type { Finding } from '../src/doctor/finding.ts';
import { run } from '../src/index.ts';

export const logger = { info: () => {}, warn: () => {} };

export const sendonce = (args: string | string[], environment?: Record<string, string>, interrupt?: AbortSignal) =>
  outputOf(run, args, environment, interrupt);

/** Runs a program in this process, such as the command of an earlier release. */
export async function outputOf(
  program: typeof run,
  args: string | string[],
  environment: Record<string, string> = {},
  interrupt: AbortSignal = new AbortController().signal,
) {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const texts = Promise.all([text(stdout), text(stderr)]);
  const code = await program(typeof args === 'string' ? args.split(' ') : args, {
    environment,
    stdout,
    stderr,
    interrupt,
  });
  for (const stream of [stdout, stderr]) stream.end();
  const [out, err] = await texts;
  return { code, out, err };
}

/** `statuses` has each check's findings as `status subject,subject`. */
export async function doctor(args: string, environment: Record<string, string> = {}) {
  const { code, out, err } = await sendonce(`doctor --json ${args}`.trim(), environment);
  if (out === '') throw new Error(err);
  const { findings }: { findings: Finding[] } = JSON.parse(out);
  const statuses = Array.from(
    Map.groupBy(findings, ({ check }) => check),
    ([check, own]) => [check, own.map(({ status, subjects }) => `${status} ${subjects}`.trim()).join('; ')],
  );
  return { code, out, statuses: Object.fromEntries(statuses) as Record<string, string> };
}

/** As a service does that creates a producer for each request. */
export async function churn(createTransport: () => ProtocolTransport, topic: string): Promise<void> {
  for (let count = 0; count < 100; count++) {
    await using producer = await createProducer({ transport: createTransport(), logger });
    await producer.send({ topic, value: 'request' });
  }
}

export async function createDatabase(postgres: PostgresService, name: string) {
  const admin = new Pool({ connectionString: postgres.url });
  await admin.query(`CREATE DATABASE ${name}`).finally(() => admin.end());
  const url = postgres.url.replace(/postgres$/, name);
  const pool = new Pool({ connectionString: url });
  onTestFinished(() => pool.end());
  return { url, pool };
}
