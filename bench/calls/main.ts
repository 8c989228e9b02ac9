/**
 * What a call adds to an event, in each store:
 *
 *   npm run calls -w bench -- [--turns 30] [--before ../other-clone]
 *
 * The provider responds at once, the handler does nothing else, and the broker is in memory. The services take turns.
 */

import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { startPostgres, startRedis } from '@sendonce/test-services/databases';
import { quantile } from '../outbox/measuring.ts';
import { clientsOf } from '../side-by-side/builds.ts';
import { TurnTaker, tableHead, tableRow } from '../side-by-side/turns.ts';
import type { Cost, Way } from './service.ts';

const { values } = parseArgs({ options: { before: { type: 'string' }, turns: { type: 'string', default: '30' } } });
const turns = Number(values.turns);
if (!(turns >= 1)) throw new RangeError(`--turns must be a positive number, not ${values.turns}.`);

const [warmUpTurns, eventsPerTurn] = [15, 200];
const ways: readonly Way[] = ['no call', 'call', 'call with rateLimit'];
const median = (figures: readonly number[]): string => quantile(figures, 0.5).toFixed(0);
const service = fileURLToPath(new URL('./service.ts', import.meta.url));
await using postgres = await startPostgres({ own: true });
await using redis = await startRedis({ own: true });
console.log(tableHead(['Store', 'Handler', 'Client', 'µs/event', 'Node CPU µs/event']));
for (const [store, { url }] of Object.entries({ Postgres: postgres, Redis: redis })) {
  using running = new DisposableStack();
  const sides: { readonly cells: string[]; readonly taker: TurnTaker<Cost>; readonly costs: Cost[] }[] = [];
  for (const way of ways) {
    for (const { name, nodeFlags } of clientsOf(['sendonce'], way === 'call with rateLimit' ? {} : values)) {
      const taker = await TurnTaker.start<Cost>([process.execPath, ...nodeFlags, service, way, url]);
      sides.push({ cells: [store, way, name], taker: running.use(taker), costs: [] });
    }
  }
  for (let turn = -warmUpTurns; turn < turns; turn++)
    for (const side of turn % 2 === 0 ? sides : sides.toReversed()) {
      const cost = await side.taker.measure(eventsPerTurn);
      if (turn >= 0) side.costs.push(cost);
    }
  for (const { cells, costs } of sides)
    console.log(
      tableRow([...cells, median(costs.map(({ elapsedUs }) => elapsedUs)), median(costs.map(({ cpuUs }) => cpuUs))]),
    );
}
