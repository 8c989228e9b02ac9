/** One instance of `idle.ts`: a client with default options and one consumer, which gets no events. */
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@sendonce/client';
import pg from 'pg';
import { type Costs, connectObserver, Meter } from '../payments/meter.ts';
import { serveTurns } from '../side-by-side/turns.ts';

export interface IdleCosts extends Costs {
  /** What Postgres has sent, without TLS. */
  readonly receivedBytes: number;
}

/** By then, the relay has slowed down, and the pool has closed the connections of the start. */
const settlingMs = 20_000;

const [topic, brokers, url, serverUrl] = process.argv.slice(2) as [string, string, string, string];
const meter = new Meter(await connectObserver(serverUrl), 'server');
const pool = meter.watch(new pg.Pool({ connectionString: url }));
let receivedBytes = 0;
pool.on('connect', ({ connection }) => {
  (connection.stream as Socket).on('data', ({ length }) => {
    receivedBytes += length;
  });
});
const sendonce = await createClient({ kafka: { brokers: brokers.split(',') }, postgres: pool, logger() {} });
await (await sendonce.consume({ groupId: topic, topics: [topic], handle() {} })).ready();
await sleep(settlingMs);
await serveTurns(async (durationMs: number): Promise<IdleCosts> => {
  receivedBytes = 0;
  return { ...(await meter.measure(() => sleep(durationMs))), receivedBytes };
});
