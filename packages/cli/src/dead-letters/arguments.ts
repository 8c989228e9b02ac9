import type { ConsumerMessage } from '@sendonce/consumer';
import { acceptedRisks, type ReplayRisk, readRisks } from '@sendonce/consumer/operations';
import { ConfigError } from '@sendonce/foundation';
import { oneOf, optional, text } from '@sendonce/foundation/option-reader';
import type { CompressionName } from '@sendonce/kafka-protocol/record-batch';
import type { Command } from 'commander';
import type { ConnectionFlags } from '../command-line/connection.ts';
import { readTimeoutSeconds } from '../command-line/duration.ts';
import { kafkaFlagsOf, withKafkaOptions } from '../command-line/parser.ts';
import { readList } from '../command-line/repeated-flags.ts';
import { filterOf, hasFilter, withFilterOptions } from '../records/filter.ts';

/** The options that only some actions take. */
const optionsOf = {
  list: ['all'],
  replay: ['dry-run', 'compression', 'to', 'for-group', 'accept', 'force'],
  discard: ['dry-run', 'compression', 'force'],
};

/** The parsed command line. */
export interface Arguments {
  readonly action: keyof typeof optionsOf;
  readonly topic: string;
  readonly to: string | undefined;
  readonly forGroup: string | undefined;
  readonly accept: readonly ReplayRisk[];
  readonly isDryRun: boolean;
  readonly isJson: boolean;
  readonly isAll: boolean;
  readonly takesUnknown: boolean;
  readonly compression: CompressionName;
  readonly groupId: string;
  readonly timeoutMs: number;
  readonly select: (message: ConsumerMessage) => boolean;
  readonly connection: ConnectionFlags;
}

/**
 * Declares the command's arguments, and returns a function that reads them after parsing. The action is an argument and not a subcommand,
 * so that options may precede it.
 */
export function declareArguments(command: Command): () => Arguments {
  command
    .description('list the dead letters in a topic, and replay or discard them')
    .argument('<action>')
    .argument('<topic>')
    .addHelpText(
      'after',
      `
Actions; dead letters that a filter leaves out stay for a later run:
  sendonce dead-letters list TOPIC      Show the dead letters that are neither replayed nor discarded.
  sendonce dead-letters replay TOPIC    Send them back to the groups in which they failed, exactly once.
  sendonce dead-letters discard TOPIC   Give them up, so that they no longer count.

TYPE comes from the topic's definition in --config, or else from the header ce_type.
COPY marks a dead letter whose event is listed earlier for the same group. If both have
the same ORIGIN, --origin selects both.

With --all, each dead letter is open, replayed or discarded. "resolved" means that an
earlier run replayed or discarded it, without recording which.

With --json, bytes that are not UTF-8 are printed as { "base64": … }.

--timeout also takes a duration, such as 2min. If the command reads recorded calls from
a store, it waits as long for those, and then goes on without them.

A replay with one of these risks is refused, and writes nothing, unless --accept names
the risk. So is one that cannot be checked for it. --dry-run makes the same checks.
  out-of-order  An event would run after a later one of its record key.
  compacted     It would replace a newer value in a compacted topic.
  other-groups  Other groups would get it again, as those with another library do.
  unread        Its group does not read the topic.
  wrong-group   --for-group would get it from a running group, or from one of several.
  new-keys      --to is not named as a retry topic, so calls may be repeated.
  twice         It may have been replayed or discarded before.
  expired       It failed over a week ago, or longer ago than dedup.retentionMs, so its
                keys or call keys may be forgotten.

A replay needs Kafka's transactions, which some hosted services lack. Stop it with Ctrl+C
or SIGTERM, and run it again: nothing is sent twice. After SIGKILL, the open transaction
holds up the destination's consumers until you run the command again, or it times out.`,
    )
    .option('--json', 'one JSON object per line, with values and headers')
    .option('--all', 'list: include resolved dead letters, and show the state of each')
    .option('--unknown', 'only dead letters of unknown state, as after a failover to a mirror')
    .option('--dry-run', 'replay, discard: show the selected dead letters, and write nothing')
    .option('--to <topic>', 'replay: to a retry topic of the group; default: the original topic')
    .option('--for-group <id>', 'replay: for this group, as after a rename; also repeats unread replays')
    .option('--accept <risk>', 'replay: despite this risk; repeatable, or separated by commas', readList)
    .option('--force', 'discard: everything, without a filter; replay: accepts out-of-order, compacted and unread')
    .option('--compression <name>', 'replay, discard: gzip, snappy, lz4 or zstd, for events that only fit compressed')
    .option(
      '--replay-group <id>',
      'the consumer group and transactional ID, the same for every run; default: TOPIC.return',
    )
    .option('--timeout <seconds>', 'fail after this long without progress; default: 30');
  withKafkaOptions(withFilterOptions(command)).addHelpText(
    'after',
    '\nExit codes: 0 done, 1 failed, 2 invalid arguments or a refused replay, 3 incomplete, 130 interrupted.\nA run is incomplete if it could do only part of its work, as when an original topic is gone.',
  );
  const given: GivenOption[] = [];
  for (const option of command.options)
    command.on(`option:${option.name()}`, (value) => given.push({ name: option.name(), value }));
  return () => readArguments(command, given);
}

