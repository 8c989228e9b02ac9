/**
 * Consumers side by side on one real broker, each in a process of its own, with default options:
 *
 *   npm run bench:consume -- [--partitions 1,100] [--value-bytes 100,1024] [--mebibytes 1000] [--seconds 3] [--rounds 3] [--only NAME;NAME]
 *
 * All read the same topics from their beginning, by turns, and the best half second of each counts.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { startKafka } from '@sendonce/test-services';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { argumentsOr } from '../../tests/arguments.ts';
import { clientNames, memberCommand } from './member-command.ts';
import type { ConsumeSetup } from './subjects.ts';

const run = promisify(execFile);
const clientTimeoutMs = 60_000;
const recordsPerTurn = 1_000;
const mebibyte = 1024 * 1024;

const usage =
  'usage: npm run bench:consume -- [--partitions 1,100] [--value-bytes 100,1024] [--mebibytes 1000] [--seconds 3] [--rounds 3] [--only NAME;NAME]';
const { values } = argumentsOr(usage, {
  options: {
    partitions: { type: 'string', default: '1,100' },
    'value-bytes': { type: 'string', default: '100,1024' },
    mebibytes: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string' },
  },
});
const numbersOf = (list: string): number[] => list.split(',').map(Number);
const names = values.only?.split(';') ?? clientNames;

await using kafka = await startKafka({ brokers: 1, jvmArgs: ['-Xms1g', '-Xmx1g', '-XX:+UseG1GC'] });
const { bootstrap } = kafka;
const count = new Intl.NumberFormat('en');

async function fill(topic: string, partitions: number, valueBytes: number): Promise<number> {
  await kafka.createTopic({ topic, partitions, replicationFactor: 1 });
  await using producer = await createProducer({ transport: createKafkaTransport({ brokers: bootstrap }) });
  const value = Buffer.alloc(valueBytes, 'payment ');
  const messages = Math.round((Number(values.mebibytes) * mebibyte) / valueBytes);
  for (let sent = 0; sent < messages; sent++) {
    if (!producer.enqueue({ topic, partition: sent % partitions, value })) await producer.ready();
    if (sent % recordsPerTurn === 0) await new Promise((resolve) => setImmediate(resolve));
  }
  await producer.flush();
  return messages;
}

interface Figures {
  readonly messagesPerSecond: number;
  readonly cpuNsPerMessage: number;
  /** The process's peak resident memory. */
  readonly rssMiB: number;
}

/** `null`: it failed, and has said why. */
async function measure(name: string, setup: ConsumeSetup): Promise<Figures | null> {
  try {
    const { command, args } = await memberCommand(name, setup, Number(values.seconds));
    const { stdout } = await run(command, args, { timeout: clientTimeoutMs });
    return JSON.parse(stdout.trim().split('\n').at(-1)!) as Figures;
  } catch (error) {
    const { stderr = '', message } = error as { readonly stderr?: string; readonly message: string };
    console.error(stderr || message);
    return null;
  }
}

/** The best round of each client that did not fail in all. */
async function byTurns(topic: string): Promise<Map<string, Figures>> {
  const best = new Map<string, Figures>();
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [index, name] of names.entries()) {
      const figures = await measure(name, { bootstrap, topic, groupId: `${topic}-${round}-${index}` });
      console.error(`  ${name}: ${cellOf(figures)}`);
      if (figures !== null && figures.messagesPerSecond > (best.get(name)?.messagesPerSecond ?? 0))
        best.set(name, figures);
    }
  }
  return best;
}

const cellOf = (figures: Figures | null): string =>
  figures === null
    ? 'failed'
    : `${count.format(figures.messagesPerSecond)} (${count.format(figures.cpuNsPerMessage)} ns, ${count.format(figures.rssMiB)} MiB)`;

const cases: string[] = [];
const rows = new Map<string, string[]>(names.map((name) => [name, []]));
for (const valueBytes of numbersOf(values['value-bytes'])) {
  for (const partitions of numbersOf(values.partitions)) {
    const topic = `bench-consume-${valueBytes}-${partitions}`;
    const messages = await fill(topic, partitions, valueBytes);
    cases.push(`${valueBytes} bytes, ${partitions} partition${partitions > 1 ? 's' : ''}`);
    console.error(`${cases.at(-1)}: ${count.format(messages)} messages`);
    const best = await byTurns(topic);
    for (const [name, cells] of rows) cells.push(cellOf(best.get(name) ?? null));
  }
}
console.log(`Node ${process.version}. Messages per second (processor time per message, peak memory of the process):\n`);
console.log(`| client | ${cases.join(' | ')} |\n| --- |${' ---: |'.repeat(cases.length)}`);
for (const [name, cells] of rows) console.log(`| ${name} | ${cells.join(' | ')} |`);
