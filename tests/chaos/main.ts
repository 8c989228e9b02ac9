/**
 * Three real brokers behind a proxy that loses, cuts and delays, while they are frozen and killed; a producer sends through it;
 * then everything is read back and compared with what the producer reported.
 *
 *   npm run producing -w tests/chaos -- [--client sendonce|sendonce-kafkajs|kafkajs|kafka-ts|platformatic|franz-go] [--minutes 2] [--rate 100] [--seed 1] [--seeds 1]
 *                    [--request-timeout-ms N] [--json] [--out FILE] [--trace FILE]
 *
 * `--seeds 30` runs thirty chaos runs one after the other, with the seeds 1 to 30. `--out` adds a line of JSON to the file for each;
 * `npm run report -w tests/chaos` summarises them. `--trace` writes down each fault and each attempt. Exits with 1 when sendonce breaks its promise. Its
 * producer has telemetry on, with a span for each record and each attempt: one that does not end is a broken promise too.
 *
 * With `--transactions` the chaos run is another one: `transactions/main.ts`.
 */
import { appendFileSync } from 'node:fs';
import { argumentsOr } from '../arguments.ts';
import { clients } from './clients/index.ts';
import type { ChaosResult } from './results.ts';
import { runChaos, startChaosCluster } from './run.ts';
import { countSpans } from './span-count.ts';
import { Trace } from './trace.ts';

if (process.argv.includes('--transactions')) {
  await import('./transactions/main.ts');
  process.exit();
}

const usage = `usage: npm run producing -w tests/chaos -- [--client ${Object.keys(clients).join('|')}] [--minutes 2] [--rate 100] [--seed 1] [--seeds 1] [--request-timeout-ms N] [--json] [--out FILE] [--trace FILE]`;

const { values } = argumentsOr(usage, {
  options: {
    client: { type: 'string', default: 'sendonce' },
    minutes: { type: 'string', default: '2' },
    rate: { type: 'string', default: '100' },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    'request-timeout-ms': { type: 'string' },
    json: { type: 'boolean', default: false },
    out: { type: 'string' },
    trace: { type: 'string' },
  },
});
const { client, json, out } = values;
const [minutes, rate, firstSeed, seeds] = [values.minutes, values.rate, values.seed, values.seeds].map(Number) as [
  number,
  number,
  number,
  number,
];
const requestTimeoutMs = values['request-timeout-ms'] === undefined ? undefined : Number(values['request-timeout-ms']);
const isUsable =
  client in clients &&
  minutes > 0 &&
  rate > 0 &&
  Number.isInteger(firstSeed) &&
  seeds >= 1 &&
  (requestTimeoutMs ?? 1) > 0;
if (!isUsable) {
  console.error(usage);
  process.exit(2);
}

function print({ seed, audit, recoveryMs, acknowledgedPerSecond, spans, openSpans, faults }: ChaosResult): void {
  const { latencyMs, ...counts } = audit;
  console.log(`\n${client}, seed ${seed}`);
  console.table({
    ...counts,
    acknowledgedPerSecond,
    recoveryMs,
    spans,
    openSpans,
    ...Object.fromEntries(Object.entries(latencyMs).map(([name, ms]) => [`latency ${name} ms`, ms])),
  });
  console.table(faults);
}

let isBroken = false;
const trace = values.trace === undefined ? undefined : new Trace(values.trace);
await using cluster = await startChaosCluster();
for (let i = 0; i < seeds; i++) {
  const spans = countSpans();
  const options = { client, seed: firstSeed + i, minutes, rate, requestTimeoutMs };
  trace?.note(`seed ${options.seed}`);
  const report = await runChaos(cluster, { ...options, hooks: spans.hooks, trace });
  const openSpans = spans.started - spans.ended;
  const result: ChaosResult = {
    date: new Date().toISOString().slice(0, 10),
    ...options,
    ...report,
    spans: spans.started,
    openSpans,
  };
  const line = JSON.stringify(result);
  if (out !== undefined) appendFileSync(out, `${line}\n`);
  if (json) console.log(line);
  else print(result);
  const { duplicates, lost, disorder, wrongFates } = report.audit;
  if (client.startsWith('sendonce') && duplicates + lost + disorder + wrongFates + openSpans > 0) isBroken = true;
}
process.exitCode = isBroken ? 1 : 0;
