import { allEnded } from '@sendonce/foundation';
import type { DoneAnswer, HeldAnswer } from '../model/store.ts';
import { leaseHead, type RedisArgument, type RedisClient, runScript } from './client.ts';
import { isReply, refusesAllWrites } from './client-errors.ts';
import { keyScripts } from './key-scripts.ts';
import { sharedLease } from './lease-scripts.ts';
import type { Placement } from './placement.ts';
import { lengthDigits, type Script } from './script.ts';
import { decodeFlags, decodeMessages, encodeResult, type SharedResponse } from './value.ts';

// Shared leases make batches cheap. If every key held its own lease, completing a batch would rewrite every key. Instead, the new keys of
// one claim call, up to 100, store only a pointer to one lease record, which holds the state of each. One write to that record completes
// them all.
//
// A later claim of such a key takes more steps:
//
// 1. The claim script finds the pointer and returns it.
// 2. `inspect` reads the lease record. If the key is done or still held, that is the response.
// 3. Otherwise `inspect` marks the key as abandoned in the record, so that the old holder can no longer complete it, and the script
//    `claimAbandoned` replaces the pointer with a lease of the key's own.
//
// So a duplicate costs a second round trip, and keys outlive their retention by up to one lease. On a sharded Redis, keys are claimed one
// by one, and each has its own lease. For the record's layout, see lease-scripts.ts.
//
// Redis can gain shards while a shared lease is held, and then refuses every script that has both the record and a key. Servers word that
// differently, so after an unknown refusal the record and each key get a call of their own. A completion writes the record first, since that
// decides against a takeover. A duplicate that comes before the key is written finds it done, but without its result.

/** A lease on several keys that were claimed together, so that one write can complete or release them all. */
interface SharedLease {
  /** Set once the record and the keys are completed by separate calls. A retry must do the same, or it would skip the keys' results. */
  isSplit?: true;
  readonly id: string;
  readonly fence: number;
  readonly keyNames: readonly RedisArgument[];
  /** How long Redis keeps the keys after a claim or a renewal: the lease plus the retention. */
  readonly keptMs: number;
}

/** The `handle` of a key that was claimed under a shared lease: that lease, and the key's index in it. */
export class SharedLeaseHandle {
  readonly lease: SharedLease;
  readonly index: number;

  constructor(lease: SharedLease, index: number) {
    this.lease = lease;
    this.index = index;
  }
}

/**
 * A key that its shared lease no longer holds, and that must be claimed again. The Redis key still contains `value`, the pointer to that
 * lease, unless another consumer has claimed or completed the key meanwhile.
 */
export interface Abandoned {
  readonly state: 'abandoned';
  /**
   * The pointer to the shared lease that the claim read from the Redis key. It is empty if the key is known to have been overwritten since.
   */
  readonly value: Buffer;
  /** The fence of the previous claim, or 0 if its lease record no longer exists. */
  readonly fence: number;
  readonly takeover: boolean;
}

/** Keys that all belong to the same shared lease. */
type Members<Fields = unknown> = readonly (Fields & { readonly handle: SharedLeaseHandle })[];

/** Reads and changes the records of shared leases, through the scripts in lease-scripts.ts. */
export class SharedLeases {
  readonly #prefix: string;
  readonly #client: RedisClient;
  readonly #placement: Placement;

  constructor(client: RedisClient, prefix: string, placement: Placement) {
    this.#placement = placement;
    this.#prefix = leaseHead(prefix);
    this.#client = client;
  }

  recordName(id: string): string {
    return this.#prefix + id;
  }

