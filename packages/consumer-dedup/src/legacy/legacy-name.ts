import type { ClaimRequest, StoredRecord } from '../model/store.ts';

// A store may hold an event's key under another name than today's: without the `topic/tenant/` prefix (format 1), without ioredis's
// `keyPrefix`, or derived differently from the message. A claim of today's name alone would then repeat the event.
//
// A legacy name is such a name. It is only read: if the same event is recorded under it, the message counts as already processed. A store has no
// other way to read a key than to claim it, so a legacy name that proves to be free is released at once.
//
// name-reader.ts derives a message's legacy names, and transaction-claims.ts and lease-claims.ts read them in the two kinds of store.
//
// While `legacyKeys` reads format 1 in Postgres, a handler gets the outcome `in-progress` if it calls a deduplicator of its own namespace
// with its own idempotency key, even for another topic. Use another namespace for that call, or set `legacyKeys: false`.

/** Another name under which the key of a request may be stored. */
export interface LegacyName {
  readonly key: Buffer;
  /**
   * Whether a record found under this legacy name belongs to the request's event. Other topics, tenants or applications may use the same name.
   */
  matches(record: StoredRecord): boolean;
}

export type LegacyNamesOf<R extends ClaimRequest> = (request: R) => readonly LegacyName[];

export const noLegacyNames: readonly LegacyName[] = [];

/**
 * The note of a legacy name's claim. Releases up to 0.12.0 also completed such claims, as copies of the record under the key itself. Only the
 * record under the key counts.
 */
export const legacyNameNote = 'sendonce:alias';

/** Builds one claim request for each distinct legacy name, by its name. A legacy name that several requests share is claimed for the first of them. */
export function legacyNameClaims(
  requests: readonly ClaimRequest[],
  legacyNames: readonly (readonly LegacyName[])[],
): Map<string, ClaimRequest> {
  const claims = new Map<string, ClaimRequest>();
  for (const [index, { fingerprint, source }] of requests.entries()) {
    for (const { key } of legacyNames[index]!) {
      if (!claims.has(nameOf(key))) claims.set(nameOf(key), { key, fingerprint, source, note: legacyNameNote });
    }
  }
  return claims;
}

/** Returns the event's record under one of its legacy names, if any. `records` is keyed by {@link nameOf}. */
export function earlierRecord(
  legacyNames: readonly LegacyName[],
  records: ReadonlyMap<string, StoredRecord>,
): StoredRecord | undefined {
  for (const legacyName of legacyNames) {
    const record = records.get(nameOf(legacyName.key));
    if (record !== undefined && record.note !== legacyNameNote && legacyName.matches(record)) return record;
  }
  return undefined;
}

/** Converts a key to a string for use in maps and sorting. Latin-1 has one character per byte, so the strings compare as the bytes do. */
export function nameOf(key: Buffer): string {
  return key.toString('latin1');
}
