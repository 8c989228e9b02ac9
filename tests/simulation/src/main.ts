import { parseArgs } from 'node:util';
import type { Focus, ProfileName, RunMode } from './plan.ts';
import { describeCoverage, describeFailure, describeResult } from './report.ts';
import { runSeed } from './run-seed.ts';
import { runRangeInThreads } from './seed-threads.ts';
import { runSlowSeed } from './slow/run-slow.ts';
import { runTransactionSeed } from './transactions/run-transactions.ts';

// Runs a producer on the in-memory broker, on virtual time. Each seed draws a cluster, a workload and faults.
//
// The checker verifies that:
// - the guarantees hold, at the reported offsets;
// - every send settles once, within `maxBlockMs` plus `deliveryTimeoutMs`;
// - in-flight limits hold, and retries are byte-identical;
// - sending recovers after the faults, without leaking memory or spans;
// - each replica's producer state matches its log.
//
// What the modes add:
// - `unclean`: unclean elections; only records that the cluster reports as lost may be missing
// - `by-name`: recreated topics without topic IDs; order is checked from when the producer notices
// - `wire`: the Kafka transport, over fragmented in-process streams
// - `transactions`: crashes, zombies, coordinator moves and version changes; each input must have exactly one output
// - `slow`: no faults, but latency, narrow links, quotas and pauses; every record must be delivered
//
// `withdrawals.ci.test.ts` adds outbox relays that share the producer, and lose their lease.
//
// Faults that no client can survive are excluded: invented sequence errors, a rejected request stored later, a dead
// process's late InitProducerId, and producer expiry while a batch is in flight.

const usage = `npm run producing -w tests/simulation -- [options]
  --seeds N            how many seeds to run (default 2000)
  --from N             the first one (default 0)
  --seed N             only this one; its trace too when it fails
  --trace              with --seed: its trace in any case
  --profile NAME       tutorial, kafka-4 or redpanda (default: drawn from the seed)
  --mode NAME          clean (default); unclean: replicas that are behind may lead; by-name: topics made
                       again, and requests that say their names only; wire: clean, with the transport
                       that ships, speaking Kafka's protocol; transactions; slow: no faults, only slowness
  --failures N         stop after so many failing seeds (default 10)`;

function wholeNumber(name: string, given: string): number {
  const value = Number(given);
  if (given === '' || !Number.isSafeInteger(value) || value < 0)
    throw new Error(`--${name} must be a whole number, not "${given}"`);
  return value;
}

function oneOf<T extends string>(name: string, given: string, names: readonly T[]): T {
  const found = names.find((each) => each === given);
  if (found === undefined) throw new Error(`--${name} must be ${names.join(' or ')}, not "${given}"`);
  return found;
}

const focusOn = (profile: ProfileName | undefined): Focus => (profile === undefined ? {} : { profile });

async function replay(
  seed: number,
  mode: RunMode,
  profile: ProfileName | undefined,
  traced: boolean,
): Promise<boolean> {
  const { violations, trace } =
    mode === 'transactions'
      ? await runTransactionSeed({ seed, profile, traced: true })
      : mode === 'slow'
        ? await runSlowSeed({ seed, traced: true })
        : await runSeed({ seed, mode, focus: focusOn(profile), traced: true });
  if (traced || violations.length > 0) console.log(trace.join('\n'));
  console.log(
    violations.length === 0 ? `seed ${seed}: every promise held` : describeFailure({ seed, violations }, mode, profile),
  );
  return violations.length === 0;
}

async function runMany(
  from: number,
  count: number,
  failuresMax: number,
  mode: RunMode,
  profile: ProfileName | undefined,
): Promise<boolean> {
  const startMs = performance.now();
  let shown = 0;
  const result = await runRangeInThreads({ from, count, mode, focus: focusOn(profile), failuresMax }, (seeds) => {
    if (seeds - shown < 5000) return;
    shown = seeds;
    console.log(`${seeds} seeds done`);
  });
  for (const failure of result.failed) console.log(`\n${describeFailure(failure, mode, profile)}`);
  console.log(describeCoverage(result.coverage, mode));
  console.log(`\n${describeResult(result, (performance.now() - startMs) / 1000)}`);
  return result.failed.length === 0;
}

async function main(): Promise<boolean> {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '2000' },
      from: { type: 'string', default: '0' },
      seed: { type: 'string' },
      trace: { type: 'boolean', default: false },
      profile: { type: 'string' },
      mode: { type: 'string', default: 'clean' },
      failures: { type: 'string', default: '10' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    console.log(usage);
    return true;
  }
  const mode = oneOf('mode', values.mode, ['clean', 'unclean', 'by-name', 'wire', 'transactions', 'slow']);
  const profile =
    values.profile === undefined ? undefined : oneOf('profile', values.profile, ['tutorial', 'kafka-4', 'redpanda']);
  if (values.seed !== undefined) return await replay(wholeNumber('seed', values.seed), mode, profile, values.trace);
  return await runMany(
    wholeNumber('from', values.from),
    wholeNumber('seeds', values.seeds),
    Math.max(1, wholeNumber('failures', values.failures)),
    mode,
    profile,
  );
}

try {
  if (!(await main())) process.exitCode = 1;
} catch (error) {
  console.error(`${error instanceof Error ? error.message : String(error)}\n\n${usage}`);
  process.exitCode = 2;
}
