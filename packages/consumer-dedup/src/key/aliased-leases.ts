import type {
  ClaimRequest,
  DoneAnswer,
  HeldAnswer,
  Lease,
  LeasedAnswer,
  LeaseStore,
  StoredRecord,
} from '../model/store.ts';
import { type AliasesOf, aliasClaims, earlierRecord, nameOf, takeWritten } from './alias.ts';

type Answer = DoneAnswer | LeasedAnswer | HeldAnswer;
type Leases = Pick<LeaseStore, 'claim' | 'renew' | 'complete' | 'release'>;

/** The handle of a lease that holds aliases too. */
class AliasedHandle {
  readonly owner: object;
  readonly handle: unknown;
  readonly aliases: readonly Lease[];

  constructor(owner: object, handle: unknown, aliases: readonly Lease[]) {
    this.owner = owner;
    this.handle = handle;
    this.aliases = aliases;
  }
}

/**
 * Leases on keys together with their aliases. Aliases are claimed first, so that of two consumers one gets both. A call
 * without aliases goes to the store unchanged.
 */
export class AliasedLeases<R extends ClaimRequest> implements Leases {
  readonly #keys: Leases;
  readonly #aliases: Leases;
  readonly #aliasesOf: (namespace: string) => AliasesOf<R>;

  constructor(keys: Leases, aliases: Leases, aliasesOf: (namespace: string) => AliasesOf<R>) {
    this.#keys = keys;
    this.#aliases = aliases;
    this.#aliasesOf = aliasesOf;
  }

  async claim(
    namespace: string,
    requests: readonly R[],
    times: Parameters<Leases['claim']>[2],
  ): Promise<readonly Answer[]> {
    const aliases = requests.map(this.#aliasesOf(namespace));
    if (aliases.every(({ length }) => length === 0)) return this.#keys.claim(namespace, requests, times);
    const claims = [...aliasClaims(requests, aliases).values()];
    const records = new Map<string, StoredRecord>();
    const held = new Map<string, HeldAnswer>();
    const leased = new Map<string, Lease & LeasedAnswer>();
    for (const [index, answer] of (await this.#aliases.claim(namespace, claims, times)).entries()) {
      const { key } = claims[index]!;
      if (answer.state === 'done') records.set(nameOf(key), answer.record);
      else if (answer.state === 'held') held.set(nameOf(key), answer);
      else leased.set(nameOf(key), { ...answer, key });
    }
    const unneeded: Lease[] = [];
    try {
      // The alias of one request can be the key of another.
      if (this.#keys === this.#aliases) {
        const own = requests.map(({ key }) => ({ key, isWritten: true, matches: () => false }));
        await giveBack(this.#aliases, namespace, takeWritten(own, leased));
      }
      const answers: (Answer | undefined)[] = aliases.map((own) =>
        own.map(({ key }) => held.get(nameOf(key))).find((answer) => answer !== undefined),
      );
      const free = requests.flatMap((_, index) => (answers[index] === undefined ? [index] : []));
      const asked = free.map((index) => requests[index]!);
      const claimed = free.length === 0 ? [] : await this.#keys.claim(namespace, asked, times);
      for (const [at, index] of free.entries()) {
        const answer = claimed[at]!;
        answers[index] = answer;
        if (answer.state !== 'leased') continue;
        const record = earlierRecord(aliases[index]!, records);
        if (record === undefined) answers[index] = this.#holding(answer, takeWritten(aliases[index]!, leased));
        else {
          answers[index] = { state: 'done', record };
          unneeded.push({ key: requests[index]!.key, fence: answer.fence, handle: answer.handle });
        }
      }
      return answers as Answer[];
    } finally {
      await Promise.all([
        giveBack(this.#keys, namespace, unneeded),
        giveBack(this.#aliases, namespace, [...leased.values()]),
      ]);
    }
  }

  renew(namespace: string, leases: readonly Lease[], leaseMs: number): Promise<readonly boolean[]> {
    return this.#both(leases, (store, own) => store.renew(namespace, own, leaseMs));
  }

  complete(
    namespace: string,
    leases: readonly (Lease & { readonly result: string | null })[],
    retentionMs: number,
  ): Promise<readonly boolean[]> {
    return this.#both(leases, (store, own) => store.complete(namespace, own, retentionMs));
  }

  release(namespace: string, leases: readonly Lease[]): Promise<readonly boolean[]> {
    return this.#both(leases, (store, own) => store.release(namespace, own));
  }

  #holding(answer: LeasedAnswer, aliases: readonly (Lease & LeasedAnswer)[]): LeasedAnswer {
    if (aliases.length === 0) return answer;
    const handle = new AliasedHandle(this, answer.handle, aliases);
    // A consumer of an earlier release that died has left its trace in the alias alone.
    const takenOver = aliases.find(({ takeover }) => takeover);
    if (takenOver === undefined) return { ...answer, handle };
    return { ...answer, handle, takeover: true, attempt: Math.max(answer.attempt, takenOver.attempt) };
  }

  /** A lease counts only with its aliases: a consumer of an earlier release takes over by those. */
  async #both<L extends Lease>(
    leases: readonly L[],
    call: (store: Leases, leases: readonly L[]) => Promise<readonly boolean[]>,
  ): Promise<readonly boolean[]> {
    const isOwn = (handle: unknown): handle is AliasedHandle =>
      handle instanceof AliasedHandle && handle.owner === this;
    if (!leases.some(({ handle }) => isOwn(handle))) return call(this.#keys, leases);
    const aliases: L[] = [];
    const owners: number[] = [];
    const own = leases.map((lease, index) => {
      if (!isOwn(lease.handle)) return lease;
      for (const { key, fence, handle } of lease.handle.aliases) {
        aliases.push({ ...lease, key, fence, handle });
        owners.push(index);
      }
      return { ...lease, handle: lease.handle.handle };
    });
    const [answers, ofAliases] = await Promise.all([call(this.#keys, own), call(this.#aliases, aliases)]);
    const lost = new Set(owners.filter((_, at) => !ofAliases[at]));
    return answers.map((answer, index) => answer && !lost.has(index));
  }
}

/** The store with aliases kept beside the keys. Its `claim` must be given requests of the type that `aliasesOf` takes. */
export function withAliases<R extends ClaimRequest>(store: LeaseStore, aliasesOf: AliasesOf<R>): LeaseStore {
  const { kind, name } = store;
  return Object.assign(new AliasedLeases(store, store, () => aliasesOf), { kind, name, open: () => store.open() });
}

/** A lease that the store cannot be told of ends by itself. */
async function giveBack(store: Leases, namespace: string, leases: readonly Lease[]): Promise<void> {
  if (leases.length > 0) await store.release(namespace, leases).catch(() => undefined);
}
