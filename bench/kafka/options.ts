import { argumentsOr } from '../../tests/arguments.ts';
import { type Builds, buildOptions } from '../side-by-side/builds.ts';
import { namedCases } from '../side-by-side/named-cases.ts';
import type { TurnCounts } from '../side-by-side/rotation.ts';
import { casesOf, type ProduceCase, productionCases } from './cases.ts';
import type { Load } from './load.ts';

const usage = `usage: npm run kafka -w bench -- [OPTIONS]
  --cases all|${Object.keys(productionCases).join(',')}
                      production settings, instead of the options in the next two lines
  --loads 2000,4x500,10,1,5000/s,enqueue (4x500 is four callers with arrays of 500)
  --value-bytes 100  --partitions 1  --tls  --compression zstd|lz4  --round-trips 0,2,20 (milliseconds that a proxy adds)
  --only NAME,NAME    the clients; Confluent's needs CONFLUENT=FOLDER
  --package FOLDER    measure that clone's built package instead of the sources, after its "npm run prepare"
  --before FOLDER     add another clone's sendonce in the same form, after its "npm ci"
  --brokers 1|3
  --discard           replace Kafka with a program that throws records away, so that only the client limits
  --warm-up 20        seconds for which the brokers warm up
  --rounds 3          how often the clients start anew
  --seconds 5         each client's measured time in a round
  --turn-ms 1000      the length of a turn
  --warm-turns 2      turns that do not count, at the start of each round`;

export interface Options {
  readonly cases: readonly ProduceCase[];
  /** What the cases have in common, for the report's first line. */
  readonly description: string;
  readonly builds: Builds;
  readonly brokers: 1 | 3;
  readonly discard: boolean;
  readonly warmUpMs: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly turnMs: number;
  readonly turnCounts: TurnCounts;
  readonly isWanted: (subject: string) => boolean;
}

function descriptionOf(cases: readonly ProduceCase[]): string {
  const { valueBytes, isEvent, partitions, compression } = cases[0]!;
  return [
    `values of ${valueBytes} bytes${isEvent ? ' with a key and three headers, sent in arrays' : ''}`,
    `${partitions} partition${partitions > 1 ? 's' : ''}`,
    ...(cases.every((each) => each.tls) ? ['TLS'] : []),
    ...(cases.every((each) => each.compression) ? [compression] : []),
  ].join(', ');
}

export function readOptions(): Options {
  const { values } = argumentsOr(usage, {
    options: {
      ...buildOptions,
      cases: { type: 'string' },
      loads: { type: 'string', default: '2000,4x500,10,1,5000/s,enqueue' },
      'value-bytes': { type: 'string', default: '100' },
      partitions: { type: 'string', default: '1' },
      tls: { type: 'boolean', default: false },
      compression: { type: 'string' },
      'round-trips': { type: 'string' },
      only: { type: 'string' },
      brokers: { type: 'string', default: '1' },
      discard: { type: 'boolean', default: false },
      'warm-up': { type: 'string', default: '20' },
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '5' },
      'turn-ms': { type: 'string', default: '1000' },
      'warm-turns': { type: 'string', default: '2' },
    },
  });
  const { tls, compression, discard } = values;
  if (compression !== undefined && compression !== 'zstd' && compression !== 'lz4')
    throw new Error('--compression takes zstd or lz4.');
  const roundTripsMs = values['round-trips']?.split(',').map(Number);
  if (roundTripsMs !== undefined && (tls || discard)) throw new Error('--round-trips excludes --tls and --discard.');
  if (values.cases !== undefined && discard) throw new Error('--cases excludes --discard.');
  const sizes = { valueBytes: Number(values['value-bytes']), partitions: Number(values.partitions) };
  const cases =
    values.cases === undefined
      ? casesOf({ ...sizes, tls, compression }, values.loads.split(',') as Load[], roundTripsMs)
      : namedCases(productionCases, values.cases);
  const [seconds, turnMs] = [Number(values.seconds), Number(values['turn-ms'])];
  const wanted = values.only?.split(',');
  return {
    cases,
    description: descriptionOf(cases),
    builds: values,
    brokers: values.brokers === '3' ? 3 : 1,
    discard,
    warmUpMs: Number(values['warm-up']) * 1_000,
    rounds: Number(values.rounds),
    seconds,
    turnMs,
    turnCounts: { discarded: Number(values['warm-turns']), measured: Math.ceil((seconds * 1_000) / turnMs) },
    isWanted: (name) => (wanted?.includes(name) ?? true) && (!discard || name === 'probe' || name === 'sendonce'),
  };
}
