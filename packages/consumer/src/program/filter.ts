import { ConfigError } from '@sendonce/kafka-protocol/common';
import { deadLetterPrefix } from '../failure/dead-letter-record.ts';
import type { ConsumerMessage } from '../model/message.ts';

/** Options for `parseArgs`. */
export const filterFlags = {
  error: { type: 'string' },
  code: { type: 'string' },
  origin: { type: 'string' },
  group: { type: 'string' },
  key: { type: 'string' },
  header: { type: 'string', multiple: true },
} as const;

type Filters = { readonly [Name in Exclude<keyof typeof filterFlags, 'header'>]?: string | undefined } & {
  readonly header?: readonly string[] | undefined;
};

/** The text of a `parked-*` header. */
export function deadLetterHeader({ headers }: ConsumerMessage, field: string): string | undefined {
  return headers.get(`${deadLetterPrefix}${field}`)?.toString();
}

/** @throws {ConfigError} */
export function filterOf({
  error,
  code,
  origin,
  group,
  key,
  header = [],
}: Filters): (message: ConsumerMessage) => boolean {
  // As from an unset shell variable. Taken literally, it could replay everything.
  const empty = Object.entries({ error, code, origin, group, key }).find(([, given]) => given === '')?.[0];
  if (empty !== undefined) throw new ConfigError(`--${empty} is empty.`, [empty]);
  const position = origin === undefined ? [] : /^([^:]+)(?::(\d+)(?::(\d+))?)?$/.exec(origin);
  if (position === null)
    throw new ConfigError('--origin must be TOPIC, TOPIC:PARTITION or TOPIC:PARTITION:OFFSET.', ['origin']);
  const [, topic, partition, offset] = position;
  const fields = Object.entries({ topic, partition, offset, group, 'error-code': code });
  const pairs = header.map((pair) => {
    const at = pair.indexOf('=');
    if (at < 1) throw new ConfigError('--header must be NAME=VALUE.', ['header']);
    return { name: pair.slice(0, at), value: Buffer.from(pair.slice(at + 1)) };
  });
  return (message) =>
    fields.every(([field, wanted]) => wanted === undefined || deadLetterHeader(message, field) === wanted) &&
    (error === undefined || (deadLetterHeader(message, 'error') ?? '').toLowerCase().includes(error.toLowerCase())) &&
    (key === undefined || message.key?.equals(Buffer.from(key)) === true) &&
    pairs.every(({ name, value }) => message.headers.some(([each, bytes]) => each === name && bytes?.equals(value)));
}
