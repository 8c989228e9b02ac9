import { randomBytes } from 'node:crypto';
import type { DoneAnswer, HeldAnswer } from '../model/store.ts';
import { leaseHead, type RedisArgument, type RedisClient, runScript } from './client.ts';
import { sharedLease } from './lease-scripts.ts';
import { lengthDigits, type Script } from './script.ts';
import { decodeFlags, decodeMessages, encodeResult, idBytes, type SharedResponse } from './value.ts';

// Up to 100 Redis keys share one lease record, so one write marks a batch. In return, a duplicate costs a second round
// trip, and keys outlive their retention by up to one lease. In Redis Cluster each key has its own.

/**
 * One lease for keys that were claimed together, so that one write changes them all. See
 * `lease-scripts.ts`.
 */
interface SharedLease {
  readonly id: string;
  readonly fence: number;
  readonly keyNames: readonly RedisArgument[];
  /** How long the keys are kept after a claim or a renewal. */
  readonly keptMs: number;
}

/** The handle of a lease that is shared. */
export class SharedKey {
  readonly lease: SharedLease;
  readonly index: number;

  constructor(lease: SharedLease, index: number) {
    this.lease = lease;
    this.index = index;
  }
}

/**
 * The key must be claimed again. Its shared lease has given it up, and it still holds `value`
 * unless another consumer was faster or it has been overwritten.
 */
export interface Abandoned {
  readonly state: 'abandoned';
  /** Empty if the key is known to have been overwritten. */
  readonly value: Buffer;
  /** The previous claim's fence; 0 if the lease is gone. */
  readonly fence: number;
  readonly takeover: boolean;
}

/** Keys of one shared lease. */
type Members<Fields = unknown> = readonly (Fields & { readonly handle: SharedKey })[];

const randomBytesPerId = (idBytes * 6) >> 3;
const idsPerDraw = 64;
let drawn = Buffer.alloc(0);

/** Drawing random bytes takes as long as claiming a key, so one draw serves many IDs. */
export function newClaimId(): string {
  if (drawn.length === 0) drawn = randomBytes(randomBytesPerId * idsPerDraw);
  const id = drawn.toString('base64url', 0, randomBytesPerId);
  drawn = drawn.subarray(randomBytesPerId);
  return id;
}

/** The requests about shared leases; each is one script call. */
export class SharedLeases {
  readonly #prefix: string;
  readonly #client: RedisClient;

  constructor(client: RedisClient, prefix: string) {
    this.#prefix = leaseHead(prefix);
    this.#client = client;
  }

  nameOf(id: string): string {
    return this.#prefix + id;
  }

  /** Reads the states of one lease's keys. Claimable ones are given up, and become {@link Abandoned}. */
  async inspect(
    keys: readonly SharedResponse[],
    ownLeaseMs: number,
    latestMs: number,
  ): Promise<(DoneAnswer | HeldAnswer | Abandoned)[]> {
    const args = [bytesOf(keys.map(({ index }) => index)), ownLeaseMs, latestMs];
    const reply = await runScript(this.#client, sharedLease.inspect, [this.nameOf(keys[0]!.leaseId)], args);
    const [states, numbers, messages] = reply as [Buffer, Buffer, Buffer];
    const records = decodeMessages(messages, numbers.readDoubleBE(16));
    return keys.map(({ value }, at) => {
      const state = String.fromCharCode(states[at]!);
      if (state === 'D') return { state: 'done', record: records.next().value! };
      if (state === 'H') return { state: 'held', remainingMs: numbers.readDoubleBE(0) };
      // Completed between the read of the key and the read of its lease.
      if (state === 'O') return { state: 'abandoned', value: Buffer.alloc(0), fence: 0, takeover: false };
      return { state: 'abandoned', value, fence: numbers.readDoubleBE(8), takeover: state === 'T' };
    });
  }

  async renew(keys: Members, leaseMs: number): Promise<boolean[]> {
    const { lease } = keys[0]!.handle;
    const flags = await this.#run(sharedLease.renew, lease, lease.keyNames, [
      lengthDigits(leaseMs),
      lease.keptMs,
      lease.id,
    ]);
    return keys.map(({ handle }) => flags![handle.index] === true);
  }

  async complete(keys: Members<{ readonly result: string | null }>, retentionMs: number): Promise<boolean[]> {
    const flags = keys.every(({ result }) => result === null) ? await this.#change(sharedLease.complete, keys) : null;
    if (flags !== null) return flags;
    const { lease } = keys[0]!.handle;
    const indices = keys.map(({ handle }) => handle.index);
    const names = indices.map((index) => lease.keyNames[index]!);
    const args = [bytesOf(indices), retentionMs, lease.id, ...keys.map(({ result }) => encodeResult(result))];
    return (await this.#run(sharedLease.completeEach, lease, names, args))!;
  }

  async release(keys: Members): Promise<boolean[]> {
    return (await this.#change(sharedLease.release, keys))!;
  }

  /** Does nothing if no lease has this ID. */
  async releaseAll(id: string): Promise<void> {
    await runScript(this.#client, sharedLease.releaseAll, [this.nameOf(id)], []);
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
    const reply = await runScript(this.#client, script, [this.nameOf(lease.id), ...names], [lease.fence, ...args]);
    return reply === null ? null : decodeFlags(reply);
  }
}

/** An index is below 128, so its byte is a character that UTF-8 leaves as it is. */
function bytesOf(indices: readonly number[]): string {
  return String.fromCharCode(...indices);
}
