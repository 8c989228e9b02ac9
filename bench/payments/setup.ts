import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import type * as Sdk from '@sendonce/client';
import pg from 'pg';
import { connectObserver, Meter } from './meter.ts';

/** What a service's process gets as its argument, in JSON. */
export interface Setup {
  readonly name: string;
  /** Of an empty database. */
  readonly url: string;
  /** The same database without a pooler or a delay, for the connection that is not counted. */
  readonly directUrl: string;
  readonly brokers: readonly string[];
  readonly topic: string;
  readonly partitions: number;
  /** The folder of the built package `sendonce`. */
  readonly sdk: string;
  /** The number of lines in each order. If there are any, publishers and consumers validate the order with its schema. */
  readonly lines?: number | undefined;
  /** Whether no other service uses this Postgres, so that all of the server's CPU time counts. */
  readonly ownsServer?: boolean | undefined;
  /** Under a light load, the number of instances in the process whose relays are on standby. Without it, the process has the active one. */
  readonly standbys?: number | undefined;
}

export const loadSdk = <Exports = typeof Sdk>(folder: string, entry = 'sendonce'): Exports =>
  createRequire(resolve(folder, 'package.json'))(entry);

export const createPool = (url: string): pg.Pool =>
  new pg.Pool({ connectionString: url, max: 20, idleTimeoutMillis: 0 });

/** In a service's process: its setup, its metered pool, and a connection that is not counted. */
export async function setUp(tables: string): Promise<Setup & { pool: pg.Pool; observer: pg.Client; meter: Meter }> {
  const setup = JSON.parse(process.argv[2]!) as Setup;
  const observer = await connectObserver(setup.directUrl);
  await observer.query(tables);
  const meter = new Meter(observer, setup.ownsServer ? 'server' : 'database');
  return { ...setup, pool: meter.watch(createPool(setup.url)), observer, meter };
}
