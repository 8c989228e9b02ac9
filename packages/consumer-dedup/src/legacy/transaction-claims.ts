import type { ClaimRequest, DedupTransaction, StoredRecord } from '../model/store.ts';
import { earlierRecord, type LegacyName, type LegacyNamesOf, legacyNameClaims, nameOf } from './legacy-name.ts';

type Responses = Promise<readonly ('fresh' | StoredRecord)[]>;

/** Claims keys in a transaction, and reads their legacy names (see legacy-name.ts). A call without legacy names goes to the transaction unchanged. */
export function claimInTransaction<R extends ClaimRequest>(
  transaction: DedupTransaction<unknown>,
  requests: readonly R[],
  legacyNamesOf: LegacyNamesOf<R>,
): Responses {
  const legacyNames = requests.map(legacyNamesOf);
  if (legacyNames.every(({ length }) => length === 0)) return transaction.claim(requests);
  return claimBoth(transaction, requests, legacyNames);
}

async function claimBoth(
  transaction: DedupTransaction<unknown>,
  requests: readonly ClaimRequest[],
  legacyNames: readonly (readonly LegacyName[])[],
): Responses {
  const claims = legacyNameClaims(requests, legacyNames);
  for (const request of requests) claims.set(nameOf(request.key), request);
  // Keys and legacy names go in one claim, in the sorted order that every release uses, so that two transactions cannot deadlock (rule D5).
  const names = [...claims.keys()].sort();
  const claimed = await transaction.claim(names.map((name) => claims.get(name)!));
  const records = new Map<string, StoredRecord>();
  const unneeded = new Map<string, Buffer>();
  for (const [index, name] of names.entries()) {
    const response = claimed[index]!;
    if (response === 'fresh') unneeded.set(name, claims.get(name)!.key);
    else records.set(name, response);
  }
  const responses = requests.map(
    ({ key }, index) => records.get(nameOf(key)) ?? earlierRecord(legacyNames[index]!, records) ?? 'fresh',
  );
  for (const [index, { key }] of requests.entries()) if (responses[index] === 'fresh') unneeded.delete(nameOf(key));
  if (unneeded.size > 0) await transaction.forget([...unneeded.values()]);
  return responses;
}
