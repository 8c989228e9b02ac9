/**
 * Clients side by side on one real cluster, each in a process of its own:
 *
 *   npm run bench:kafka -- [--seconds 5] [--rounds 3] [--loads 2000,10,1,5000/s,enqueue] [--only NAME,NAME] [--value-bytes 100] [--tls]
 *                          [--compression zstd|lz4] [--brokers 3] [--partitions 100] [--round-trips 0,2,20] [--warm-up 20] [--discard]
 *                          [--before FOLDER]
 *
 * The brokers are warmed up first. In each round the clients start anew, warm up, and take turns of a second, so that whatever else the
 * machine does disturbs all alike. Figures are the medians of all turns. With three brokers, topics have three replicas.
 *
 * `--round-trips` adds that many milliseconds through a proxy. `--discard` replaces Kafka with a program that responds and throws the records
 * away, so that only the client limits. `--before` adds the sendonce of another clone of this repository, after its `npm ci`.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { TurnTaker, withPackagesOf } from '../side-by-side/turns.ts';
import { bars } from './bars.ts';
import { BatchCounter, cpuSeconds } from './broker-work.ts';
import { DelayingProxy } from './delaying-proxy.ts';
import type { Figures, Load } from './load.ts';
import { head, linesOf, type Row, summaryOf } from './report.ts';
import { Runners } from './runners.ts';
import { subjects } from './subjects.ts';
import { startDiscardTarget, startKafkaTarget } from './target.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '5' },
    rounds: { type: 'string', default: '3' },
    'value-bytes': { type: 'string', default: '100' },
    loads: { type: 'string', default: '2000,10,1,5000/s,enqueue' },
    only: { type: 'string' },
    tls: { type: 'boolean', default: false },
    compression: { type: 'string' },
    brokers: { type: 'string', default: '1' },
    partitions: { type: 'string', default: '1' },
    'round-trips': { type: 'string' },
    'warm-up': { type: 'string', default: '20' },
    before: { type: 'string' },
    discard: { type: 'boolean', default: false },
  },
});
const { seconds, tls, compression, before } = values;
const rounds = Number(values.rounds);
const [valueBytes, partitions] = [Number(values['value-bytes']), Number(values.partitions)];
const brokers = values.brokers === '3' ? 3 : 1;
if (compression !== undefined && compression !== 'zstd' && compression !== 'lz4')
  throw new Error('--compression takes zstd or lz4.');
const roundTrips = values['round-trips']?.split(',').map(Number);
if (roundTrips !== undefined && (tls || values.discard)) throw new Error('--round-trips excludes --tls and --discard.');
const wanted = values.only?.split(',');
const isWanted = (name: string): boolean =>
  (wanted === undefined || wanted.includes(name)) && (!values.discard || name === 'probe' || name === 'sendonce');
const loads = values.loads.split(',') as Load[];

using proxy = roundTrips && (await DelayingProxy.start(brokers));
await using target = await (values.discard
  ? startDiscardTarget()
  : startKafkaTarget({ brokers, partitions, tls, proxy }));
const folder = mkdtempSync(join(tmpdir(), 'bench-kafka-'));
const caFile = join(folder, 'ca.pem');
if (target.ca !== undefined) writeFileSync(caFile, target.ca);
const runners = new Runners({
  target,
  folder,
  seconds,
  valueBytes,
  partitions,
  compression,
  caFile: target.ca === undefined ? undefined : caFile,
});

/** Each JavaScript client's command, if it supports the load. The probe knows one partition, no codec and no fixed rate. */
function commandsOf(topic: string, load: Load): [name: string, command: string[]][] {
  const commands: [string, string[]][] = [];
  if (partitions === 1 && compression === undefined && !load.endsWith('/s') && isWanted('probe')) {
    commands.push(['probe', runners.probeCommand(topic, load)]);
  }
  for (const name of Object.keys(subjects).filter(isWanted)) {
    const canDo = name === 'sendonce' || (load !== 'enqueue' && compression === undefined);
    if (canDo) commands.push([name, runners.subjectCommand(name, topic, load)]);
  }
  if (before !== undefined) {
    commands.push(['before', runners.subjectCommand('sendonce', topic, load, withPackagesOf(before))]);
  }
  return commands;
}

