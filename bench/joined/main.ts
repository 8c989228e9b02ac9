/**
 * The CPU time of an event, by how its handler reaches the transaction, beside another clone:
 *
 *   npm run joined -w bench -- --before ../other-clone [--turns 40] [--statements 3]
 *
 * Each handler sends that many statements to a real Postgres, and publishes an event. The broker is in memory, and its time counts too.
 */
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { startPostgres } from '@sendonce/test-services/databases';
import { clientsOf } from '../side-by-side/builds.ts';
import { TurnTaker, tableHead, tableRow } from '../side-by-side/turns.ts';
import { type Cost, ways } from './ways.ts';

const { values } = parseArgs({
  options: {
    before: { type: 'string' },
    turns: { type: 'string', default: '40' },
    statements: { type: 'string', default: '3' },
  },
});
const turns = Number(values.turns);
if (!(turns >= 1)) throw new RangeError(`--turns must be a positive number, not ${values.turns}.`);
const statements = Number(values.statements);
if (!Number.isInteger(statements / 3) || statements < 3)
  throw new RangeError(`--statements must be a multiple of 3, not ${values.statements}.`);
if (values.before === undefined) throw new RangeError('--before must name another clone.');

const [warmUpTurns, eventsPerTurn] = [20, Math.ceil(450 / statements)];
const median = (figures: readonly number[]): number => figures.toSorted((a, b) => a - b)[figures.length >> 1]!;
const service = fileURLToPath(new URL('./service.ts', import.meta.url));
const postgres = await startPostgres({ own: true });
try {
  console.log(tableHead(['Way', 'CPU µs/event', 'before', 'now / before']));
  for (const way of Object.keys(ways)) {
    using running = new DisposableStack();
    const sides: { readonly taker: TurnTaker<Cost>; readonly costs: number[] }[] = [];
    for (const { nodeFlags } of clientsOf(['sendonce'], values)) {
      const taker = await TurnTaker.start<Cost>([
        process.execPath,
        ...nodeFlags,
        service,
        way,
        postgres.url,
        values.statements,
      ]);
      sides.push({ taker: running.use(taker), costs: [] });
    }
    for (let turn = -warmUpTurns; turn < turns; turn++)
      for (const side of turn % 2 === 0 ? sides : sides.toReversed()) {
        const { cpuUs } = await side.taker.measure(eventsPerTurn);
        if (turn >= 0) side.costs.push(cpuUs);
      }
    const [before, now] = sides.map(({ costs }) => costs) as [number[], number[]];
    const ratio = median(now.map((cost, turn) => cost / before[turn]!));
    console.log(tableRow([way, median(now).toFixed(0), median(before).toFixed(0), ratio.toFixed(2)]));
  }
} finally {
  await postgres.close();
}
