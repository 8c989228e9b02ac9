import { parseArgs } from 'node:util';
import { Coverage } from '../coverage.ts';
import { consumingModes } from './plan.ts';
import { runConsumingSeed } from './run-seed.ts';

// Runs a consumer group under random faults. `consumingModes` in plan.ts describes each mode. In the modes with faults, `health()` must
// explain each standstill (rule H1), and the cause and lag that it gives must match the simulation's state.
//
// The `operations` mode, which is the default, adds redeploys with changed subscriptions, static members, added partitions, log truncation,
// late commits, database failover, recreated topics and expiring offsets. Every record of the final log must have an
// outcome, and exactly one effect where the handler uses transactions or the database. It does not generate retry
// topics, `seek()`, retention, transaction version 1 or Redis. `--wire` uses the Kafka transport. It allows for two
// known limits: a static member fenced by its predecessor's late JoinGroup is restarted, and a truncation below an
// offset that only the database has goes unnoticed.

/** `npm run consuming -w tests/simulation -- --mode operations --from 0 --seeds 100 [--wire]`, or `--seed 7 [--variant 1]` for one with its trace. */
const { values } = parseArgs({
  options: {
    mode: { type: 'string', default: 'operations' },
    from: { type: 'string', default: '0' },
    seeds: { type: 'string', default: '100' },
    seed: { type: 'string' },
    variant: { type: 'string', default: '0' },
    wire: { type: 'boolean', default: false },
  },
});
const mode = consumingModes.find((each) => each === values.mode);
if (mode === undefined) throw new Error(`--mode must be one of ${consumingModes.join(', ')}, not "${values.mode}"`);
if (values.seed !== undefined) {
  const { trace, violations } = await runConsumingSeed(Number(values.seed), mode, {
    isTraced: true,
    variant: Number(values.variant),
    isOnWire: values.wire,
  });
  console.log(trace.join('\n'));
  process.exitCode = violations.length === 0 ? 0 : 1;
} else {
  // Only the trace of a single seed shows where an error was made.
  Error.stackTraceLimit = 0;
  const coverage = new Coverage();
  const failed: number[] = [];
  for (let seed = Number(values.from); seed < Number(values.from) + Number(values.seeds); seed++) {
    const result = await runConsumingSeed(seed, mode, { isOnWire: values.wire });
    coverage.merge(result.coverage.counts);
    for (const { property, message } of result.violations.slice(0, 3))
      console.log(`seed ${seed}: ${property}: ${message}`);
    if (result.violations.length > 0) failed.push(seed);
  }
  for (const [what, times] of [...coverage.counts].sort()) console.log(`${String(times).padStart(9)}  ${what}`);
  console.log(`${failed.length} of ${values.seeds} seeds failed`);
  process.exitCode = failed.length === 0 ? 0 : 1;
}
