import type { ClaimRequest, NextOffset } from '../model/store.ts';

/** Above this many keys, binary parameters save more than their extra round trip costs. */
const maxKeys = 4;

/**
 * A claim's arguments as SQL literals, so that a small claim can be sent with its BEGIN. Everything
 * from a message is hexadecimal, a checked integer or plain text here, so no injection is possible under any
 * server setting. `null` if parameters must be used.
 */
export function claimLiterals(
  epoch: number,
  waitMs: number,
  namespace: string,
  requests: readonly ClaimRequest[],
): readonly string[] | null {
  if (requests.length > maxKeys) return null;
  const partitions = requests.map(({ source }) => source.partition);
  if (![epoch, waitMs, ...partitions].every((each) => each === null || Number.isSafeInteger(each))) return null;
  return [
    String(epoch),
    `'${waitMs}'`,
    text(namespace),
    array(requests, ({ key }) => bytes(key)),
    array(requests, ({ fingerprint }) => bytes(fingerprint)),
    array(requests, ({ source }) => text(source.topic)),
    array(partitions, (partition) => (partition === null ? 'NULL' : String(partition))),
    array(requests, ({ source }) => (source.offset === null ? 'NULL' : BigInt(source.offset).toString())),
    array(requests, ({ note }) => text(note)),
  ];
}

/** The same for `claimOne` of the statements. */
export function claimOneLiterals(namespace: string, request: ClaimRequest): readonly string[] | null {
  const { key, fingerprint, source, note } = request;
  const { topic, partition, offset } = source;
  if (partition !== null && !Number.isSafeInteger(partition)) return null;
  return [text(namespace), hex(key), hex(fingerprint), text(topic), integer(partition), integer(offset), text(note)];
}

/** The same for `storeOffset` of the statements. */
export function offsetLiterals(namespace: string, offset: NextOffset): readonly string[] | null {
  const { topic, partition, nextOffset, topicId, processedFrom, reader, expectedOffset = null } = offset;
  if (!Number.isSafeInteger(partition)) return null;
  const position = [text(namespace), text(topic), integer(partition), integer(nextOffset), text(topicId)];
  return [...position, integer(processedFrom), text(reader), integer(expectedOffset)];
}

function array<T>(values: readonly T[], literal: (value: T) => string): string {
  return `ARRAY[${values.map(literal).join(', ')}]`;
}

function integer(value: number | bigint | null): string {
  return value === null || value === undefined ? 'NULL' : `'${typeof value === 'number' ? value : BigInt(value)}'`;
}

function hex(value: Buffer | null): string {
  return value === null ? 'NULL' : `'${value.toString('hex')}'`;
}

function bytes(value: Buffer | null): string {
  return value === null ? 'NULL' : `pg_catalog.decode(${hex(value)}, 'hex')`;
}

/** No quote, backslash or byte outside ASCII: such text means the same in every encoding. Decoding costs the server far more. */
const plainText = /^[\w .:/@+=-]*$/;

function text(value: string | null): string {
  if (value === null || value === undefined) return 'NULL';
  const given = String(value);
  return plainText.test(given) ? `'${given}'` : `pg_catalog.convert_from(${bytes(Buffer.from(given))}, 'UTF8')`;
}
