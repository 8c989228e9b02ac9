/**
 * The built package against services that are written by hand, in three cases: the whole path from an order to its invoice, the same on an old
 * database, and charges at a provider. Each service has its own process and database. docs/internals/benchmarks.md has the method.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { startKafka } from '@sendonce/test-services';
import { startPostgres } from '@sendonce/test-services/databases';
import { Kafka, logLevel } from 'kafkajs';
import pg from 'pg';
import { argumentsOr } from '../../tests/arguments.ts';
import { DelayingProxy } from '../kafka/delaying-proxy.ts';
import { quantile } from '../kafka/load.ts';
import { TurnTaker } from '../side-by-side/turns.ts';
import { dbosSubjects } from './dbos.ts';
import type { TurnFigures } from './load.ts';
import { measureOldDatabase } from './old-database.ts';
import { printHead, printRow, whole } from './report.ts';
import type { ChargeFigures } from './run-charges.ts';
import type { Request } from './run-subject.ts';
import type { Setup } from './setup.ts';
import { subjects, timeOrdered } from './subjects.ts';

const usage = `usage: npm run bench:payments -- [--case path|old|charges] [--partitions 6] [--only NAME;NAME] [--package FOLDER]
  path:    [--turns 5] [--warm-up 40] [--away-ms 0] [--keys 100000,…] [--per-second 200]
  old:     [--turns 20] [--warm-up 15] [--keys 500000], without --only
  charges: [--turns 6] [--after 0,12,60] [--away-ms 1] [--rounds 2] [--events 200000] [--drain]
           DBOS=FOLDER in the environment adds DBOS: see bench/payments/dbos.ts`;
const { values } = argumentsOr(usage, {
  options: {
    case: { type: 'string' },
    partitions: { type: 'string', default: '6' },
    only: { type: 'string' },
    package: { type: 'string', default: join(import.meta.dirname, '../..') },
    turns: { type: 'string' },
    'warm-up': { type: 'string' },
    after: { type: 'string', default: '0,12,60' },
    'away-ms': { type: 'string' },
    keys: { type: 'string' },
    'per-second': { type: 'string', default: '200' },
    rounds: { type: 'string', default: '2' },
    events: { type: 'string', default: '200000' },
    drain: { type: 'boolean' },
  },
});
if (![undefined, 'path', 'old', 'charges'].includes(values.case)) throw new Error(usage);
if (values.only?.includes('DBOS') && dbosSubjects.length === 0) throw new Error(usage);
if (values.case === 'charges' && values['warm-up'] !== undefined) throw new Error(usage);
if (values.case === 'old' && values.only !== undefined) throw new Error(usage);
const partitions = Number(values.partitions);
const isWanted = (name: string): boolean => values.only?.split(';').includes(name) ?? true;
const turnMs = 1_000;

await using postgres = await startPostgres({
  settings: {
    fsync: 'on',
    track_commit_timestamp: 'on',
    shared_buffers: '1GB',
    max_wal_size: '8GB',
    checkpoint_timeout: '30min',
  },
});
await using kafka = await startKafka({ jvmArgs: ['-Xms1g', '-Xmx1g'] });
using proxy = await DelayingProxy.start(1);
proxy.leadTo([Number(new URL(postgres.url).port)]);
let databases = 0;

/** The command that runs a service on a new database. */
async function commandFor(program: string, name: string, topic: string, backlog?: number): Promise<string[]> {
  const database = `service${databases++}`;
  const admin = new pg.Client(postgres.url);
  await admin.connect();
  await admin.query(`CREATE DATABASE ${database}`);
  await admin.end();
  const url = new URL(database, postgres.url);
  if (proxy.roundTripMs > 0) url.port = String(proxy.ports[0]);
  return commandOn(url.href, program, name, topic, backlog);
}

function commandOn(url: string, program: string, name: string, topic: string, backlog?: number): string[] {
  const setup: Setup = {
    name,
    url,
    brokers: kafka.bootstrap,
    topic,
    partitions,
    sdk: values.package,
    backlog,
  };
  const flags = process.execArgv.filter((flag) => !flag.startsWith('--conditions'));
  return [process.execPath, ...flags, join(import.meta.dirname, program), JSON.stringify(setup)];
}

