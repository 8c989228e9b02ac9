import { parseArgs } from 'node:util';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { listFromText, optional, wholeNumber } from '@sendonce/kafka-protocol/option-reader';
import type { MemoryClusterOptions, TopicOptions } from '../config/options.ts';
import type { Profile } from '../config/profile.ts';
import { type ListenOptions, readHost } from '../wire/listen-options.ts';

export const usageOf = (
  name: string,
): string => `A Kafka cluster for tests, in one process. Any Kafka client can use it.

  ${name} --topic payments:3 --port 9092 --control 9095

  --topic NAME[:PARTITIONS]  A topic; repeat it or separate topics with commas. Clients can create more.
  --auto-create-topics       Create a missing topic, with one partition, when a client requests it.
  --retention-bytes N        Bytes that each partition retains at least; bounds memory. Default: unlimited.
  --brokers N                Number of brokers. Default 1.
  --port N                   Port of the first broker; the others follow. Default 9092; 0 picks free ports.
  --control N                Port of the HTTP API for fault injection and events (loopback only); 0 picks a free port.
  --host ADDRESS             Address to listen on. Default 127.0.0.1 (local connections only).
  --advertised-host NAME     Host name advertised to clients, without a port. Default: the host.
  --profile NAME             kafka-4 (default), redpanda, or tutorial: the textbook protocol of brokers before Kafka 2.5.
  --seed N                   Random seed, for repeatable runs.
  --json                     Print the addresses as one JSON object.
  --help
`;

/** The parsed command line. */
export interface Arguments {
  readonly cluster: MemoryClusterOptions;
  readonly listen: ListenOptions;
  /** The HTTP control port; undefined if disabled. */
  readonly control: number | undefined;
  readonly isJson: boolean | undefined;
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
  json: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
} as const;

/**
 * Parses the command line. Returns null for `--help`.
 * @throws {ConfigError} for invalid syntax. The cluster validates the values when it is created.
 */
export function readArguments(args: readonly string[]): Arguments | null {
  const given = parse(args);
  if (given.help) return null;
  return {
    cluster: {
      brokers: number('--brokers', given.brokers),
      topics: Object.fromEntries((given.topic ?? []).flatMap(listFromText).map(readTopic)),
      autoCreateTopics: given['auto-create-topics'],
      retentionBytes: number('--retention-bytes', given['retention-bytes']),
      seed: number('--seed', given.seed),
      // Real clients expect real broker behaviour.
      profile: (given.profile ?? 'kafka-4') as Profile,
    },
    listen: {
      port: number('--port', given.port) ?? 9092,
      host: optional(readHost)(given.host, '--host'),
      advertisedHost: optional(readHost)(given['advertised-host'] || undefined, '--advertised-host'),
    },
    control: number('--control', given.control),
    isJson: given.json,
  };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options, strict: true }).values;
  } catch (error) {
    throw new ConfigError(`${(error as Error).message.split('. ')[0]}. Run with --help to list the options.`, [], {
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
