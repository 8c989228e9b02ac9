import type { ClaimRequest, StoredRecord } from '../model/store.ts';

// Aliases keep deduplication working across an upgrade or a rollback. Earlier releases stored some keys under other names: without the
// `topic/tenant/` prefix (format 1), without ioredis's `keyPrefix`, or derived differently from the message. If this release claimed only
// its own name for a key, it would repeat the events that they have processed, and they would repeat ours during a rolling deploy.
//
// An alias is such an earlier name of a key. Each claim of the key also claims its aliases:
//
// 1. If an earlier release has recorded the same event under an alias, the message is treated as already processed.
// 2. Otherwise the handler runs, and the aliases with `isWritten` are stored with the key, so that earlier releases see the event as done.
// 3. The claims of the other aliases served only to read them, and are released.
//
// alias-reader.ts derives a message's aliases, and aliased-transaction.ts and aliased-leases.ts claim them in the two kinds of store.
//
// @limit Deduplication: While `legacyKeys` writes both formats, an idempotency key that looks as if it had a topic, such as `refunds//x`, is
// not written in the old one. A consumer of the first release can then handle that event again. Upgrade every consumer.
//
// @limit Deduplication: While `legacyKeys` writes both formats, a handler gets the outcome `in-progress` if it calls a deduplicator of its
// own namespace with its own idempotency key, even for another topic. Use another namespace for that call, or set `legacyKeys: false`.

/** Another name under which an earlier release stores the key of a request. */
export interface Alias {
  readonly key: Buffer;
  /**
   * Whether the alias is stored together with the key, so that consumers of the earlier release recognise the event. If false, it is only
   * read.
   */
  readonly isWritten: boolean;
  /**
   * Whether a record found under this alias belongs to the request's event. Other topics, tenants or applications may use the same name.
   */
  matches(record: StoredRecord): boolean;
}

export type AliasesOf<R extends ClaimRequest> = (request: R) => readonly Alias[];

export const noAliases: readonly Alias[] = [];

/**
 * The note of every record that this release writes under an alias. Such a record exists only for earlier releases. This release ignores
 * it, and relies on the record under the key itself.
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

/**
 * Returns the record that an earlier release stored for the event under one of its aliases, if any. `records` is keyed by {@link nameOf}.
 */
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

/**
 * Removes from `claimed` the claims of the aliases that are to be stored with the key (`isWritten`), and returns them. The claims that
 * remain in `claimed` served only for reading, and the caller releases them.
 */
export function takeWritten<T>(aliases: readonly Alias[], claimed: Map<string, T>): T[] {
  return aliases.flatMap(({ key, isWritten }) => {
    const claim = isWritten ? claimed.get(nameOf(key)) : undefined;
    if (claim === undefined) return [];
    claimed.delete(nameOf(key));
    return [claim];
  });
}

/** Converts a key to a string for use in maps and sorting. Latin-1 has one character per byte, so the strings compare as the bytes do. */
export function nameOf(key: Buffer): string {
  return key.toString('latin1');
}
