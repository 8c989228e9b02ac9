/** The ways in which a test file gets a database, and each of its tests an empty Kafka and a client. */
import { PGlite } from '@electric-sql/pglite';
import { type Client, createClient } from '@sendonce/client';
import { createMemoryCluster, type MemoryCluster } from '@sendonce/transport-memory';

export interface TestRun {
  readonly kafka: MemoryCluster;
  readonly sendonce: Client;
  readonly postgres: { query(sql: string): Promise<{ readonly rows: readonly unknown[] }> };
  idle(): Promise<void>;
}

/** Does what a test file does once. The result does what it does between two tests, which includes closing the last test's client. */
type SetUp = () => Promise<() => Promise<TestRun>>;

const topics = { orders: { partitions: 6 }, invoices: {}, 'billing.dlq': {} };
const migration = 'CREATE TABLE invoices (id text, total int)';
const options = { rerunHandlers: true, maxTransactionMs: 10_000, logger: () => {} };

async function withBed(place: 'server' | 'pglite'): ReturnType<SetUp> {
  // The commit of `--before` may lack this package.
  const { createTestBed } = await import('@sendonce/testing');
  const bed = place === 'server' ? createTestBed({ topics }) : createTestBed({ topics, postgres: PGlite });
  const postgres = await bed.database();
  const queryable: TestRun['postgres'] = postgres;
  await queryable.query(migration);
  return async () => {
    await bed.reset();
    const sendonce = await bed.client({ ...options, postgres });
    return { kafka: bed.kafka, sendonce, postgres, idle: () => bed.idle() };
  };
}

async function handWritten(): ReturnType<SetUp> {
  const postgres = new PGlite();
  await postgres.query(migration);
  let last: Client | null = null;
  return async () => {
    await last?.close();
    await postgres.query('TRUNCATE invoices');
    const kafka = createMemoryCluster({ topics });
    const schema = `test_${crypto.randomUUID().slice(0, 8)}`;
    const sendonce = await createClient({ ...options, kafka, postgres, schema });
    last = sendonce;
    return { kafka, sendonce, postgres, idle: () => sendonce.idle({ failFast: true }) };
  };
}

export const setUps = {
  'Test bed on Postgres': () => withBed('server'),
  'Test bed on PGlite': () => withBed('pglite'),
  'Hand-written on PGlite': handWritten,
} satisfies Record<string, SetUp>;

export type SetUpName = keyof typeof setUps;
