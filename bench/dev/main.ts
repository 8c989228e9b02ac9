/**
 * How long a developer waits for `sendonce dev`, and for the next event after a save:
 *
 *   npm run dev -w bench [-- --rounds 5]
 *
 * It runs the built package, with Postgres. This program is the watcher: it ends the service, sends an event, and starts the service again.
 * The cases take turns, so whatever slows the machine slows all alike.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { createProducer } from '@sendonce/producer-core';
import { createKafkaTransport } from '@sendonce/transport-kafka';
import { readKafkaSettings } from '@sendonce/transport-kafka/settings';
import { countsOf, quantile } from '../outbox/measuring.ts';
import { tableHead, tableRow } from '../side-by-side/turns.ts';

const { rounds } = countsOf(parseArgs({ options: { rounds: { type: 'string', default: '5' } } }).values, ['rounds']);
const repository = join(import.meta.dirname, '../..');
const command = join(repository, 'dist/packages/cli/dist/program/main.js');

const top = mkdtempSync(join(tmpdir(), 'sendonce-bench-dev-'));
const cwd = join(top, 'project');
chmodSync(top, 0o755);
mkdirSync(join(cwd, 'node_modules'), { recursive: true });
symlinkSync(repository, join(cwd, 'node_modules/sendonce'));
symlinkSync(join(repository, 'node_modules/pg'), join(cwd, 'node_modules/pg'));
writeFileSync(join(cwd, 'package.json'), '{}');
copyFileSync(join(import.meta.dirname, 'service.mjs'), join(cwd, 'service.mjs'));

const running = new Set<ChildProcess>();

function start(
  args: readonly string[],
  env: NodeJS.ProcessEnv = { PATH: process.env.PATH, XDG_STATE_HOME: join(top, 'state') },
) {
  const startMs = performance.now();
  const child = spawn(process.execPath, args, { cwd, env });
  running.add(child);
  let errors = '';
  child.stderr.on('data', (text) => (errors += text));
  const ended = once(child, 'close').then(() => running.delete(child));
  const lines = createInterface(child.stdout);
  return {
    /** Resolves with the first line that has `text`, and the milliseconds since the start. */
    prints: (text: string) =>
      new Promise<{ line: string; ms: number }>((resolve, reject) => {
        lines.on('line', (line) => line.includes(text) && resolve({ line, ms: performance.now() - startMs }));
        void ended.then(() => reject(new Error(`The process has ended without "${text}":\n${errors}`)));
      }),
    stop: (signal: NodeJS.Signals) => Promise.all([child.kill(signal), ended]),
  };
}

const samples = new Map<string, number[]>();
const note = (name: string, ms: number): void => void samples.set(name, [...(samples.get(name) ?? []), ms]);

async function startDev(name: string) {
  const dev = start([
    command,
    'dev',
    '--',
    'sh',
    '-c',
    'echo ready; "$0" -p "JSON.stringify(process.env)"; exec sleep 3600',
    process.execPath,
  ]);
  const [ready, { line }] = await Promise.all([dev.prints('ready'), dev.prints('SENDONCE_DEV')]);
  note(name, ready.ms);
  return { ...dev, variables: JSON.parse(line) as NodeJS.ProcessEnv };
}

async function measureSaves(variables: NodeJS.ProcessEnv, round: number): Promise<void> {
  let service = start(['service.mjs', `first-${round}`], variables);
  await service.prints(`handled first-${round}`);
  await using producer = await createProducer({
    transport: createKafkaTransport(readKafkaSettings({ env: variables })),
  });
  const signals = ['SIGTERM', 'SIGKILL'] as const;
  for (const signal of round % 2 === 0 ? signals : signals.toReversed()) {
    await service.stop(signal);
    const [waiting, own] = [`waiting-${signal}-${round}`, `own-${signal}-${round}`];
    await producer.send({ topic: 'orders', value: waiting, headers: { 'idempotency-key': waiting } });
    service = start(['service.mjs', own], variables);
    const times = await Promise.all(['loaded', `handled ${waiting}`, `handled ${own}`].map(service.prints));
    const after = signal === 'SIGTERM' ? 'after close()' : 'after kill -9';
    note('The service has loaded its modules', times[0]!.ms);
    note(`It handles a waiting event, ${after}`, times[1]!.ms);
    note(`It handles an event from its own outbox, ${after}`, times[2]!.ms);
  }
  await service.stop('SIGTERM');
}

try {
  await (await startDev('dev runs its command, at the first start')).stop('SIGTERM');
  for (let round = 0; round < rounds; round++) {
    note('sendonce --version', (await start([command, '--version']).prints('.')).ms);
    const dev = await startDev('dev runs its command, at a later start');
    await (await startDev('dev runs its command, beside another dev')).stop('SIGTERM');
    await measureSaves(dev.variables, round);
    await dev.stop('SIGTERM');
  }
} finally {
  await Promise.all(Array.from(running, (child) => child.kill('SIGTERM') && once(child, 'close')));
  rmSync(top, { recursive: true, force: true });
}

const baseMs = quantile(samples.get('sendonce --version')!, 0.5);
console.log(
  tableHead([`From the start of the process, in ${rounds} rounds`, 'Median ms', 'Slowest ms', 'Median / --version']),
);
for (const [name, times] of samples) {
  const medianMs = quantile(times, 0.5);
  console.log(tableRow([name, medianMs.toFixed(0), Math.max(...times).toFixed(0), (medianMs / baseMs).toFixed(1)]));
}
