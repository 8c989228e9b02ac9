/**
 * The reference broker as a program and a real Kafka, with the same clients, each in a process of its own, by turns:
 *
 *   npm run build && npm run bench:broker -- [--seconds 3] [--rounds 2] [--write]
 *
 * What counts: how long after its start a broker has acknowledged the first record, how many records a second each client gets through, and
 * what the broker's process holds after a million records. Says at the end which goals hold. `--write` puts all of it into the docs.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs, promisify } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { cacheFolder, provideGo, providePythonClient } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import type { SubjectSetup } from '../kafka/subjects.ts';
import { startKafkaTarget } from '../kafka/target.ts';
import { overall, ratioText, type Speed, takeTurns } from '../side-by-side/turns.ts';
import { withTable } from './pages.ts';

const { values: options } = parseArgs({
  options: {
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '2' },
    write: { type: 'boolean', default: false },
  },
});
const topic = 'bench';
const valueBytes = 100;
const callers = 2_000;
const clients = ['kafkajs', 'kafka-ts', 'sendonce'] as const;
const programFile = join(import.meta.dirname, '../../packages/transport-memory/dist/bin/transport-memory.js');

interface RunningBroker extends AsyncDisposable {
  readonly bootstrap: readonly string[];
  readonly pid: number;
}

/** A program whose first line ends with its address. */
async function startListening(program: string, args: readonly string[]): Promise<RunningBroker> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [line] = (await once(createInterface(child.stdout), 'line')) as [string];
  return {
    bootstrap: [line.split(' ').at(-1)!],
    pid: child.pid!,
    [Symbol.asyncDispose]: async () => {
      const ended = once(child, 'exit');
      child.kill('SIGINT');
      await ended;
    },
  };
}

const startProgram = (...args: string[]) =>
  startListening(process.execPath, [programFile, '--topic', topic, '--port', '0', ...args]);

async function startRealKafka(): Promise<RunningBroker> {
  const target = await startKafkaTarget({ brokers: 1, partitions: 1, tls: false });
  await target.kafka!.createTopic({ topic });
  return {
    bootstrap: target.bootstrap,
    pid: target.pids[0]!,
    [Symbol.asyncDispose]: () => target[Symbol.asyncDispose](),
  };
}

const producerOf = ({ bootstrap }: RunningBroker) =>
  createProducer({
    transport: createKafkaTransport({ brokers: bootstrap, clientId: 'bench' }),
    logger: { info: () => {}, warn: () => {} },
  });

interface Start {
  readonly ms: number;
  readonly mib: number;
}

/** The best of some starts: what else the machine does only adds to them. */
async function best(startOnce: () => Promise<Start>): Promise<Start> {
  const starts: Start[] = [];
  for (let attempt = 0; attempt < 5; attempt++) starts.push(await startOnce());
  return starts.reduce((one, other) => (other.ms < one.ms ? other : one));
}

async function startAndEnd(start: () => Promise<RunningBroker>): Promise<Start> {
  const { ms, broker } = await firstRecordMs(start);
  await using running = broker;
  return { ms, mib: heldMiB(running.pid) };
}

/** From the start of the broker to the first acknowledged record, of a client that is loaded already. */
async function firstRecordMs(start: () => Promise<RunningBroker>): Promise<{ ms: number; broker: RunningBroker }> {
  const startMs = performance.now();
  const broker = await start();
  const producer = await producerOf(broker);
  await producer.send({ topic, value: 'first' });
  const ms = performance.now() - startMs;
  await producer.close();
  return { ms, broker };
}

function commandOf(client: string, { bootstrap }: RunningBroker): string[] {
  const setup: SubjectSetup = { bootstrap, topic, valueBytes, partitions: 1 };
  const runner = join(import.meta.dirname, '../kafka/run-subject.ts');
  const flags = ['--conditions=@sendonce/source', '--disable-warning=TimeoutNegativeWarning'];
  return [process.execPath, ...flags, runner, client, JSON.stringify(setup), String(callers), options.seconds];
}

/** What the process holds after a million records, in MiB. */
async function heldAfterAMillion(broker: RunningBroker): Promise<number> {
  const producer = await producerOf(broker);
  const value = 'x'.repeat(valueBytes);
  for (let sent = 0; sent < 1_000_000; sent++) if (!producer.enqueue({ topic, value })) await producer.ready();
  await producer.flush();
  await producer.close();
  return heldMiB(broker.pid);
}

function heldMiB(pid: number): number {
  const [, kib] = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))!;
  return Number(kib) / 1024;
}

