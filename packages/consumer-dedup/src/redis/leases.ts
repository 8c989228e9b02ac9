import { isAscii } from 'node:buffer';
import type { ClaimRequest, DoneAnswer, HeldAnswer, Lease, LeasedAnswer } from '../model/store.ts';
import { allEnded } from '../run/all-ended.ts';
import { keyHead, type RedisArgument, type RedisClient, runScript } from './client.ts';
import { withoutCommand } from './client-errors.ts';
import { claimLetGo, claimScript, completeScript, releaseScript, renewScript } from './key-scripts.ts';
import { keysPerCallMax, lengthDigits, type Script } from './script.ts';
import { ServerClock } from './server-clock.ts';
import { type LetGo, newLeaseId, SharedKey, type SharedLease, SharedLeases } from './shared-leases.ts';
import { decodeClaim, decodeResponse, encodeMessage, encodeResult, type SharedResponse } from './value.ts';

type ClaimResponse = DoneAnswer | LeasedAnswer | HeldAnswer;
type Times = { readonly leaseMs: number; readonly retentionMs: number };
type Completed = Lease & { readonly result: string | null };

/** The claims and leases under one prefix. */
export class RedisLeases {
  readonly #client: RedisClient;
  readonly #prefix: string;
  /** In a Cluster a script's keys must share a hash slot, which different keys almost never do. */
  readonly #keysPerCall: number;
  readonly #shared: SharedLeases;
  readonly #clock = new ServerClock();

  constructor(client: RedisClient, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
    this.#keysPerCall = client.isCluster ? 1 : keysPerCallMax;
    this.#shared = new SharedLeases(prefix, this.#script);
  }

