import { ConfigError } from '@sendonce/foundation';
import { listFromText, optional, wholeNumber } from '@sendonce/foundation/option-reader';
import type { ListenOptions, MemoryClusterOptions, Profile, TopicOptions } from '@sendonce/transport-memory';
import { readHost } from '@sendonce/transport-memory/program';
import type { Command, OptionValues } from 'commander';
import { readEach } from '../command-line/repeated-flags.ts';

export function withOptions(command: Command): Command {
  return command
    .option(
      '--topic <name[:partitions]>',
      'a topic to create; repeat it, or separate topics with commas; clients can create more',
      readEach,
    )
    .option('--auto-create-topics', 'create a missing topic, with one partition, when a client requests it')
    .option('--retention-bytes <n>', 'bytes that each partition retains at least; bounds memory; default: unlimited')
    .option('--brokers <n>', 'the number of brokers; default: 1')
    .option('--port <n>', 'the first broker’s port, which the others follow; 0 picks free ports; default: 9092')
    .option(
      '--control <port>',
      'the port of the HTTP API for fault injection and events, on loopback; 0 picks a free port',
    )
    .option('--host <address>', 'the address to listen on; default: 127.0.0.1, for local connections only')
    .option('--advertised-host <name>', 'the host name that clients are told, without a port; default: the host')
    .option(
      '--profile <name>',
      'kafka-4 (default), redpanda, or tutorial: the textbook protocol of brokers before Kafka 2.5',
    )
    .option('--seed <n>', 'the random seed, for repeatable runs')
    .option('--json', 'print the addresses as one JSON object');
}

/** The parsed command line. */
export interface Arguments {
  readonly cluster: MemoryClusterOptions;
  readonly listen: ListenOptions;
  /** The HTTP control port; undefined if disabled. */
  readonly control: number | undefined;
  readonly isJson: boolean | undefined;
}

/** @throws {ConfigError} for invalid syntax. The cluster validates the values when it is created. */
export function readArguments(given: OptionValues): Arguments {
  return {
    cluster: {
      brokers: number('--brokers', given.brokers),
      topics: Object.fromEntries(topicsIn(given)),
      autoCreateTopics: given.autoCreateTopics,
      retentionBytes: number('--retention-bytes', given.retentionBytes),
      seed: number('--seed', given.seed),
      // Real clients expect real broker behaviour.
      profile: (given.profile ?? 'kafka-4') as Profile,
    },
    listen: {
      port: number('--port', given.port) ?? 9092,
      host: optional(readHost)(given.host, '--host'),
      advertisedHost: optional(readHost)(given.advertisedHost || undefined, '--advertised-host'),
    },
    control: number('--control', given.control),
    isJson: given.json,
  };
}

const topicsIn = (given: OptionValues): [string, TopicOptions][] =>
  (given.topic ?? []).flatMap(listFromText).map(readTopic);

/** Returns the topics whose number of partitions a later `--topic` has replaced. */
export function redefinedTopics(given: OptionValues): string[] {
  const topics = topicsIn(given);
  const last = new Map(topics);
  return [
    ...new Set(
      topics.filter(([name, { partitions }]) => partitions !== last.get(name)!.partitions).map(([name]) => name),
    ),
  ];
}

function number(name: string, given: string | undefined): number | undefined {
  return optional(wholeNumber(undefined))(given, name);
}

function readTopic(given: string): [string, TopicOptions] {
  const [name = '', partitions, ...rest] = given.split(':');
  if (rest.length > 0) throw new ConfigError(`--topic must be NAME or NAME:PARTITIONS, not "${given}"`, ['--topic']);
  return [name, { partitions: number(`--topic ${name}: the number of partitions`, partitions) }];
}