  /**
   * Reads the states of keys that share one lease. A key that was released, or whose lease has expired, is marked as abandoned in the lease
   * record and returned as {@link Abandoned}.
   */
  async inspect(
    keys: readonly SharedResponse[],
    ownLeaseMs: number,
    latestMs: number,
  ): Promise<(DoneAnswer | HeldAnswer | Abandoned)[]> {
    const args = [bytesOf(keys.map(({ index }) => index)), ownLeaseMs, latestMs];
    const reply = await runScript(this.#client, sharedLease.inspect, [this.recordName(keys[0]!.leaseId)], args);
    const [states, numbers, messages] = reply as [Buffer, Buffer, Buffer];
    const records = decodeMessages(messages, numbers.readDoubleBE(16));
    return keys.map(({ value }, at) => {
      const state = String.fromCharCode(states[at]!);
      if (state === 'D') return { state: 'done', record: records.next().value! };
      if (state === 'H') return { state: 'held', remainingMs: numbers.readDoubleBE(0) };
      // After our claim read the key's pointer, the holder completed the key and replaced the pointer with a full value. Reporting the key
      // as abandoned makes the caller claim it again, and that claim returns the new value.
      if (state === 'O') return { state: 'abandoned', value: Buffer.alloc(0), fence: 0, takeover: false };
      return { state: 'abandoned', value, fence: numbers.readDoubleBE(8), takeover: state === 'T' };
    });
  }

  async renew(keys: Members, leaseMs: number): Promise<boolean[]> {
    const { lease } = keys[0]!.handle;
    const args = [lengthDigits(leaseMs), lease.keptMs, lease.id];
    const flags = await this.#run(sharedLease.renew, lease, lease.keyNames, args).catch(async (error: unknown) => {
      if (!this.#isRefusal(error)) throw error;
      const renewals = lease.keyNames.map((_, index) =>
        this.#runOnKey(keyScripts.renewPointer, { lease, index }, [lease.keptMs]),
      );
      return this.#run(sharedLease.renew, lease, [], [...args, (await allEnded(renewals)).map(Number).join('')]);
    });
    return keys.map(({ handle }) => flags![handle.index] === true);
  }

  async complete(keys: Members<{ readonly result: string | null }>, retentionMs: number): Promise<boolean[]> {
    const flags = keys.every(({ result }) => result === null) ? await this.#change(sharedLease.complete, keys) : null;
    if (flags !== null) return flags;
    const { lease } = keys[0]!.handle;
    const indices = keys.map(({ handle }) => handle.index);
    const names = indices.map((index) => lease.keyNames[index]!);
    const args = [bytesOf(indices), retentionMs, lease.id, ...keys.map(({ result }) => encodeResult(result))];
    try {
      if (!lease.isSplit) return (await this.#run(sharedLease.completeEach, lease, names, args))!;
    } catch (error) {
      if (!this.#isRefusal(error)) throw error;
    }
    lease.isSplit = true;
    const record = [this.recordName(lease.id)];
    const reply = await runScript(this.#client, sharedLease.completeRecord, record, [lease.fence, bytesOf(indices)]);
    return allEnded(
      keys.map(async ({ handle, result }, at) => {
        const claim = (reply as Buffer[])[at]!;
        if (claim.length === 0) return false;
        return this.#runOnKey(keyScripts.completePointer, handle, [retentionMs, claim, encodeResult(result)]);
      }),
    );
  }

  async release(keys: Members): Promise<boolean[]> {
    return (await this.#change(sharedLease.release, keys))!;
  }

  /** Releases every key that the shared lease with this ID still holds. Does nothing if there is no such lease. */
  async releaseAll(id: string): Promise<void> {
    await runScript(this.#client, sharedLease.releaseAll, [this.recordName(id)], []);
  }

  #isRefusal(error: unknown): boolean {
    return this.#placement.noteIfCrossSlot(error) || (isReply(error) && !refusesAllWrites(error));
  }

  async #runOnKey(script: Script, { lease, index }: SharedLeaseHandle, args: RedisArgument[]): Promise<boolean> {
    return decodeFlags(await runScript(this.#client, script, [lease.keyNames[index]!], [index, lease.id, ...args]))[0]!;
  }

  #change(script: Script, keys: Members): Promise<boolean[] | null> {
    const { lease } = keys[0]!.handle;
    const indices = keys.map(({ handle }) => handle.index);
    const areAll = indices.length === lease.keyNames.length && new Set(indices).size === indices.length;
    return this.#run(script, lease, [], [bytesOf(indices), areAll ? 'all' : 'some']);
  }

  async #run(
    script: Script,
    lease: SharedLease,
    names: readonly RedisArgument[],
    args: RedisArgument[],
  ): Promise<boolean[] | null> {
    const reply = await runScript(this.#client, script, [this.recordName(lease.id), ...names], [lease.fence, ...args]);
    return reply === null ? null : decodeFlags(reply);
  }
}

/** Encodes key indexes as a string with one byte each. An index is below 128, so UTF-8 encodes it as that same byte. */
function bytesOf(indices: readonly number[]): string {
  return String.fromCharCode(...indices);
}
