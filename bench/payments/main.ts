/**
 * The built package against services that are written by hand, in four cases: the whole path from an order to its invoice, latency and CPU
 * time under a light load, charges at a provider, and the whole path on an old database. Each service has its own process and database.
 * docs/internals/benchmarks.md has the method.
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
import { measureLightLoad } from './light-load.ts';
import type { TurnFigures } from './load.ts';
import { measureOldDatabase } from './old-database.ts';
import { printHead, printRow, rateOf, whole } from './report.ts';
import type { ChargeFigures } from './run-charges.ts';
import type { Request } from './run-subject.ts';
import type { Setup } from './setup.ts';
import { asGiven, bare, randomKeys, subjects } from './subjects.ts';

const usage = `usage: npm run payments -w bench -- [--case path,light,cpu,charges|old] [--partitions 6] [--only NAME;NAME] [--package FOLDER]
  path:    [--turns 5] [--warm-up 40] [--away-ms 1,0] [--keys 100000,…] [--per-second 200] [--before FOLDER]
           [--lines 0]: with 20 lines, an order has 2 KB, and a typed topic whose schema has a default and a date,
           which runs with and without sendAsGiven
  light:   [--per-second 1,0,20] [--seconds 60] [--turns 3] [--warm-up-orders 1500] [--pgbouncer] [--before FOLDER]
           --seconds is the idle time, and scales the other steps; --before adds another build
  cpu:     the light load at 20 orders a second only, first directly and then behind PgBouncer
  old:     [--turns 20] [--warm-up 15] [--keys 500000], without --only
  charges: [--turns 6] [--after 12,60] [--away-ms 1] [--rounds 1] [--events 300000]`;
const { values } = argumentsOr(usage, {
  options: {
    case: { type: 'string', default: 'path,light,charges' },
    partitions: { type: 'string', default: '6' },
    only: { type: 'string' },
    package: { type: 'string', default: join(import.meta.dirname, '../..') },
    before: { type: 'string' },
    turns: { type: 'string' },
    'warm-up': { type: 'string' },
    'warm-up-orders': { type: 'string', default: '1500' },
    after: { type: 'string', default: '12,60' },
    'away-ms': { type: 'string' },
    keys: { type: 'string' },
    lines: { type: 'string', default: '0' },
    'per-second': { type: 'string' },
    seconds: { type: 'string', default: '60' },
    pgbouncer: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '1' },
    events: { type: 'string', default: '300000' },
  },
});
const cases = values.case.split(',');
if (cases.some((name) => !['path', 'light', 'cpu', 'charges', 'old'].includes(name))) throw new Error(usage);
if (values.case === 'charges' && values['warm-up'] !== undefined) throw new Error(usage);
if (cases.includes('old') && values.only !== undefined) throw new Error(usage);
const partitions = Number(values.partitions);
const isWanted = (name: string): boolean => values.only?.split(';').includes(name) ?? true;
const distancesOr = (byDefault: string): number[] => (values['away-ms'] ?? byDefault).split(',').map(Number);
const earlierBuild =
  values.before === undefined ? [] : [{ label: 'sendonce before', name: 'sendonce', sdk: values.before }];
const turnMs = 1_000;
const recording = 'by hand, recording';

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
let [databases, topics] = [0, 0];

/** The command that runs a service on a new database. The service connects at the proxy's current distance. */
async function commandFor(program: string, given: Given): Promise<string[]> {
  const database = `service${databases++}`;
  const admin = new pg.Client(postgres.url);
  await admin.connect();
  await admin.query(`CREATE DATABASE ${database}`);
  await admin.end();
  const url = new URL(database, postgres.url);
  const directUrl = url.href;
  if (proxy.roundTripMs > 0) url.port = String(proxy.ports[0]);
  return commandOn(program, { ...given, url: url.href, directUrl });
}

type Given = Pick<Setup, 'name' | 'topic'> & Partial<Setup>;

function commandOn(program: string, given: Given & Pick<Setup, 'url' | 'directUrl'>): string[] {
  const setup: Setup = { brokers: kafka.bootstrap, partitions, sdk: values.package, ...given };
  const flags = process.execArgv.filter((flag) => !flag.startsWith('--conditions'));
  return [process.execPath, ...flags, join(import.meta.dirname, program), JSON.stringify(setup)];
}

async function newTopic(): Promise<string> {
  const topic = `topic${topics++}`;
  await kafka.createTopic({ topic, partitions });
  return topic;
}

