/**
 * What one instance without events costs, beside earlier releases. All run at the same time, each with a Postgres of its own:
 *
 *   npm run idle -w bench [-- --releases 3a2cdc08 --seconds 120 --pgbouncer]
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { checkOutRelease } from '@sendonce/test-services/releases';
import { countsOf } from '../outbox/measuring.ts';
import { TurnTaker, tableHead, tableRow, withPackagesOf } from '../side-by-side/turns.ts';
import type { IdleCosts } from './idle-service.ts';

const { values } = parseArgs({
  options: {
    releases: { type: 'string' },
    seconds: { type: 'string', default: '120' },
    pgbouncer: { type: 'boolean', default: false },
  },
});
const { seconds } = countsOf(values, ['seconds']);
const thirtyDaysInSeconds = 30 * 86_400;

await using running = new AsyncDisposableStack();
const kafka = running.use(await startKafka());

async function start(name: string, nodeOptions: readonly string[]): Promise<TurnTaker<IdleCosts>> {
  const postgres = running.use(await startPostgres({ settings: { autovacuum: 'off' } }));
  const url = values.pgbouncer ? await postgres.startPgBouncer() : postgres.url;
  await kafka.createTopic({ topic: name, partitions: 1 });
  const program = [join(import.meta.dirname, 'idle-service.ts'), name, kafka.bootstrap.join(), url, postgres.url];
  return running.use(
    await TurnTaker.start([process.execPath, '--conditions=@sendonce/source', ...nodeOptions, ...program]),
  );
}

const releases = values.releases?.split(',') ?? [];
const services = await Promise.all([
  ...releases.map((commit) => {
    const { tree } = running.adopt(checkOutRelease(commit), (release) => release.remove());
    return start(commit, withPackagesOf(tree));
  }),
  start('current', []),
]);
const results = await Promise.all(services.map((service) => service.measure(seconds * 1_000)));

console.log(tableHead(['Version', 'GB from Postgres in 30 days', 'Round trips a minute', 'Node ms', 'Postgres ms']));
for (const [index, costs] of results.entries()) {
  const perMinute = [costs.roundTrips, costs.nodeCpuSeconds * 1_000, costs.postgresCpuSeconds * 1_000].map((total) =>
    ((total * 60) / costs.seconds).toFixed(0),
  );
  const gigabytes = ((costs.receivedBytes / costs.seconds) * thirtyDaysInSeconds) / 1e9;
  console.log(tableRow([releases[index] ?? 'current', gigabytes.toFixed(1), ...perMinute]));
}
