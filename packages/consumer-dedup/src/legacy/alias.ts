import type { ClaimRequest, StoredRecord } from '../model/store.ts';

/** Another name under which an earlier release stores the key of a request. */
export interface Alias {
  readonly key: Buffer;
  /** Whether it is written with the key, so that consumers of that release recognise the event. Otherwise it is only read. */
  readonly isWritten: boolean;
  /** Whether a record under this name is of the request's event: the name may be shared with other topics, tenants or applications. */
  matches(record: StoredRecord): boolean;
}

export type AliasesOf<R extends ClaimRequest> = (request: R) => readonly Alias[];

export const noAliases: readonly Alias[] = [];

/**
 * Marks a record that was written under an alias. Only earlier releases use it: this one reads the
 * key itself.
 */
export const aliasNote = 'sendonce:alias';

/** The claims of aliases, one for each name. A name that several requests share is claimed for the first. */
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

/** What an earlier release recorded of the event, if anything. `records` is by {@link nameOf}. */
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

/** Removes from `claimed`, and returns, the claims that are written with a request's key. */
export function takeWritten<T>(aliases: readonly Alias[], claimed: Map<string, T>): T[] {
  return aliases.flatMap(({ key, isWritten }) => {
    const claim = isWritten ? claimed.get(nameOf(key)) : undefined;
    if (claim === undefined) return [];
    claimed.delete(nameOf(key));
    return [claim];
  });
}

/** Latin-1 names compare as their bytes do. */
export function nameOf(key: Buffer): string {
  return key.toString('latin1');
}