/** The services take turns. A turn ends when every order has exactly one invoice. */
async function measurePath(awayMs: number): Promise<void> {
  const [turns, warmUp] = [Number(values.turns ?? 5), Number(values['warm-up'] ?? 40)];
  const [perSecond, lines] = [Number(values['per-second'] ?? 200), Number(values.lines)];
  proxy.roundTripMs = awayMs;
  const names = Object.keys(subjects).filter(
    (name) => name !== randomKeys && (name !== asGiven || lines > 0) && isWanted(name),
  );
  const builds = [...names.map((name) => ({ label: name, name, sdk: values.package })), ...earlierBuild];
  using running = new DisposableStack();
  const services = await Promise.all(
    builds.map(async ({ name, sdk }) => {
      const command = await commandFor('run-subject.ts', { name, sdk, lines, topic: await newTopic() });
      return running.use(await TurnTaker.start<TurnFigures, Request>(command));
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

  /** Prints the steady state, and beside it the ratio of the `cold` turns, if there are any. */
  async function report(cold: readonly TurnFigures[][] | null): Promise<void> {
    const saturated = await takeTurns(turns);
    const paced = await takeTurns(turns, { perSecond });
    for (const [index, { label }] of builds.entries()) {
      const latencies = paced[index]!.flatMap(({ latenciesMs }) => latenciesMs);
      const quantiles = [0.5, 0.99].map((share) => whole(quantile(latencies, share)));
      const coldRatio = cold === null ? '' : (rateOf(cold[index]!) / rateOf(cold[0]!)).toFixed(2);
      printRow(label, saturated[index]!, saturated[0]!, [...quantiles, coldRatio]);
    }
  }

  let storedKeys = 0;
  for (const keys of (values.keys ?? '100000').split(',').map(Number)) {
    await takeTurns(1, { addKeys: keys - storedKeys });
    storedKeys = keys;
    const cold = turnsTaken === 1 ? await takeTurns(turns) : null;
    await takeTurns(warmUp - turnsTaken);
    const title = `The whole path after ${turnsTaken} turns: orders of ${lines} lines, ${whole(keys)} stored keys, Postgres ${proxy.roundTripMs} ms away, latency at ${perSecond} orders a second`;
    printHead(title, ['p50 ms', 'p99 ms', 'Cold ratio']);
    await report(cold);
  }
}

function measureLight(defaultRates: string, isPooled: boolean): Promise<void> {
  const current = ['by hand', bare, 'sendonce'].map((name) => ({ label: name, name, sdk: values.package }));
  return measureLightLoad({
    builds: [...current, ...earlierBuild].filter(({ name }) => isWanted(name)),
    rates: (values['per-second'] ?? defaultRates).split(',').map(Number),
    idleMs: Number(values.seconds) * 1_000,
    turns: Number(values.turns ?? 3),
    warmUpOrders: Number(values['warm-up-orders']),
    isPooled,
    newTopic,
    commandFor: (given) => commandOn('run-instances.ts', given),
  });
}

/** Resolves to the name of a new topic with this many events. */
async function createBacklog(events: number): Promise<string> {
  const topic = await newTopic();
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
  return topic;
}

/** A consumer with a backlog never rests, so the services run one after the other, and each round starts them again. */
async function measureCharges(awayMs: number): Promise<void> {
  const events = Number(values.events);
  proxy.roundTripMs = awayMs;
  const topic = await createBacklog(events);
  const names = ['by hand', recording, 'sendonce'].filter(isWanted);
  await measureWindows(names, topic, events);
}

/** Measures each service for a few seconds, at several times after its first booking. */
async function measureWindows(names: readonly string[], topic: string, events: number): Promise<void> {
  const turns = Number(values.turns ?? 6);
  const starts = values.after.split(',').map(Number);
  const results = names.map((name) => ({ name, byStart: starts.map((): ChargeFigures[] => []) }));
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const { name, byStart } of results) {
      using service = await TurnTaker.start<ChargeFigures>(await commandFor('run-charges.ts', { name, topic }));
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
  const peer = results.find(({ name }) => name === recording);
  printHead(`Charges: Postgres ${proxy.roundTripMs} ms away`, peer ? ['Ratio to recording'] : []);
  for (const [index, start] of starts.entries()) {
    for (const { name, byStart } of results) {
      const more = peer ? [(rateOf(byStart[index]!) / rateOf(peer.byStart[index]!)).toFixed(2)] : [];
      printRow(`${name}, after ${start} s`, byStart[index]!, results[0]!.byStart[index]!, more);
    }
  }
}

console.log(`Node ${process.version}, ${partitions} partitions`);
if (cases.includes('path')) for (const awayMs of distancesOr('1,0')) await measurePath(awayMs);
if (cases.includes('light')) await measureLight('1,0,20', values.pgbouncer);
if (cases.includes('cpu')) for (const isPooled of [false, true]) await measureLight('20', isPooled);
if (cases.includes('charges')) for (const awayMs of distancesOr('1')) await measureCharges(awayMs);
if (cases.includes('old')) {
  await measureOldDatabase({
    keysPerTable: Number(values.keys ?? 500_000),
    warmUp: Number(values['warm-up'] ?? 15),
    turns: Number(values.turns ?? 20),
    async commandFor(name, topic, url) {
      await kafka.createTopic({ topic, partitions });
      return commandOn('run-subject.ts', { name, topic, url, directUrl: url });
    },
  });
}
