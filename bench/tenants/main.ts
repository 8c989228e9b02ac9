/**
 * How much a busy tenant and a dead endpoint delay the other tenants' webhooks:
 *
 *   npm run tenants -w bench -- [--before ../other-clone] [--seconds 8] [--turns 2] [--cpu-turns 20]
 *
 * Kafka and Redis are real, and the services take turns. The turns that measure CPU time come first, and warm the services up.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { startKafka } from '@sendonce/test-services';
import { startRedis } from '@sendonce/test-services/databases';
import { countsOf, quantile } from '../outbox/measuring.ts';
import { clientsOf } from '../side-by-side/builds.ts';
import { shown } from '../side-by-side/comparison.ts';
import { TurnTaker, tableHead, tableRow } from '../side-by-side/turns.ts';
import type { Figures, Turn } from './service.ts';

const { values } = parseArgs({
  options: {
    before: { type: 'string' },
    seconds: { type: 'string', default: '8' },
    turns: { type: 'string', default: '2' },
    'cpu-turns': { type: 'string', default: '20' },
  },
});
const { seconds, turns, 'cpu-turns': cpuTurns } = countsOf(values, ['seconds', 'turns', 'cpu-turns']);
const responseMs = 20;

await using kafka = await startKafka();
await using redis = await startRedis({ own: true });
await using endpoints = createServer(({ url }, response) => {
  if (url !== '/dead') setTimeout(() => response.end('{}'), responseMs);
});
await once(endpoints.listen(0, '127.0.0.1'), 'listening');
const service = fileURLToPath(new URL('./service.ts', import.meta.url));
const args = [String(kafka.bootstrap), redis.url, `http://127.0.0.1:${(endpoints.address() as AddressInfo).port}`];

using running = new DisposableStack();
const sides: { readonly name: string; readonly taker: TurnTaker<Figures, Turn> }[] = [];
for (const { name, nodeFlags } of clientsOf(['sendonce'], values))
  sides.push({ name, taker: running.use(await TurnTaker.start([process.execPath, ...nodeFlags, service, ...args])) });

/** Returns each side's figures of `count` turns. */
async function measure(load: Turn['load'], count: number): Promise<Figures[][]> {
  const figures = sides.map((): Figures[] => []);
  const order = [...sides.entries()];
  for (let turn = 0; turn < count; turn++)
    for (const [index, { taker }] of turn % 2 === 0 ? order : order.toReversed())
      figures[index]!.push(await taker.measure({ load, seconds }));
  return figures;
}

const p99Of = (figures: readonly Figures[]): number =>
  quantile(
    figures.flatMap(({ latenciesMs }) => latenciesMs),
    0.99,
  );

await measure('backlog', cpuTurns);
const backlog = await measure('backlog', cpuTurns);
const calm = await measure('calm', turns);
const troubled = await measure('troubled', turns);
console.log(tableHead(['Client', 'p99 ms, calm', 'p99 ms, troubled', 'Ratio', 'Node µs, no busy key']));
for (const [index, { name }] of sides.entries()) {
  const [calmMs, troubledMs] = [p99Of(calm[index]!), p99Of(troubled[index]!)];
  const costs = backlog[index]!.map(({ cpuUs }) => cpuUs);
  console.log(tableRow([name, ...[calmMs, troubledMs, troubledMs / calmMs, quantile(costs, 0.5)].map(shown)]));
}