interface GivenOption {
  readonly name: string;
  readonly value: string | undefined;
}

/** Refuses repeated, misplaced and valueless options, which could make a run change other messages than the operator meant. */
function checkOptions(command: Command, action: Arguments['action'], given: readonly GivenOption[]): void {
  for (const [index, { name, value }] of given.entries()) {
    const refuse = (problem: string): never => {
      throw new ConfigError(`--${name} ${problem}.`, [name]);
    };
    if (name !== 'header' && name !== 'accept' && given.findIndex((other) => other.name === name) < index)
      refuse('is given twice');
    // With an unset shell variable, as in `--key $KEY --dry-run`, an option would take the next one as its value, and the run would be
    // real.
    if (command.options.some(({ long }) => long === value?.split('=')[0])) refuse('has no value');
    if (Object.values(optionsOf).flat().includes(name) && !optionsOf[action].includes(name))
      refuse(`is not an option of ${action}`);
  }
}

/** @throws {ConfigError} */
function readArguments(command: Command, given: readonly GivenOption[]): Arguments {
  const [action, topic] = command.args;
  const flags = command.opts();
  // The error does not quote the arguments, since a misplaced one may be a password.
  if ((action !== 'list' && action !== 'replay' && action !== 'discard') || !topic)
    throw new ConfigError('Expected "list TOPIC", "replay TOPIC" or "discard TOPIC".', ['command']);
  checkOptions(command, action, given);
  if (action === 'discard' && !hasFilter(flags) && !flags.force && !flags.dryRun)
    throw new ConfigError('This discards every message of the topic. Add a filter, or confirm with --force.', [
      'force',
    ]);
  return {
    action,
    topic,
    to: optional(text)(flags.to, '--to'),
    forGroup: optional(text)(flags.forGroup, '--for-group'),
    accept: acceptedRisks(readRisks(flags.accept ?? [], '--accept'), flags.force ?? false),
    isDryRun: flags.dryRun ?? false,
    isJson: flags.json ?? false,
    isAll: flags.all ?? false,
    takesUnknown: flags.unknown ?? false,
    compression: oneOf(['none', 'gzip', 'snappy', 'lz4', 'zstd'], 'none')(flags.compression, '--compression'),
    groupId: text(flags.replayGroup ?? `${topic}.return`, '--replay-group'),
    timeoutMs: 1_000 * readTimeoutSeconds(flags.timeout ?? '30'),
    select: filterOf(flags, { isForChange: action !== 'list' }),
    connection: kafkaFlagsOf(command),
  };
}