  async claim(namespace: string, requests: readonly ClaimRequest[], times: Times): Promise<readonly ClaimResponse[]> {
    // Each chunk is sent as soon as it is encoded, so that the server can start on the first.
    const claiming = this.#inCalls(requests, (part) =>
      this.#claimTogether(this.#namesOf(namespace, part), part, times),
    );
    const responses = (await claiming).flat();
    // Most keys are new, and need no further request.
    return responses.every(isFinal) ? responses : this.#resolveShared(namespace, requests, responses, times);
  }

  renew(namespace: string, leases: readonly Lease[], leaseMs: number): Promise<readonly boolean[]> {
    return this.#divided(
      leases,
      (keys) => this.#shared.renew(keys, leaseMs),
      (alone) =>
        this.#script(renewScript, this.#namesOf(namespace, alone), [
          lengthDigits(leaseMs),
          ...alone.map(({ fence }) => fence),
        ]),
    );
  }

  complete(namespace: string, leases: readonly Completed[], retentionMs: number): Promise<readonly boolean[]> {
    return this.#divided(
      leases,
      (keys, own) =>
        this.#shared.complete(
          keys,
          own.map(({ result }) => result),
          retentionMs,
        ),
      (alone) => {
        const args: RedisArgument[] = [retentionMs];
        for (const { fence, result } of alone) args.push(fence, encodeResult(result));
        return this.#script(completeScript, this.#namesOf(namespace, alone), args);
      },
    );
  }

  release(namespace: string, leases: readonly Lease[]): Promise<readonly boolean[]> {
    return this.#divided(
      leases,
      (keys) => this.#shared.release(keys),
      (alone) =>
        this.#script(
          releaseScript,
          this.#namesOf(namespace, alone),
          alone.map(({ fence }) => fence),
        ),
    );
  }

  async #claimTogether(
    names: readonly RedisArgument[],
    requests: readonly ClaimRequest[],
    { leaseMs, retentionMs }: Times,
  ): Promise<(ClaimResponse | SharedResponse)[]> {
    const id = names.length === 1 ? '' : newLeaseId();
    let messages = '';
    for (const request of requests) messages += encodeMessage(request);
    const keys = id === '' ? names : [...names, this.#shared.nameOf(id)];
    const sentMs = performance.now();
    const latestMs = this.#clock.latestMs(sentMs);
    const reply = await this.#script(claimScript, keys, [lengthDigits(leaseMs), retentionMs, id, messages, latestMs]);
    const [claim, ...others] = reply as [Buffer, ...Integer[]];
    const fresh = decodeClaim(claim);
    this.#clock.observe(fresh.claimedAtMs, sentMs, leaseMs);
    const lease = { id, fence: fresh.fence, keyNames: names, keptMs: leaseMs + retentionMs };
    const { state, fence, attempt, claimedAtMs, takeover } = fresh;
    const responses: (ClaimResponse | SharedResponse)[] = names.map((_, index) =>
      id === '' ? fresh : { state, fence, attempt, claimedAtMs, takeover, handle: new SharedKey(lease, index) },
    );
    for (let at = 0; at < others.length; at += 2) {
      responses[integerOf(others[at]!) - 1] = decodeResponse(others[at + 1] as Buffer);
    }
    return responses;
  }

  /**
   * Resolves keys that were claimed under a shared lease, which says whether each is done, held or
   * claimable.
   */
  async #resolveShared(
    namespace: string,
    requests: readonly ClaimRequest[],
    claimed: readonly (ClaimResponse | SharedResponse)[],
    { leaseMs, retentionMs }: Times,
  ): Promise<ClaimResponse[]> {
    const responses: (ClaimResponse | SharedResponse | LetGo)[] = [...claimed];
    const byLease = new Map<string, { place: number; response: SharedResponse }[]>();
    for (const [place, response] of claimed.entries()) {
      if (response.state === 'shared') pushTo(byLease, response.leaseId, { place, response });
    }
    const looking = Array.from(byLease.values(), async (keys) => {
      const looked = await this.#shared.look(
        keys.map(({ response }) => response),
        leaseMs,
        this.#clock.latestMs(performance.now()),
      );
      for (const [at, { place }] of keys.entries()) responses[place] = looked[at]!;
    });
    await allEnded(looking);
    const letGo = responses.flatMap((response, place) => (response.state === 'let-go' ? [{ place, ...response }] : []));
    await this.#inCalls(letGo, async (part) => {
      const args: RedisArgument[] = [lengthDigits(leaseMs), retentionMs];
      for (const { place, value, fence, takeover } of part) {
        args.push(value, fence, takeover ? 'T' : 'F', encodeMessage(requests[place]!));
      }
      args.push(this.#clock.latestMs(performance.now()));
      const keys = this.#namesOf(
        namespace,
        part.map(({ place }) => requests[place]!),
      );
      const replies = (await this.#script(claimLetGo, keys, args)) as Buffer[];
      for (const [at, { place }] of part.entries()) responses[place] = decodeResponse(replies[at]!);
    });
    return responses as ClaimResponse[];
  }

  /**
   * One call per shared lease, and batched calls for keys that were claimed alone. Results are in
   * input order.
   */
  async #divided<L extends Lease>(
    leases: readonly L[],
    requestShared: (keys: readonly SharedKey[], own: readonly L[]) => Promise<readonly boolean[]>,
    requestAlone: (alone: readonly L[]) => Promise<unknown>,
  ): Promise<readonly boolean[]> {
    const responses: boolean[] = new Array(leases.length).fill(false);
    const alone: { place: number; lease: L }[] = [];
    const byLease = new Map<SharedLease, { places: number[]; keys: SharedKey[]; own: L[] }>();
    for (const [place, lease] of leases.entries()) {
      const key = lease.handle;
      if (!(key instanceof SharedKey)) {
        alone.push({ place, lease });
        continue;
      }
      let shared = byLease.get(key.lease);
      if (shared === undefined) {
        shared = { places: [], keys: [], own: [] };
        byLease.set(key.lease, shared);
      }
      shared.places.push(place);
      shared.keys.push(key);
      shared.own.push(lease);
    }
    const sharedRequests = Array.from(byLease.values(), async ({ places, keys, own }) => {
      const results = await requestShared(keys, own);
      for (const [at, place] of places.entries()) responses[place] = results[at]!;
    });
    const aloneRequests = this.#inCalls(alone, async (part) => {
      const results = (await requestAlone(part.map(({ lease }) => lease))) as Integer[];
      for (const [at, { place }] of part.entries()) responses[place] = integerOf(results[at]!) === 1;
    });
    await allEnded<unknown>([...sharedRequests, aloneRequests]);
    return responses;
  }

  /** Splits items into chunks of the maximum call size, and sends them concurrently. */
  #inCalls<T, R>(items: readonly T[], call: (part: readonly T[]) => Promise<R>): Promise<R[]> {
    const calls: Promise<R>[] = [];
    for (let from = 0; from < items.length; from += this.#keysPerCall) {
      calls.push(call(items.slice(from, from + this.#keysPerCall)));
    }
    return allEnded(calls);
  }

  #namesOf(namespace: string, items: readonly { readonly key: Buffer }[]): RedisArgument[] {
    const head = keyHead(this.#prefix, namespace);
    return items.map(({ key }) => nameOf(head, key));
  }

  readonly #script = async (
    script: Script,
    names: readonly RedisArgument[],
    args: readonly RedisArgument[],
  ): Promise<unknown> => {
    try {
      return await runScript(this.#client, script, names, args);
    } catch (error) {
      throw withoutCommand(error);
    }
  };
}

/** With `stringNumbers`, ioredis returns integers as text. */
type Integer = number | string | Buffer;

function integerOf(reply: Integer): number {
  return typeof reply === 'number' ? reply : Number(String(reply));
}

function pushTo<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}

function isFinal(response: ClaimResponse | SharedResponse): response is ClaimResponse {
  return response.state !== 'shared';
}

/** ioredis writes a command that is all text several times as fast as one with bytes in it. */
function nameOf(head: string, key: Buffer): RedisArgument {
  return isAscii(key) ? head + key.toString('latin1') : Buffer.concat([Buffer.from(head), key]);
}
