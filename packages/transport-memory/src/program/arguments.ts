import { parseArgs } from 'node:util';
import { listFromText, optional, wholeNumber } from '@sendonce/producer-core/option-reader';
import { ConfigError } from '@sendonce/producer-core/transport';
import type { MemoryClusterOptions, TopicOptions } from '../config/options.ts';
import type { Profile } from '../config/profile.ts';
import { type ListenOptions, readHost } from '../wire/listen-options.ts';

export const usage = `A Kafka cluster for tests, in one process. Any Kafka client can use it.

  npx @sendonce/transport-memory --topic payments:3 --port 9092 --control 9095

  --topic NAME[:PARTITIONS]  A topic; repeat it or separate topics with commas. Clients can create more.
  --auto-create-topics       A topic that a client asks for is made, with one partition.
  --retention-bytes N        What a partition keeps at least, so that memory is bounded. Default: everything.
  --brokers N                Default 1.
  --port N                   Port of the first broker, the others follow. Default 9092; 0 takes free ones.
  --control N                Port for faults and events by HTTP, on this machine only; 0 takes a free one.
  --host ADDRESS             Where to listen. Default 127.0.0.1: only programs on this machine get in.
  --advertised-host NAME     The name by which clients find the brokers, without a port. Default: the host.
  --profile NAME             kafka-4 (default), or tutorial: the protocol as it is taught.
  --seed N                   Makes chance repeatable.
  --help
`;

/** What the command line asks for. */
export interface Wishes {
  readonly cluster: MemoryClusterOptions;
  readonly listen: ListenOptions;
  /** Port for faults and events; undefined: none. */
  readonly control: number | undefined;
}

const options = {
  topic: { type: 'string', multiple: true },
  'auto-create-topics': { type: 'boolean' },
  'retention-bytes': { type: 'string' },
  brokers: { type: 'string' },
  port: { type: 'string' },
  control: { type: 'string' },
  host: { type: 'string' },
  'advertised-host': { type: 'string' },
  profile: { type: 'string' },
  seed: { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const;

/**
 * Reads the command line; null: help is wanted.
 * @throws {ConfigError} for what makes no sense by itself. What the cluster can't be, it says when it is made.
 */
export function readArguments(args: readonly string[]): Wishes | null {
  const given = parse(args);
  if (given.help) return null;
  return {
    cluster: {
      brokers: number('--brokers', given.brokers),
      topics: Object.fromEntries((given.topic ?? []).flatMap(listFromText).map(readTopic)),
      autoCreateTopics: given['auto-create-topics'],
      retentionBytes: number('--retention-bytes', given['retention-bytes']),
      seed: number('--seed', given.seed),
      // Its clients are those of real brokers.
      profile: (given.profile ?? 'kafka-4') as Profile,
    },
    listen: {
      port: number('--port', given.port) ?? 9092,
      host: optional(readHost)(given.host, '--host'),
      advertisedHost: optional(readHost)(given['advertised-host'] || undefined, '--advertised-host'),
    },
    control: number('--control', given.control),
  };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options, strict: true }).values;
  } catch (error) {
    throw new ConfigError(`${(error as Error).message.split('. ')[0]}. --help lists what there is.`, [], {
      cause: error,
    });
  }
}

function number(name: string, given: string | undefined): number | undefined {
  return optional(wholeNumber(undefined))(given, name);
}

function readTopic(given: string): [string, TopicOptions] {
  const [name = '', partitions, ...rest] = given.split(':');
  if (rest.length > 0) throw new ConfigError(`--topic must be NAME or NAME:PARTITIONS, not "${given}"`, ['--topic']);
  return [name, { partitions: number(`--topic ${name}: the number of partitions`, partitions) }];
}
