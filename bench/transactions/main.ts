/**
 * What a transaction costs: one after the other, by size, beside the same records without one, ours beside franz-go and Java's client, each in a
 * process of its own before one real broker.
 *
 *   npm run transactions -w bench -- [--seconds 2] [--rounds 3] [--sizes 1,10,100,1000] [--partitions 2] [--value-bytes 100]
 *                                 [--only sendonce,franz-go,java] [--before FOLDER]
 *
 * The clients take turns, as many times as there are rounds, and each round begins with another one. For each way and size the round with the
 * lowest median counts: what else the machine does then disturbs all of them alike. Before any of it the broker is warmed up. Takes four minutes.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cacheFolder, kafkaJars, provideGo } from '@sendonce/test-services';
import { argumentsOr } from '../../tests/arguments.ts';
import { startKafkaTarget } from '../kafka/target.ts';
import { sourceFlags } from '../side-by-side/builds.ts';
import { withPackagesOf } from '../side-by-side/turns.ts';
import { argumentsOf, inTurn, type Price, type PriceSetup, readPrices, type Way } from './work.ts';

const run = promisify(execFile);
const maxOutputBytes = 64 * 1024 * 1024;
const source = import.meta.dirname;
const usage =
  'usage: npm run transactions -w bench -- [--seconds 2] [--rounds 3] [--sizes 1,10,100,1000] [--partitions 2] [--value-bytes 100] [--only sendonce,franz-go,java] [--before FOLDER]';
const { values } = argumentsOr(usage, {
  options: {
    before: { type: 'string' },
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '3' },
    sizes: { type: 'string', default: '1,10,100,1000' },
    partitions: { type: 'string', default: '2' },
    'value-bytes': { type: 'string', default: '100' },
    only: { type: 'string', default: 'sendonce,franz-go,java' },
  },
});
const partitions = Number(values.partitions);
const sizes = values.sizes.split(',').map(Number);
const names = [...values.only.split(','), ...(values.before === undefined ? [] : ['before'])];

/** Built before anything is measured. */
const commands: Readonly<Record<string, () => Promise<readonly [program: string, ...args: string[]]>>> = {
  sendonce: async () => [process.execPath, ...sourceFlags, join(source, 'sendonce.ts')],
  before: async () => [
    process.execPath,
    ...sourceFlags,
    ...withPackagesOf(values.before!),
    join(source, 'sendonce.ts'),
  ],
  'franz-go': async () => {
    const binary = join(cacheFolder, 'franz-go-price');
    const cwd = join(source, '..', 'kafka', 'franz-go');
    await run(await provideGo(), ['build', '-mod=mod', '-o', binary, './transactions'], { cwd });
    return [binary];
  },
  java: async () => ['java', '-cp', join(await kafkaJars(), '*'), join(source, 'Transactions.java')],
};

const prepared: [name: string, command: readonly [string, ...string[]]][] = [];
for (const name of names) prepared.push([name, await commands[name]!()]);
const best = new Map<string, Price>();
const keyOf = (name: string, way: Way, size: number): string => `${name} ${way} ${size}`;

await using target = await startKafkaTarget({ brokers: 1, partitions, tls: false });

async function measure(
  topic: string,
  [program, ...args]: readonly [string, ...string[]],
  more: Partial<PriceSetup> = {},
): Promise<Price[]> {
  const setup: PriceSetup = {
    bootstrap: target.bootstrap,
    topic,
    partitions,
    valueBytes: Number(values['value-bytes']),
    seconds: Number(values.seconds),
    sizes,
    ...more,
  };
  const { stdout } = await target.withTopic(topic, () =>
    run(program, [...args, ...argumentsOf(setup)], { maxBuffer: maxOutputBytes }),
  );
  return readPrices(stdout);
}

await measure('warm-up', prepared[0]![1], { seconds: 4, sizes: [sizes[0]!] });
for (let round = 0; round < Number(values.rounds); round++) {
  for (const [name, command] of inTurn(prepared, round)) {
    for (const price of await measure(`price-${name}-${round}`, command)) {
      const key = keyOf(name, price.way, price.size);
      if (price.medianMs < (best.get(key)?.medianMs ?? Number.POSITIVE_INFINITY)) best.set(key, price);
    }
  }
}

const inMs = new Intl.NumberFormat('en', { maximumFractionDigits: 1, minimumFractionDigits: 1 });
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const table = [
  '| Records per transaction | Client | Median ms | p99 ms | Records/s | Plain median ms | Plain records/s |',
  '| ---: | --- | ---: | ---: | ---: | ---: | ---: |',
];
for (const size of sizes) {
  for (const name of names) {
    const [transaction, plain] = [best.get(keyOf(name, 'transaction', size))!, best.get(keyOf(name, 'plain', size))!];
    const cells = [
      whole.format(size),
      name,
      inMs.format(transaction.medianMs),
      inMs.format(transaction.p99Ms),
      whole.format(transaction.recordsPerSecond),
      inMs.format(plain.medianMs),
      whole.format(plain.recordsPerSecond),
    ];
    table.push(`| ${cells.join(' | ')} |`);
  }
}
console.log(table.join('\n'));
