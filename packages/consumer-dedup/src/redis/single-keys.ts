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

interface Claim {
  readonly name: RedisArgument;
  readonly retentionMs: number;
  readonly leaseMs: number;
  readonly id: string;
  /** The line from `encodeMessage`. */
  readonly message: string;
}

interface Mark {
  readonly name: RedisArgument;
  readonly retentionMs: number;
  readonly fence: number;
  /** The text from `encodeResult`. */
  readonly result: string;
}

/** The mark, without a result, of a key under a shared lease. */
interface BatchMark {
  /** The Redis name of the lease's record. */
  readonly name: string;
  readonly retentionMs: number;
  readonly handle: SharedLeaseHandle;
}

interface Note {
  readonly name: RedisArgument;
  readonly fence: number;
  /** The line from `encodeMessage`. */
  readonly message: string;
}

type Unused = Pick<Mark, 'name' | 'fence'>;

interface Waiting<Kind, Request, Result> {
  /** The kind's first letter tells the shared script what to do. */
  readonly kind: Kind;
  readonly request: Request;
  resolve(result: Result | Promise<Result>): void;
  reject(error: unknown): void;
}

type Member =
  | Waiting<'claim', Claim, Response[]>
  | Waiting<'mark', Mark, boolean[]>
  | Waiting<'batch-mark', BatchMark, boolean[]>
  | Waiting<'note', Note, void>
  | Waiting<'unused', Unused, void>;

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

  claim(request: Claim): Promise<Response[]> {
    return new Promise((resolve, reject) => this.#add({ kind: 'claim', request, resolve, reject }));
  }

  /** Resolves with false if the key is no longer held under the mark's fence. */
  mark(request: Mark): Promise<boolean[]> {
    return new Promise((resolve, reject) => this.#add({ kind: 'mark', request, resolve, reject }));
  }

  /** Resolves with false if the shared lease no longer holds the key. */
  markInBatch(handle: SharedLeaseHandle, retentionMs: number): Promise<boolean[]> {
    const request = { name: this.#sharedLeases.recordName(handle.lease.id), retentionMs, handle };
    return new Promise((resolve, reject) => this.#add({ kind: 'batch-mark', request, resolve, reject }));
  }

  replaceNote(request: Note): Promise<void> {
    return new Promise((resolve, reject) => this.#add({ kind: 'note', request, resolve, reject }));
  }

  releaseUnused(request: Unused): Promise<void> {
    return new Promise((resolve, reject) => this.#add({ kind: 'unused', request, resolve, reject }));
  }

  /** Sends the requests that wait for the end of the tick. Any other request calls this first, so that it keeps its place. */
  flush(): void {
    this.#gathering.flush();
  }

  #add(member: Member): void {
    if (this.#placement.isStandalone) this.#gathering.add(member);
    else {
      this.flush();
      this.#send([member]);
      void this.#placement.check();
    }
  }

  /** A call has one retention and one lease length, so consumers that differ in those get separate calls. */
  #send(members: readonly Member[]): void {
    if (members.length > 1) void this.#placement.check();
    const retentionMs =
      members.find((member) => member.kind === 'claim' || member.kind === 'mark')?.request.retentionMs ?? 0;
    const leaseMs = members.find((member) => member.kind === 'claim')?.request.leaseMs ?? 0;
    const end = members.findIndex(
      ({ kind, request }) =>
        ((kind === 'claim' || kind === 'mark') && request.retentionMs !== retentionMs) ||
        (kind === 'claim' && request.leaseMs !== leaseMs),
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
    const args = [lengthDigits(leaseMs), retentionMs, this.#clock.latestMs(sentMs), kinds];
    for (const { kind, request } of members) {
      if (kind === 'claim') args.push(request.message + request.id);
      else if (kind === 'unused') args.push(request.fence);
      else if (kind === 'batch-mark') args.push(`${request.handle.lease.fence} ${request.handle.index}`);
      else args.push(`${request.fence} ${kind === 'mark' ? request.result : request.message}`);
    }
    const names = members.map(({ request }) => request.name);
    const reply = await runScript(this.#client, keyScripts.claimAndMark, names, args);
    const [first, succeeded, ...existing] = reply as [Buffer, Buffer, ...Buffer[]];
    if (leaseMs > 0) this.#clock.observe(decodeClaim(first).claimedAtMs, sentMs, leaseMs);
    const flags = decodeFlags(succeeded);
    for (const [index, member] of members.entries()) {
      if (member.kind === 'note' || member.kind === 'unused') member.resolve();
      else if (member.kind === 'mark') member.resolve([flags[index]!]);
      else if (member.kind === 'batch-mark')
        member.resolve(
          flags[index]
            ? [true]
            : this.#sharedLeases.complete(
                [{ handle: member.request.handle, result: null }],
                member.request.retentionMs,
              ),
        );
      else member.resolve(flags[index] ? [decodeClaim(first, index)] : decodeLater(existing.shift()!));
    }
  }
}

/** Rejects instead of throwing, so that a value that cannot be decoded fails only its own claim. */
async function decodeLater(response: Buffer): Promise<Response[]> {
  return [decodeResponse(response)];
}
