import type { ClaimRequest } from '../model/store.ts';

/** Above this many keys, binary parameters save more than their extra round trip costs. */
const maxKeys = 4;

/**
 * A claim's arguments as SQL literals, so that a small claim can be sent with its BEGIN. Everything
 * from a message is hexadecimal or a checked integer here, so no injection is possible under any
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

function array<T>(values: readonly T[], literal: (value: T) => string): string {
  return `ARRAY[${values.map(literal).join(', ')}]`;
}

function bytes(value: Buffer | null): string {
  return value === null ? 'NULL' : `pg_catalog.decode('${value.toString('hex')}', 'hex')`;
}

function text(value: string | null): string {
  return value === null ? 'NULL' : `pg_catalog.convert_from(${bytes(Buffer.from(String(value)))}, 'UTF8')`;
}
