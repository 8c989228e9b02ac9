/** One service in a process, which measures when `main.ts` asks: `run-subject.ts NAME SETUP_AS_JSON`. */
import pg from 'pg';
import { serveTurns } from '../side-by-side/turns.ts';
import { Load, type Turn } from './load.ts';
import { businessTables, type ServiceParts } from './service.ts';
import { subjects } from './subjects.ts';

export interface Setup extends Pick<ServiceParts, 'brokers' | 'topic' | 'partitions'> {
  /** Of an empty database. */
  readonly url: string;
}

/** A turn, after which the service stores `addKeys` more keys. */
export type Request = Turn & { readonly addKeys?: number };

const [name = '', setup = ''] = process.argv.slice(2);
const { url, ...kafka } = JSON.parse(setup) as Setup;
const observer = new pg.Client(url);
await observer.connect();
await observer.query(businessTables);
const load = new Load(observer);
const pool = new pg.Pool({ connectionString: url, max: 20, idleTimeoutMillis: 0 });
const service = await subjects[name]!({ ...kafka, pool, book: load.book });
await serveTurns(async (request: Request) => {
  const figures = await load.measure(service, request);
  if (request.addKeys) await service.addKeys(request.addKeys);
  return figures;
});
