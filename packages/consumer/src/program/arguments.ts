import { parseArgs } from 'node:util';
import { ConfigError } from '@sendonce/kafka-protocol/common';
import { longestTimerMs, oneOf, text, wholeNumber } from '@sendonce/kafka-protocol/option-reader';
import type { CompressionName } from '@sendonce/kafka-protocol/record-batch';
import type { ConsumerMessage } from '../model/message.ts';
import { messageOf } from '../model/thrown.ts';
import { type ConnectionFlags, connectionFlags, connectionUsage } from './connection.ts';
import { filterFlags, filterOf } from './filter.ts';

export const usageOf = (
  name: string,
): string => `Lists the messages in a dead-letter topic, and replays them to their original topics.

  ${name} list TOPIC [options]     Show the messages that are not replayed yet. Commits nothing.
  ${name} replay TOPIC [options]   Replay them exactly once. Those that a filter leaves out stay.

  --json               One JSON object per line, with values and headers, instead of a table.
  --all                list: include messages that were replayed, and the copies that a filtered replay left.
  --dry-run            replay: show what would be replayed, and write nothing.
  --compression NAME   replay: gzip, snappy, lz4 or zstd, for messages that only fit compressed. Default: none
  --replay-group ID    The consumer group and transactional ID of replays. Default: TOPIC.return
  --timeout SECONDS    Fail after this long without progress. Default: 30
  --help

Filters; a message must match all:
  --error TEXT         The reason contains this text, in any letter case.
  --code CODE          The error's code.
  --origin TOPIC[:PARTITION[:OFFSET]]
  --group ID           The consumer group in which it failed.
  --key TEXT
  --header NAME=VALUE  May be repeated.

${connectionUsage}

Exit codes: 0 done, 1 failed, 2 invalid arguments, 3 some messages have no origin to replay to, 130 interrupted.`;

/** The parsed command line. */
export interface Arguments {
  readonly command: 'list' | 'dry-run' | 'replay';
  readonly topic: string;
  readonly isJson: boolean;
  readonly isAll: boolean;
  readonly compression: CompressionName;
  readonly groupId: string;
  readonly timeoutMs: number;
  readonly select: (message: ConsumerMessage) => boolean;
  readonly connection: ConnectionFlags;
}

const options = {
  json: { type: 'boolean' },
  all: { type: 'boolean' },
  'dry-run': { type: 'boolean' },
  compression: { type: 'string' },
  'replay-group': { type: 'string' },
  timeout: { type: 'string' },
  help: { type: 'boolean', short: 'h' },
  ...filterFlags,
  ...connectionFlags,
} as const;

/**
 * `null` for `--help`.
 * @throws {ConfigError}
 */
export function readArguments(args: readonly string[]): Arguments | null {
  const { values, positionals, tokens } = parsed(args);
  if (values.help) return null;
  // The last would win silently, and a replay would select other messages than were meant.
  const names = tokens.flatMap((token) => (token.kind === 'option' && token.name !== 'header' ? [token.name] : []));
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined) throw new ConfigError(`--${repeated} is given twice.`, [repeated]);
  const [command, topic, ...others] = positionals;
  // They are not quoted: a misplaced one may be a password.
  if ((command !== 'list' && command !== 'replay') || !topic || others.length > 0)
    throw new ConfigError('Expected "list TOPIC" or "replay TOPIC".', ['command']);
  const foreign = names.find((name) => (command === 'list' ? ['dry-run', 'compression'] : ['all']).includes(name));
  if (foreign !== undefined) throw new ConfigError(`--${foreign} is not an option of ${command}.`, [foreign]);
  return {
    command: values['dry-run'] ? 'dry-run' : command,
    topic,
    isJson: values.json ?? false,
    isAll: values.all ?? false,
    compression: oneOf(['none', 'gzip', 'snappy', 'lz4', 'zstd'], 'none')(values.compression, '--compression'),
    groupId: text(values['replay-group'] ?? `${topic}.return`, '--replay-group'),
    timeoutMs:
      1_000 * wholeNumber(30, { min: 1, max: Math.floor(longestTimerMs / 1_000) })(values.timeout, '--timeout'),
    select: filterOf(values),
    connection: values,
  };
}

function parsed(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true, tokens: true });
  } catch (error) {
    // Node's advice on positional arguments does not apply.
    const problem = messageOf(error).replace(/\. To specify a positional.*/s, '.');
    throw new ConfigError(problem.replaceAll('\n', ' '), ['arguments']);
  }
}
