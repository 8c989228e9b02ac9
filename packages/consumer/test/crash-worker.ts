/**
 * A consumer process that dies. From its first message on it counts what it does: each statement to Postgres (KIND `sent`), or each
 * commit of offsets, before and after (KIND `offsets`). At the step that it was given it stands still, so that nothing of this process happens any more,
 * and says where. It does so at the end, too.
 *
 *   node test/crash-worker.ts BROKERS DATABASE TOPIC MESSAGES_PER_TRANSACTION KIND STEP
 */
import { writeSync } from 'node:fs';
import { flushCompileCache } from 'node:module';
import { createConsumer } from '@sendonce/consumer';
import { createDeduplicator } from '@sendonce/consumer-dedup';
import { postgresStore } from '@sendonce/consumer-dedup/postgres';
import type { ProtocolTransport } from '@sendonce/producer-core/transport';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import pg from 'pg';
import { applyPayment, optionsFor, paymentsFor } from './crash-consumer.ts';

// A process that is killed would not leave what it compiled for the next one (see scripts/run-tests.ts).
flushCompileCache();
const [brokers, connectionString, topic, shared, kind, step] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
  string,
  string,
];
const messagesPerTransaction = Number(shared);
const sent = paymentsFor(messagesPerTransaction);
let stepsLeft = Number(step);
let hasStarted = false;

function standStill(where: string): void {
  writeSync(1, `${where}\n`);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

function happened(what: string): void {
  if (hasStarted && what.startsWith(kind) && --stepsLeft === 0) standStill(what);
}

/** A statement that was sent is executed, whatever becomes of the process: where its response arrives makes no other point. */
class WatchedClient extends pg.Client {
  override query(...given: unknown[]): never {
    const response = (super.query as (...same: unknown[]) => unknown).apply(this, given);
    const sql = (given[0] as pg.QueryConfig).text ?? String(given[0]);
    happened(`sent ${/\bCOMMIT\b/.test(sql) ? 'COMMIT' : sql.slice(0, 20)}`);
    return response as never;
  }
}

const transport: ProtocolTransport = createKafkaTransport({ brokers: brokers.split(',') });
const request = transport.request.bind(transport);
transport.request = async (brokerId, api, body, options) => {
  if (api.name !== 'OffsetCommit') return request(brokerId, api, body, options);
  happened('offsets are about to be committed');
  const response = await request(brokerId, api, body, options);
  happened('offsets are committed');
  const committed = JSON.stringify(body, (_, value) => (typeof value === 'bigint' ? Number(value) : value));
  if (committed.includes(`"committedOffset":${sent.length}`)) standStill('the end');
  return response;
};

const store = postgresStore({ pool: new pg.Pool({ connectionString, Client: WatchedClient }) });
const onMessage = (): undefined => {
  hasStarted = true;
};
// A shared transaction claims its keys before `onMessage`, and after `decode`.
const decode = messagesPerTransaction > 1 ? (value: Buffer | null) => onMessage() ?? value : undefined;
const dedup = createDeduplicator({ store, namespace: topic, hooks: { onMessage } });
await dedup.ready();
await createConsumer({ ...optionsFor(topic), transport, dedup, decode, messagesPerTransaction, handle: applyPayment });