/** It lives in its client's process, which says when it has its first record. */
async function startMock(PYTHONPATH: string): Promise<Start> {
  const startMs = performance.now();
  const mock = spawn('python3', [join(import.meta.dirname, 'librdkafka_mock.py')], {
    env: { ...process.env, PYTHONPATH },
    stdio: ['pipe', 'pipe', 'ignore'],
  });
  await once(createInterface(mock.stdout), 'line');
  const start = { ms: performance.now() - startMs, mib: heldMiB(mock.pid!) };
  mock.stdin.end();
  return start;
}

const kfake = join(cacheFolder, 'kfake');
await promisify(execFile)(await provideGo(), ['build', '-o', kfake, '.'], { cwd: join(import.meta.dirname, 'kfake') });
const packages = await providePythonClient();
const program = await best(() => startAndEnd(startProgram));
const others = {
  kfake: await best(() => startAndEnd(() => startListening(kfake, []))),
  mock: await best(() => startMock(packages)),
};

// The first start on a machine downloads Kafka and writes an archive of its classes. Neither belongs to what a start costs.
await (await startRealKafka())[Symbol.asyncDispose]();
const { ms, broker: kafka } = await firstRecordMs(startRealKafka);
await using _ = kafka;
const real: Start = { ms, mib: heldMiB(kafka.pid) };
await using memory = await startProgram();

const count = (figure: number): string => Math.round(figure).toLocaleString('en');
const goals: [goal: string, holds: boolean][] = [['first record within 300 ms of the start', program.ms <= 300]];
const rows: string[] = [];
/** A row of the table, reported as soon as it is known. */
const report = (row: string): void => {
  rows.push(row);
  console.log(row);
};
report('| | Test broker | Kafka |');
report('| --- | ---: | ---: |');
report(`| start to first acknowledged record, ms | ${count(program.ms)} | ${count(real.ms)} |`);
report(`| memory at start, MiB | ${count(program.mib)} | ${count(real.mib)} |`);
for (const client of clients) {
  const commands = [memory, kafka].map((broker) => commandOf(client, broker));
  const speeds: Speed[][] = [];
  while (speeds.length < Number(options.rounds)) speeds.push(await takeTurns(commands, Number(options.seconds)));
  const rateOf = (index: number) => overall(speeds.map((round) => round[index]!)).recordsPerSecond;
  const rates = { memory: rateOf(0), kafka: rateOf(1) };
  report(`| ${client}, ${count(callers)} callers, records/s | ${count(rates.memory)} | ${count(rates.kafka)} |`);
  goals.push([
    `${client}: at least as fast as with a real broker: ${ratioText(speeds, 1)}`,
    rates.memory >= rates.kafka,
  ]);
}

const retentionMiB = 16;
await using fresh = await startProgram();
await using bounded = await startProgram('--retention-bytes', String(retentionMiB * 1024 * 1024));
const held = { memory: await heldAfterAMillion(fresh), bounded: await heldAfterAMillion(bounded) };
const heldByKafka = await heldAfterAMillion(kafka);
const afterTwo = await heldAfterAMillion(bounded);
report(
  `| memory after a million records of ${valueBytes} bytes, MiB | ${count(held.memory)} | ${count(heldByKafka)} |`,
);
report(`| the same with \`--retention-bytes\` of ${retentionMiB} MiB | ${count(held.bounded)} | |`);
report(`| and after another million | ${count(afterTwo)} | |\n`);
// What has gone is free when the engine comes to collect it.
goals.push(['retention bounds memory', afterTwo < held.bounded + 2 * retentionMiB]);

const row = (name: string, start: Start) => `| ${name} | ${count(start.ms)} ms | ${count(start.mib)} MiB |`;
report('| Other mock broker | First record | Memory |');
report('| --- | ---: | ---: |');
report(row('kfake (Go)', others.kfake));
report(row('librdkafka mock cluster', others.mock));
const goalLines = goals.map(([goal, holds]) => `${holds ? 'holds ' : 'MISSED'}  ${goal}`).join('\n');
console.log(goalLines);

if (options.write) {
  const page = join(import.meta.dirname, '../../docs/internals/benchmarks.md');
  const how = `Throughput over ${options.rounds} rounds of ${options.seconds} s, on ${availableParallelism()} cores (${cpus()[0]?.model}).`;
  writeFileSync(page, withTable(readFileSync(page, 'utf8'), 'broker', `${how}\n\n${rows.join('\n')}`));
}
