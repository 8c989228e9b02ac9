import { StoreSetupError } from '../model/errors.ts';
import type { SharedRequests } from '../model/shared-requests.ts';
import type { DoneAnswer, HeldAnswer, LeasedAnswer } from '../model/store.ts';
import { type RedisArgument, type RedisClient, runScript } from './client.ts';
import { isReply } from './client-errors.ts';
import { Gathering } from './gathering.ts';
import { keyScripts } from './key-scripts.ts';
import type { Placement } from './placement.ts';
import { lengthDigits } from './script.ts';
import type { ServerClock } from './server-clock.ts';
import type { SharedLeaseHandle, SharedLeases } from './shared-leases.ts';
import { decodeClaim, decodeFlags, decodeResponse, type SharedResponse } from './value.ts';

// Claims, marks, notes and releases of unused claims, each for a single key. On a standalone server, those of one tick share a script call
// (see gathering.ts). Elsewhere each has a call of its own, of the same script.
//
// A batch handler that awaits `markDone` also marks one key at a time, but under its batch's shared lease. The shared call does that only
// while the lease is live and holds the key. Any other such mark is sent again, so that shared-leases.ts decides the rare cases.
//
// A failure belongs to its key. If Redis refuses a shared call, for example because one key has another type, each member is sent again
// alone and gets its own result. That is safe although the call may have run in part: a claim recognises its lease by its ID, and the
// others are idempotent. A broken connection fails all members, as it would have failed their separate calls.

type Response = DoneAnswer | LeasedAnswer | HeldAnswer | SharedResponse;

type Times = { readonly leaseMs: number; readonly retentionMs: number };

interface Member extends Times {
  /** The kind's first letter tells the script what to do with `argument`. */
  readonly kind: 'claim' | 'mark' | 'batch-mark' | 'note' | 'unused';
  readonly name: RedisArgument;
  readonly argument: RedisArgument;
  /** Marks a `batch-mark`'s key if the shared call has not. */
  readonly otherwise: (() => Promise<boolean[]>) | undefined;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

/** Claims and marks single keys. Each result is an array of one, which the store can return without a further promise. */
export class SingleKeys {
  readonly #client: RedisClient;
  readonly #clock: ServerClock;
  readonly #placement: Placement;
  readonly #sharedLeases: SharedLeases;
  readonly #gathering: Gathering<Member>;

  constructor(
    client: RedisClient,
    clock: ServerClock,
    placement: Placement,
    sharedLeases: SharedLeases,
    shared: SharedRequests,
  ) {
    this.#client = client;
    this.#clock = clock;
    this.#placement = placement;
    this.#sharedLeases = sharedLeases;
    this.#gathering = new Gathering((members) => this.#send(members), shared);
  }

  /** `message` is the line from `encodeMessage`. */
  claim(name: RedisArgument, message: string, id: string, { leaseMs, retentionMs }: Times): Promise<Response[]> {
    return this.#request('claim', name, message + id, leaseMs, retentionMs);
  }

  /** Resolves with false if the key is no longer held under `fence`. `result` is the text from `encodeResult`. */
  mark(name: RedisArgument, fence: number, result: string, retentionMs: number): Promise<boolean[]> {
    return this.#request('mark', name, `${fence} ${result}`, 0, retentionMs);
  }

  /** Marks a key without a result. Resolves with false if its shared lease no longer holds it. */
  markInBatch(handle: SharedLeaseHandle, retentionMs: number): Promise<boolean[]> {
    const { lease, index } = handle;
    const otherwise = () => this.#sharedLeases.complete([{ handle, result: null }], retentionMs);
    return this.#request(
      'batch-mark',
      this.#sharedLeases.recordName(lease.id),
      `${lease.fence} ${index}`,
      0,
      0,
      otherwise,
    );
  }

  async replaceNote(name: RedisArgument, fence: number, message: string): Promise<void> {
    await this.#request('note', name, `${fence} ${message}`, 0, 0);
  }

  async releaseUnused(name: RedisArgument, fence: number): Promise<void> {
    await this.#request('unused', name, fence, 0, 0);
  }

  /** Sends the requests that wait for the end of the tick. Any other request calls this first, so that it keeps its place. */
  flush(): void {
    this.#gathering.flush();
  }

  /** A time of 0 means that this kind of request has none. */
  #request<Result>(
    kind: Member['kind'],
    name: RedisArgument,
    argument: RedisArgument,
    leaseMs: number,
    retentionMs: number,
    otherwise?: Member['otherwise'],
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const member = { kind, name, argument, leaseMs, retentionMs, otherwise, resolve, reject };
      if (this.#placement.isStandalone) return this.#gathering.add(member);
      this.flush();
      this.#send([member]);
      void this.#placement.check();
    });
  }

  /** A call has one retention and one lease length, so consumers that differ in those get separate calls. */
  #send(members: readonly Member[]): void {
    if (members.length > 1) void this.#placement.check();
    const retentionMs = members.find((member) => member.retentionMs > 0)?.retentionMs ?? 0;
    const leaseMs = members.find((member) => member.leaseMs > 0)?.leaseMs ?? 0;
    const end = members.findIndex(
      (member) => (member.retentionMs || retentionMs) !== retentionMs || (member.leaseMs || leaseMs) !== leaseMs,
    );
    if (members.length > 1 && !this.#placement.isStandalone) for (const member of members) this.#send([member]);
    else if (end >= 0) for (const part of [members.slice(0, end), members.slice(end)]) this.#send(part);
    else this.#call(members, leaseMs, retentionMs).catch((error: unknown) => this.#onFailure(members, error));
  }

  #onFailure(members: readonly Member[], error: unknown): void {
    const isRefusal = this.#placement.noteIfCrossSlot(error) || isReply(error) || error instanceof StoreSetupError;
    for (const member of members) {
      if (isRefusal && members.length > 1) this.#send([member]);
      else member.reject(error);
    }
  }

  async #call(members: readonly Member[], leaseMs: number, retentionMs: number): Promise<void> {
    const sentMs = performance.now();
    const kinds = members.map(({ kind }) => kind[0]).join('');
    const args: RedisArgument[] = [lengthDigits(leaseMs), retentionMs, this.#clock.latestMs(sentMs), kinds];
    for (const { argument } of members) args.push(argument);
    const names = members.map(({ name }) => name);
    const reply = await runScript(this.#client, keyScripts.claimAndMark, names, args);
    const [first, succeeded, ...existing] = reply as [Buffer, Buffer, ...Buffer[]];
    if (leaseMs > 0) this.#clock.observe(decodeClaim(first).claimedAtMs, sentMs, leaseMs);
    const flags = decodeFlags(succeeded);
    members.forEach(({ kind, otherwise, resolve }, index) => {
      if (kind === 'claim') resolve(flags[index] ? [decodeClaim(first, index)] : decodeLater(existing.shift()!));
      else resolve(!flags[index] && otherwise ? otherwise() : [flags[index]]);
    });
  }
}

/** Rejects instead of throwing, so that a value that cannot be decoded fails only its own claim. */
async function decodeLater(response: Buffer): Promise<Response[]> {
  return [decodeResponse(response)];
}
