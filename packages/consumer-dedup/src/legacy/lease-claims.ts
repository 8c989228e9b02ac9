import type { ClaimRequest, DoneAnswer, HeldAnswer, Lease, LeasedAnswer, LeaseStore } from '../model/store.ts';
import { earlierRecord, type LegacyName, type LegacyNamesOf, legacyNameClaims, nameOf } from './legacy-name.ts';

type ClaimResponse = DoneAnswer | LeasedAnswer | HeldAnswer;
type Leases = Pick<LeaseStore, 'claim' | 'release'>;
type Times = Parameters<Leases['claim']>[2];

/** Claims keys in a lease store, and reads their legacy names (see legacy-name.ts). A call without legacy names goes to the store unchanged. */
export class LeasesWithLegacyNames<R extends ClaimRequest> {
  readonly #keys: Leases;
  readonly #legacyNames: Leases;
  readonly #legacyNamesOf: (namespace: string) => LegacyNamesOf<R>;

  constructor(keys: Leases, legacyNames: Leases, legacyNamesOf: (namespace: string) => LegacyNamesOf<R>) {
    this.#keys = keys;
    this.#legacyNames = legacyNames;
    this.#legacyNamesOf = legacyNamesOf;
  }

  claim(namespace: string, requests: readonly R[], times: Times): Promise<readonly ClaimResponse[]> {
    const legacyNames = requests.map(this.#legacyNamesOf(namespace));
    if (legacyNames.every(({ length }) => length === 0)) return this.#keys.claim(namespace, requests, times);
    return this.#claimBoth(namespace, requests, legacyNames, times);
  }

  async #claimBoth(
    namespace: string,
    requests: readonly R[],
    legacyNames: readonly (readonly LegacyName[])[],
    times: Times,
  ): Promise<readonly ClaimResponse[]> {
    // The legacy names are released before the keys are claimed, because one request's legacy name can be another request's key.
    const found = await this.#read(namespace, legacyNameClaims(requests, legacyNames), times);
    const ofLegacyNames = legacyNames.map((own) => own.map(({ key }) => found.get(nameOf(key))!));
    const records = new Map([...found].flatMap(([name, each]) => (each.state === 'done' ? [[name, each.record]] : [])));
    // The holder of a legacy name may yet record the event under it, so the message waits.
    const responses: (ClaimResponse | undefined)[] = ofLegacyNames.map((own) =>
      own.find(({ state }) => state === 'held'),
    );
    const free = requests.flatMap((_, index) => (responses[index] === undefined ? [index] : []));
    const requested = free.map((index) => requests[index]!);
    const claimed = free.length === 0 ? [] : await this.#keys.claim(namespace, requested, times);
    const unneeded: Lease[] = [];
    for (const [at, index] of free.entries()) {
      const response = claimed[at]!;
      responses[index] = response;
      if (response.state !== 'leased') continue;
      const record = earlierRecord(legacyNames[index]!, records);
      responses[index] =
        record === undefined ? withTakeover(response, ofLegacyNames[index]!) : { state: 'done', record };
      if (record !== undefined) unneeded.push({ ...response, key: requests[index]!.key });
    }
    await releaseQuietly(this.#keys, namespace, unneeded);
    return responses as ClaimResponse[];
  }

  /** Resolves to the store's response for each legacy name, by its name, and leaves none of them held. */
  async #read(
    namespace: string,
    claims: ReadonlyMap<string, ClaimRequest>,
    { leaseMs }: Times,
  ): Promise<Map<string, ClaimResponse>> {
    const requests = [...claims.values()];
    // A store keeps a released claim for the retention, so that is made short.
    const responses = await this.#legacyNames.claim(namespace, requests, { leaseMs, retentionMs: leaseMs });
    const leases = responses.flatMap((each, at) =>
      each.state === 'leased' ? { ...each, key: requests[at]!.key } : [],
    );
    await releaseQuietly(this.#legacyNames, namespace, leases);
    return new Map(requests.map(({ key }, at) => [nameOf(key), responses[at]!]));
  }
}

/** An expired lease on a legacy name shows that a handler may have run for the event, so it counts as a takeover of the key too. */
function withTakeover(response: LeasedAnswer, ofLegacyNames: readonly ClaimResponse[]): LeasedAnswer {
  const takenOver = ofLegacyNames.find((each): each is LeasedAnswer => each.state === 'leased' && each.takeover);
  if (takenOver === undefined) return response;
  return { ...response, takeover: true, attempt: Math.max(response.attempt, takenOver.attempt) };
}

/** Releases leases and ignores errors, since a lease that is not released simply expires. */
async function releaseQuietly(store: Leases, namespace: string, leases: readonly Lease[]): Promise<void> {
  if (leases.length > 0) await store.release(namespace, leases).catch(() => undefined);
}