/** The services take turns. A turn ends when every order has exactly one invoice. */
async function measurePath(): Promise<void> {
  const [turns, warmUp] = [Number(values.turns ?? 5), Number(values['warm-up'] ?? 40)];
  const perSecond = Number(values['per-second']);
  proxy.roundTripMs = Number(values['away-ms'] ?? 0);
  const names = Object.keys(subjects).filter((name) => name !== timeOrdered && isWanted(name));
  using running = new DisposableStack();
  const services = await Promise.all(
    names.map(async (name, index) => {
      const topic = `orders${index}`;
      await kafka.createTopic({ topic, partitions });
      return running.use(await TurnTaker.start<TurnFigures, Request>(await commandFor('run-subject.ts', name, topic)));
    }),
  );
  let turnsTaken = 0;

  /** By service, the figures of its turns. */
  async function takeTurns(count: number, request: Omit<Request, 'ms'> = {}): Promise<TurnFigures[][]> {
    const figures = services.map((): TurnFigures[] => []);
    for (let turn = 0; turn < count; turn++, turnsTaken++) {
      for (const [index, service] of services.entries())
        figures[index]!.push(await service.measure({ ms: turnMs, ...request }));
    }
    return figures;
  }

  async function report(state: string): Promise<void> {
    const saturated = await takeTurns(turns);
    const paced = await takeTurns(turns, { perSecond });
    for (const [index, name] of names.entries()) {
      const latencies = paced[index]!.flatMap(({ latenciesMs }) => latenciesMs);
      const quantiles = [0.5, 0.99].map((share) => whole(quantile(latencies, share)));
      printRow(`${name}, ${state}`, saturated[index]!, saturated[0]!, quantiles);
    }
  }

  let storedKeys = 0;
  for (const keys of (values.keys ?? '100000').split(',').map(Number)) {
    await takeTurns(1, { addKeys: keys - storedKeys });
    storedKeys = keys;
    const title = `The whole path: ${whole(keys)} stored keys, Postgres ${proxy.roundTripMs} ms away, latency at ${perSecond} orders a second`;
    printHead(title, ['p50 ms', 'p99 ms']);
    if (turnsTaken === 1) await report('cold');
    await takeTurns(warmUp - turnsTaken);
    await report('warm');
  }
}

async function createBacklog(topic: string, events: number): Promise<void> {
  await kafka.createTopic({ topic, partitions });
  const producer = new Kafka({ brokers: [...kafka.bootstrap], logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  for (let first = 0; first < events; first += 1_000) {
    const messages = Array.from({ length: Math.min(1_000, events - first) }, (_, index) => ({
      key: `account-${(first + index) % 10_000}`,
      value: JSON.stringify({ id: `payment-${first + index}` }),
      headers: { 'idempotency-key': randomUUID() },
    }));
    await producer.send({ topic, messages });
  }
  await producer.disconnect();
}

/** A consumer with a backlog never rests, so the services run one after the other, and each round starts them again. */
async function measureCharges(): Promise<void> {
  const events = Number(values.events);
  proxy.roundTripMs = Number(values['away-ms'] ?? 1);
  await createBacklog('charges', events);
  const names = ['by hand', 'by hand, recording', 'sendonce', ...dbosSubjects].filter(isWanted);
  await (values.drain ? measureDrains : measureWindows)(names, events);
}

/** Measures each service from its start to its last booking, which is fair to one that works ahead or books in waves. */
async function measureDrains(names: readonly string[], events: number): Promise<void> {
  const results = names.map((name) => ({ name, drains: [] as ChargeFigures[] }));
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { name, drains } of results) {
      using service = await TurnTaker.start<ChargeFigures>(await commandFor('run-charges.ts', name, 'charges', events));
      drains.push(await service.measure(0));
    }
  }
  printHead(`Charges: a whole backlog of ${whole(events)}, Postgres ${proxy.roundTripMs} ms away`);
  for (const { name, drains } of results) printRow(name, drains, results[0]!.drains);
}

/** Measures each service for a few seconds, at several times after its first booking. */
async function measureWindows(names: readonly string[], events: number): Promise<void> {
  const turns = Number(values.turns ?? 6);
  const starts = values.after.split(',').map(Number);
  const results = names.map((name) => ({ name, byStart: starts.map((): ChargeFigures[] => []) }));
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { name, byStart } of results) {
      using service = await TurnTaker.start<ChargeFigures>(await commandFor('run-charges.ts', name, 'charges'));
      for (const [index, start] of starts.entries()) {
        const gap = start - (index === 0 ? 0 : starts[index - 1]! + turns);
        if (gap > 0) await service.measure(gap * turnMs);
        const figures = await service.measure(turns * turnMs);
        // Some partitions end before the others.
        if (figures.booked > 0.8 * events) throw new Error(`"${name}" ran short of events. Raise --events.`);
        byStart[index]!.push(figures);
      }
    }
  }
  printHead(`Charges: Postgres ${proxy.roundTripMs} ms away`);
  for (const [index, start] of starts.entries()) {
    for (const { name, byStart } of results)
      printRow(`${name}, after ${start} s`, byStart[index]!, results[0]!.byStart[index]!);
  }
}

console.log(`Node ${process.version}, ${partitions} partitions`);
const cases = values.case === undefined ? ['path', 'charges'] : [values.case];
if (cases.includes('path')) await measurePath();
if (cases.includes('charges')) await measureCharges();
if (cases.includes('old')) {
  await measureOldDatabase({
    keysPerTable: Number(values.keys ?? 500_000),
    warmUp: Number(values['warm-up'] ?? 15),
    turns: Number(values.turns ?? 20),
    async commandFor(name, topic, url) {
      await kafka.createTopic({ topic, partitions });
      return commandOn(url, 'run-subject.ts', name, topic);
    },
  });
}
