/**
 * The whole path on a database with a history: full key tables that are much larger than `shared_buffers`, and an outbox that has had a
 * backlog. Each service has its own Postgres, since WAL, checkpoints and buffers belong to the server.
 *
 * The first change of a page after a checkpoint logs the whole page, so the ratio of stored keys to events per checkpoint decides the cost.
 * With a week's retention and a checkpoint every five minutes, that ratio is about 1,000 on average. Each turn here is one such interval.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { startPostgres } from '@sendonce/test-services/databases';
import pg from 'pg';
import { TurnTaker } from '../side-by-side/turns.ts';
import type { TurnFigures } from './load.ts';
import { printHead, printRow, sum, whole } from './report.ts';
import type { Request } from './run-subject.ts';
import { randomKeys } from './subjects.ts';

interface Plan {
  readonly keysPerTable: number;
  readonly warmUp: number;
  readonly turns: number;
  commandFor(name: string, topic: string, url: string): Promise<string[]>;
}

/** The first is the baseline. */
const cases = [
  { name: 'sendonce', age: 'new' },
  { name: 'sendonce', age: 'old' },
  { name: randomKeys, age: 'old' },
  { name: 'by hand', age: 'old' },
];
const settings = {
  // A late vacuum of the backlog would count as pages that the events have read.
  autovacuum: 'off',
  fsync: 'on',
  full_page_writes: 'on',
  track_commit_timestamp: 'on',
  shared_buffers: '16MB',
  max_wal_size: '8GB',
  checkpoint_timeout: '30min',
};
const intervalsPerTable = 1_000;
/** An idle backend reports its counts within ten seconds. */
const reportingMs = 11_000;
const selectCounts = `SELECT blks_read::float8 AS pages, (SELECT sum(pg_total_relation_size(relid)) / sum(n_tup_ins) FROM pg_stat_user_tables
  WHERE relname ~ '^(seen|sendonce_dedup_keys_.)$')::float8 AS "keyBytes" FROM pg_stat_database WHERE datname = current_database()`;

export async function measureOldDatabase({ keysPerTable, warmUp, turns, commandFor }: Plan): Promise<void> {
  const events = Math.ceil(keysPerTable / intervalsPerTable);
  await using running = new AsyncDisposableStack();
  const services = await Promise.all(
    cases.map(async ({ name, age }, index) => {
      const { url } = running.use(await startPostgres({ settings }));
      const admin = running.adopt(new pg.Client(url), (client) => client.end());
      await admin.connect();
      const command = await commandFor(name, `orders-${index}`, url);
      const taker = running.use(await TurnTaker.start<TurnFigures, Request>(command));
      await taker.measure({ ms: 0, events: 1, ...(age === 'old' && { keysPerTable }) });
      return { label: `${name}, ${age}`, admin, taker, figures: [] as TurnFigures[] };
    }),
  );

  /** Resolves to each server's counts after the turns. */
  async function takeTurns(count: number): Promise<{ pages: number; keyBytes: number }[]> {
    for (const service of services) service.figures = [];
    for (let turn = 0; turn < count; turn++) {
      for (const { admin, taker, figures } of turn % 2 === 0 ? services : services.toReversed()) {
        await admin.query('CHECKPOINT');
        figures.push(await taker.measure({ ms: 0, events }));
      }
    }
    await sleep(reportingMs);
    return Promise.all(services.map(async ({ admin }) => (await admin.query(selectCounts)).rows[0]));
  }

  const before = await takeTurns(warmUp);
  const after = await takeTurns(turns);
  const title = `An old database: twice ${whole(keysPerTable)} stored keys, a checkpoint every ${whole(events)} events`;
  printHead(title, ['WAL bytes', 'Pages read', 'Bytes per key']);
  for (const [index, { label, figures }] of services.entries()) {
    const { pages, keyBytes } = after[index]!;
    const total = sum(figures, 'events');
    printRow(label, figures, services[0]!.figures, [
      whole(sum(figures, 'walBytes') / total),
      ((pages - before[index]!.pages) / total).toFixed(2),
      whole(keyBytes),
    ]);
  }
}