/** So far behind under heavy load that their turns overrun by seconds, and a second round would change nothing. */
const slowClients = new Set(['kafkajs', 'platformatic']);

/** Runs one round, and passes on each turn with the brokers' share of its cost. */
async function runRound(topic: string, load: Load, round: number, report: (name: string, turn: Row) => void) {
  using running = new DisposableStack();
  const clients: [string, TurnTaker<Figures>][] = [];
  for (const [name, command] of commandsOf(topic, load)) {
    if (round === 0 || !slowClients.has(name)) clients.push([name, running.use(await TurnTaker.start(command))]);
  }
  const batches = target.kafka && new BatchCounter(target.kafka.logDir(1), topic);
  batches?.recordsPerBatch();
  for (let turn = 0; turn < Number(seconds); turn++) {
    // Always in the same order: going back and forth would give the first and the last two turns in a row, which favours them.
    for (const [name, client] of clients) {
      const [cpuBefore, startedMs] = [cpuSeconds(target.pids), performance.now()];
      const figures = await client.measure(1_000);
      const records = (figures.recordsPerSecond * (performance.now() - startedMs)) / 1_000;
      const brokerCpuNsPerRecord = ((cpuSeconds(target.pids) - cpuBefore) * 1e9) / records;
      report(name, { ...figures, brokerCpuNsPerRecord, recordsPerBatch: batches?.recordsPerBatch() ?? Number.NaN });
    }
  }
  if (load !== 'enqueue' || tls) return;
  if (runners.hasGo && isWanted('franz-go')) report('franz-go', await runners.franzGo(topic));
  if (round === 0 && isWanted('java')) report('java', await runners.java(topic));
}

let topics = 0;
function withNewTopic(use: (topic: string) => Promise<unknown>): Promise<unknown> {
  const topic = `bench${topics++}`;
  return target.withTopic(topic, () => use(topic));
}

/** The JVM compiles the brokers' request paths only after many requests, which few callers send fastest. */
async function warmUpBrokers(topic: string): Promise<void> {
  using client = await TurnTaker.start(runners.subjectCommand('sendonce', topic, '200'));
  await client.measure(Number(values['warm-up']) * 1_000);
}

async function compareClients(): Promise<void> {
  console.log(head);
  const rowsByLoad = new Map<Load, Map<string, Row>>();
  for (const load of loads) {
    const turns = new Map<string, Row[]>();
    const report = (name: string, turn: Row): void => void turns.set(name, [...(turns.get(name) ?? []), turn]);
    for (let round = 0; round < rounds; round++) await withNewTopic((topic) => runRound(topic, load, round, report));
    const rows = new Map(Array.from(turns, ([name, each]) => [name, summaryOf(each)]));
    rowsByLoad.set(load, rows);
    console.log(linesOf(load, rows).join('\n'));
  }
  console.log(`\n${bars(rowsByLoad, brokers).join('\n')}`);
}

const what = [
  `Node ${process.version}`,
  `values of ${valueBytes} bytes`,
  target.name,
  `${partitions} partition${partitions > 1 ? 's' : ''}`,
  ...(tls ? ['TLS'] : []),
  ...(compression === undefined ? [] : [compression]),
  `medians of ${rounds} times ${seconds} s, acks all, idempotence on`,
];
console.log(`${what.join(', ')}\n`);
try {
  if (!values.discard) await withNewTopic(warmUpBrokers);
  for (const roundTripMs of roundTrips ?? [0]) {
    if (proxy !== undefined) {
      proxy.roundTripMs = roundTripMs;
      console.log(`\nRound trip: ${roundTripMs} ms\n`);
    }
    await compareClients();
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}
