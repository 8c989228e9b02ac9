/** The deduplicator beside the bare statement, in turns on the same server. `consumer` compares whole consumers on Kafka and Redis. */
import { startKafka } from '@sendonce/test-services';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { argumentsOr } from '../../tests/arguments.ts';
import { buildOptions } from '../side-by-side/builds.ts';
import { benchConsumers } from './consumers.ts';
import { benchPostgres, curve, retentionCost } from './postgres.ts';
import { benchRedis } from './redis.ts';
import { printRatios, printTable } from './report.ts';

const usage =
  'usage: npm run dedup -w bench -- [statements] [retention] [curve] [redis] [consumer] [--events 90000] [--warm-up 40000] [--only WORKLOAD;MODE] [--package FOLDER] [--before FOLDER] [SECONDS_PER_CASE [MOST_STORED_KEYS]]';
const { values, positionals: args } = argumentsOr(usage, {
  allowPositionals: true,
  options: {
    ...buildOptions,
    events: { type: 'string', default: '90000' },
    'warm-up': { type: 'string', default: '40000' },
    only: { type: 'string' },
  },
});
const [seconds = 5, mostStored = 1_000_000] = args.map(Number).filter(Number.isFinite);
const names = args.filter((arg) => !Number.isFinite(Number(arg)));
const wanted = (name: string): boolean => names.length === 0 || names.includes(name);

if (wanted('statements') || wanted('retention') || wanted('curve')) {
  await using service = await startPostgres({
    settings: { fsync: 'on', shared_buffers: '1GB', max_wal_size: '8GB', checkpoint_timeout: '30min' },
  });
  const { url } = service;
  if (wanted('statements')) printRatios('Postgres', await benchPostgres(url, seconds));
  if (wanted('retention')) printTable('Retention while inserts run', await retentionCost(url, seconds));
  if (wanted('curve')) printTable('By stored keys, batches of 500', await curve(url, seconds, mostStored));
}
if (wanted('redis')) {
  await using service = await startRedis({ own: true });
  printRatios('Redis', await benchRedis(service.url, seconds));
}
if (wanted('consumer')) {
  await using kafka = await startKafka();
  await using service = await startRedis({ own: true });
  const sizes = { events: Number(values.events), warmUp: Number(values['warm-up']) };
  const rows = await benchConsumers(kafka.bootstrap, service.url, sizes, values, values.only?.split(';'));
  printTable('Consumers with Redis, events a second', rows);
}
