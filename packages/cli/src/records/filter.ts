import type { ConsumerMessage } from '@sendonce/consumer';
import { deadLetterPrefix, mayHave } from '@sendonce/consumer/operations';
import { ConfigError } from '@sendonce/foundation';
import type { Command } from 'commander';
import { headerOf } from './headers.ts';
import { keyFilterOf } from './printed-key.ts';

export function withFilterOptions(command: Command): Command {
  return command
    .optionsGroup('Filters; a dead letter must match all:')
    .option('--error <text>', 'the reason contains this text, in any letter case')
    .option('--code <code>', 'the error’s code')
    .option('--origin <topic[:partition[:offset]]>', 'the original record')
    .option('--group <id>', 'the consumer group in which it failed')
    .option('--key <text>', 'the record’s key, as it is or as list prints it')
    .option('--before <partition:offset,...>', 'in these partitions of the dead-letter topic, before these offsets')
    .option('--header <name=value>', 'may be repeated', (pair, earlier: readonly string[] = []) => [...earlier, pair])
    .optionsGroup('Options:');
}

const textFilters = ['error', 'code', 'origin', 'group', 'key', 'before'] as const;

type Filters = { readonly [Name in (typeof textFilters)[number]]?: string | undefined } & {
  readonly header?: readonly string[] | undefined;
};

export const hasFilter = (filters: Filters): boolean =>
  filters.header !== undefined || textFilters.some((name) => filters[name] !== undefined);

/** Returns the text of the dead-letter header `parked-<field>`. */
export function deadLetterHeader({ headers }: ConsumerMessage, field: string): string | undefined {
  return headers.get(`${deadLetterPrefix}${field}`)?.toString();
}

/** Returns as much of `TOPIC:PARTITION:OFFSET` as the dead letter's headers name. */
export function originTextOf(message: ConsumerMessage): string {
  return ['topic', 'partition', 'offset'].flatMap((field) => deadLetterHeader(message, field) ?? []).join(':');
}

/**
 * Builds the message filter from the command's options. For a replay or discard (`isForChange`), the filter throws if `key` matches two
 * different keys that are printed alike.
 * @throws {ConfigError} for an empty or malformed option.
 */
export function filterOf(
  { error, code, origin, group, key, before, header = [] }: Filters,
  { isForChange = false } = {},
): (message: ConsumerMessage) => boolean {
  // An empty value, as from an unset shell variable, is refused. Taken literally, it could select every message for the replay.
  const empty = Object.entries({ error, code, origin, group, key }).find(([, given]) => given === '')?.[0];
  if (empty !== undefined) throw new ConfigError(`--${empty} is empty.`, [empty]);
  const position = origin === undefined ? [] : /^([^:]+)(?::(\d+)(?::(\d+))?)?$/.exec(origin);
  if (position === null)
    throw new ConfigError('--origin must be TOPIC, TOPIC:PARTITION or TOPIC:PARTITION:OFFSET.', ['origin']);
  const [, topic, partition, offset] = position;
  const fields = Object.entries({ topic, partition, offset, group, 'error-code': code });
  const pairs = header.map(headerOf).map(([name, value]) => ({ name, value: Buffer.from(value) }));
  if (before !== undefined && !/^\d+:\d+(,\d+:\d+)*$/.test(before))
    throw new ConfigError('--before must be PARTITION:OFFSET, or several with commas.', ['before']);
  const ends = before && new Map(before.split(',').map((each) => each.split(':').map(Number) as [number, number]));
  const keyFilter = key === undefined ? null : keyFilterOf(key, isForChange);
  const exact = [keyFilter?.isLiteral ? key : undefined, offset, code, group, topic].flatMap((text) =>
    text === undefined ? [] : [Buffer.from(text)],
  );
  const mayMatch = mayHave([...exact, ...pairs.map(({ value }) => value)]);
  return (message) =>
    (!ends || message.offset < (ends.get(message.partition) ?? 0)) &&
    mayMatch(message) &&
    fields.every(([field, wanted]) => wanted === undefined || deadLetterHeader(message, field) === wanted) &&
    (error === undefined || (deadLetterHeader(message, 'error') ?? '').toLowerCase().includes(error.toLowerCase())) &&
    pairs.every(({ name, value }) => message.headers.some(([each, bytes]) => each === name && bytes?.equals(value))) &&
    (keyFilter?.matches(message.key) ?? true);
}
