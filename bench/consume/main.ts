/**
 * Consumers side by side on one real broker, each in a process of its own. In every round, each client joins a new group and reads the
 * same backlog from its beginning. Its process lives through all rounds of a case, so that it stays warm. Figures are the medians of the rounds.
 */
import { randomUUID } from 'node:crypto';
import { argumentsOr } from '../../tests/arguments.ts';
import { startTargetFor } from '../kafka/target.ts';
import { buildOptions, clientsOf, formOf } from '../side-by-side/builds.ts';
import { comparisonTable, type Rates } from '../side-by-side/comparison.ts';
import { namedCases } from '../side-by-side/named-cases.ts';
import { rotate, summariesOf } from '../side-by-side/rotation.ts';
import { bareCase, type ConsumeCase, productionCases } from './cases.ts';
import { fill } from './fill.ts';
import { clientNames, franzGo } from './member-command.ts';
import type { ReadRequest } from './read-backlog.ts';
import { startReader } from './readers.ts';
import { head, linesOf, summaryOf } from './report.ts';
import { productionSubjects } from './subjects.ts';

const usage = `usage: npm run consume -w bench -- [OPTIONS]
  --cases all|${Object.keys(productionCases).join(',')}
                      production settings and the peers' batch handlers, instead of the options in the next line
  --partitions 1,100  --value-bytes 100,1024
  --mebibytes 1000    the size of each backlog; a named case has its own default
  --only 'NAME;NAME'  of ${clientNames.join(';')}
                      Confluent's client needs CONFLUENT=FOLDER
  --package FOLDER    measure that clone's built package instead of the sources, after its "npm run prepare"
  --before FOLDER     add another clone's sendonce in the same form, after its "npm ci"
  --seconds 3         when a client that has not reached the end is stopped
  --rounds 3          measured rounds
  --warm-rounds 2     earlier rounds that do not count`;
const { values } = argumentsOr(usage, {
  options: {
    ...buildOptions,
    cases: { type: 'string' },
    partitions: { type: 'string', default: '1,100' },
    'value-bytes': { type: 'string', default: '100,1024' },
    mebibytes: { type: 'string' },
    only: { type: 'string' },
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '3' },
    'warm-rounds': { type: 'string', default: '2' },
  },
});
const numbersOf = (list: string): number[] => list.split(',').map(Number);
const bareCases = numbersOf(values['value-bytes']).flatMap((valueBytes) =>
  numbersOf(values.partitions).map((partitions) => bareCase(valueBytes, partitions)),
);
const cases = values.cases === undefined ? bareCases : namedCases(productionCases, values.cases);
const names = values.only?.split(';') ?? (values.cases === undefined ? clientNames : productionSubjects);
for (const name of names) if (!clientNames.includes(name)) console.error(`There is no client ${name}; see --help.`);
const clients = clientsOf(
  names.filter((name) => clientNames.includes(name)),
  values,
);
const rounds = { discarded: Number(values['warm-rounds']), measured: Number(values.rounds) };
const limitMs = Number(values.seconds) * 1_000;

await using target = await startTargetFor(cases, 1);

async function runCase(consumeCase: ConsumeCase, topic: string): Promise<Rates> {
  const mebibytes = Number(values.mebibytes ?? consumeCase.mebibytes);
  const backlog = await fill(target.bootstrap, topic, { ...consumeCase, mebibytes });
  const setup = { ...target.useRoute(consumeCase), topic, isBacklog: true };
  const nextRequest = (): ReadRequest => ({ setup: { ...setup, groupId: randomUUID() }, backlog, limitMs });
  // Our program for franz-go has no TLS.
  const able = clients.filter(({ subject }) => !(subject === franzGo && consumeCase.tls));
  const readers = await Promise.all(able.map((client) => startReader(client, nextRequest)));
  const rows = summariesOf(await rotate(readers, rounds, limitMs), summaryOf);
  for (const reader of readers) reader.stop();
  console.log(linesOf(consumeCase.label, backlog.records, rows).join('\n'));
  return rows;
}

console.log(
  `Node ${process.version}, ${formOf(values)}, medians of ${rounds.measured} rounds after ${rounds.discarded} discarded.`,
);
console.log(`"sendonce" uses handle, and "sendonce, batches" uses handleBatch.\n\n${head}`);
const ratesByCase = new Map<string, Rates>();
try {
  for (const [index, each] of cases.entries()) {
    const topic = `bench-consume${index}`;
    ratesByCase.set(each.label, await target.withTopic(topic, () => runCase(each, topic), each.partitions));
  }
} finally {
  console.log(`\n${comparisonTable(ratesByCase)}`);
}
