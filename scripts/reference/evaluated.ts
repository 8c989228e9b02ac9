/** What the pages take from running the packages' code, instead of reading it. Nothing is connected. */
import { Command } from 'commander';
import { defineProgram } from '../../packages/cli/src/program/run.ts';
import { resolveOptions as consumerOptions } from '../../packages/consumer/src/options.ts';
import { memoryStore } from '../../packages/consumer-dedup/src/index.ts';
import { resolveOptions as dedupOptions } from '../../packages/consumer-dedup/src/options.ts';
import { resolveOptions as telemetryOptions } from '../../packages/otel/src/options.ts';
import { resolveOptions as producerOptions } from '../../packages/producer-core/src/options.ts';
import { resolveOptions as transportOptions } from '../../packages/transport-kafka/src/options.ts';
import { createMemoryCluster } from '../../packages/transport-memory/src/index.ts';
import type { CommandHelp } from './pages/cli.ts';
import type { Defaults } from './pages/options.ts';

/** Runs the packages' option readers. */
export function readDefaults(): Defaults {
  const transport = createMemoryCluster().transport();
  const producer = producerOptions({ transport });
  return {
    'producer-core/ProducerOptions': producer,
    'producer-core/TransactionalProducerOptions': producer,
    'transport-kafka/KafkaTransportOptions': transportOptions({ brokers: 'localhost' }),
    'consumer/ConsumerOptions': consumerOptions({ transport, groupId: 'group', topics: 'topic', handle: () => {} }),
    'consumer-dedup/DeduplicatorOptions': dedupOptions({ store: memoryStore(), namespace: 'namespace' }),
    // The default of attributeNames depends on the environment.
    'otel/TelemetryOptions': { ...telemetryOptions({}), attributeNames: undefined },
  };
}

/** Returns the `--help` of `sendonce`, and then that of each command. */
export function readHelp(): CommandHelp[] {
  const program = new Command('sendonce');
  const { stdout, stderr } = process;
  defineProgram(program, { environment: {}, stdout, stderr, interrupt: new AbortController().signal }, () => {});
  return helpOf(program, []);
}

function helpOf(command: Command, path: readonly string[]): CommandHelp[] {
  let text = '';
  const writeOut = (part: string): void => {
    text += part;
  };
  // A fixed width keeps the page independent of the terminal.
  command.configureOutput({ writeOut, getOutHelpWidth: () => 100, getOutHasColors: () => false }).outputHelp();
  return [
    { name: path.join(' ') || command.name(), description: command.description(), text: text.trim() },
    ...command.commands.flatMap((each) => helpOf(each, [...path, each.name()])),
  ];
}
