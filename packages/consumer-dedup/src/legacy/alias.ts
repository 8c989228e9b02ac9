import type { ClaimRequest, StoredRecord } from '../model/store.ts';

// A store may hold an event's key under another name than today's: without the `topic/tenant/` prefix (format 1), without ioredis's
// `keyPrefix`, or derived differently from the message. A claim of today's name alone would then repeat the event.
//
// An alias is such a name. It is only read: if the same event is recorded under it, the message counts as already processed. A store has no
// other way to read a key than to claim it, so an alias that proves to be free is released at once.
//
// alias-reader.ts derives a message's aliases, and aliased-transaction.ts and aliased-leases.ts read them in the two kinds of store.
//
// While `legacyKeys` reads format 1 in Postgres, a handler gets the outcome `in-progress` if it calls a deduplicator of its own namespace
// with its own idempotency key, even for another topic. Use another namespace for that call, or set `legacyKeys: false`.

/** Another name under which the key of a request may be stored. */
export interface Alias {
  readonly key: Buffer;
  /**
   * Whether a record found under this alias belongs to the request's event. Other topics, tenants or applications may use the same name.
   */
  matches(record: StoredRecord): boolean;
}

export type AliasesOf<R extends ClaimRequest> = (request: R) => readonly Alias[];

export const noAliases: readonly Alias[] = [];

/**
 * The note of an alias's claim. Releases up to 0.12.0 also completed such claims, as copies of the record under the key itself. Only the
 * record under the key counts.
 */
export const aliasNote = 'sendonce:alias';

/** Builds one claim request for each distinct alias, by its name. An alias that several requests share is claimed for the first of them. */
export function aliasClaims(
  requests: readonly ClaimRequest[],
  aliases: readonly (readonly Alias[])[],
): Map<string, ClaimRequest> {
  const claims = new Map<string, ClaimRequest>();
  for (const [index, { fingerprint, source }] of requests.entries()) {
    for (const { key } of aliases[index]!) {
      if (!claims.has(nameOf(key))) claims.set(nameOf(key), { key, fingerprint, source, note: aliasNote });
    }
  }
  return claims;
}

/** Returns the event's record under one of its aliases, if any. `records` is keyed by {@link nameOf}. */
export function earlierRecord(
  aliases: readonly Alias[],
  records: ReadonlyMap<string, StoredRecord>,
): StoredRecord | undefined {
  for (const alias of aliases) {
    const record = records.get(nameOf(alias.key));
    if (record !== undefined && record.note !== aliasNote && alias.matches(record)) return record;
  }
  return undefined;
}

/** Converts a key to a string for use in maps and sorting. Latin-1 has one character per byte, so the strings compare as the bytes do. */
export function nameOf(key: Buffer): string {
  return key.toString('latin1');
}
