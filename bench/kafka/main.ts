/**
 * Producers side by side on one real cluster, each in a process of its own. `npm run kafka -w bench -- --help` lists the options.
 *
 * The brokers are warmed up first. In each round the clients start anew, warm up, and take short turns, so that whatever else the machine
 * does disturbs all alike. Figures are the medians of all measured turns. With three brokers, topics have three replicas.
 */
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clientsOf, formOf } from '../side-by-side/builds.ts';
import { comparisonTable } from '../side-by-side/comparison.ts';
import { type Contestant, rotate, summariesOf } from '../side-by-side/rotation.ts';
import { TurnTaker } from '../side-by-side/turns.ts';
import { auditorOf } from './audited-turn.ts';
import { bars } from './bars.ts';
import { type ProduceCase, supports } from './cases.ts';
import type { Figures } from './load.ts';
import { readOptions } from './options.ts';
import { head, linesOf, type Row, summaryOf } from './report.ts';
import { Runners } from './runners.ts';
import { subjects } from './subjects.ts';
import { startDiscardTarget, startTargetFor } from './target.ts';

const options = readOptions();
const { cases, builds, brokers, rounds, seconds, turnMs, turnCounts, isWanted } = options;
const clients = clientsOf(['probe', ...Object.keys(subjects)].filter(isWanted), builds);

await using target = await (options.discard ? startDiscardTarget() : startTargetFor(cases, brokers));
using folder = mkdtempDisposableSync(join(tmpdir(), 'bench-kafka-'));
const caFile = join(folder.path, 'ca.pem');
if (target.ca !== undefined) writeFileSync(caFile, target.ca);

let topics = 0;
function withNewTopic<T>(produceCase: ProduceCase, use: (runners: Runners, topic: string) => Promise<T>): Promise<T> {
  const topic = `bench${topics++}`;
  const setup = { ...produceCase, ...target.useRoute(produceCase), topic };
  const runners = new Runners({ kafka: target.kafka, folder: folder.path, seconds, setup, caFile });
  return target.withTopic(topic, () => use(runners, topic), produceCase.partitions);
}

/** The JVM compiles the brokers' request paths only after many requests, which few callers send fastest. */
function warmUpBrokers(): Promise<void> {
  return withNewTopic({ ...cases[0]!, load: '200', roundTripMs: undefined }, async (runners) => {
    using client = await TurnTaker.start(runners.commandOf(clientsOf(['sendonce'], builds)[0]!));
    await client.measure(options.warmUpMs);
  });
}

/** Without arrays, these are so far behind under heavy load that their turns overrun by seconds, and a second round would change nothing. */
const slowClients = new Set(['kafkajs', 'platformatic']);

function runRound(produceCase: ProduceCase, round: number): Promise<Map<string, Row[] | Error>> {
  const isSlow = (subject: string): boolean => slowClients.has(subject) && !produceCase.load.includes('x');
  const takesPart = (subject: string): boolean => supports(subject, produceCase) && (round === 0 || !isSlow(subject));
  return withNewTopic(produceCase, async (runners, topic) => {
    using running = new DisposableStack();
    const audited = auditorOf(target, topic);
    const contestants: Contestant<Row>[] = [];
    for (const client of clients.filter(({ subject }) => takesPart(subject))) {
      const taker = running.use(await TurnTaker.start<Figures>(runners.commandOf(client)));
      contestants.push({
        name: client.name,
        takeTurn: () => audited(() => taker.measure(turnMs)),
        stop: () => taker[Symbol.dispose](),
      });
    }
    const results = await rotate(contestants, turnCounts, turnMs);
    if (runners.hasGo && isWanted('franz-go') && takesPart('franz-go'))
      results.set('franz-go', [await runners.franzGo()]);
    if (round === 0 && isWanted('java') && takesPart('java')) results.set('java', [await runners.java()]);
    return results;
  });
}

async function runCase(produceCase: ProduceCase): Promise<Map<string, Row | null>> {
  const results = new Map<string, Row[] | Error>();
  for (let round = 0; round < rounds; round++) {
    for (const [name, turns] of await runRound(produceCase, round)) {
      const earlier = results.get(name) ?? [];
      if (!(earlier instanceof Error)) results.set(name, turns instanceof Error ? turns : [...earlier, ...turns]);
    }
  }
  return summariesOf(results, summaryOf);
}

const method = `medians of ${rounds} times ${turnCounts.measured} turns of ${turnMs} ms, acks all, idempotence on`;
console.log(`Node ${process.version}, ${formOf(builds)}, ${target.name}, ${options.description}, ${method}\n`);
if (!options.discard) await warmUpBrokers();
console.log(head);
const rowsByCase = new Map<string, Map<string, Row | null>>();
for (const produceCase of cases) {
  const rows = await runCase(produceCase);
  rowsByCase.set(produceCase.label, rows);
  console.log(linesOf(produceCase.label, rows).join('\n'));
}
console.log(`\n${comparisonTable(rowsByCase)}\n`);
for (const [roundTripMs, equallyFar] of Map.groupBy(cases, (each) => each.roundTripMs)) {
  const rowsByLoad = new Map(equallyFar.map(({ load, label }) => [load, rowsByCase.get(label)!]));
  for (const line of bars(rowsByLoad, brokers))
    console.log(roundTripMs === undefined ? line : `${line}, ${roundTripMs} ms away`);
}
