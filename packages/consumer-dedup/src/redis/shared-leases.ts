import { randomBytes } from 'node:crypto';
import type { DoneAnswer, HeldAnswer } from '../model/store.ts';
import { leaseHead, type RedisArgument } from './client.ts';
import { sharedLease } from './lease-scripts.ts';
import { lengthDigits, type Script } from './script.ts';
import { decodeMessages, encodeResult, idBytes, type SharedResponse } from './value.ts';

/**
 * One lease for keys that were claimed together, so that one write changes them all. See
 * `lease-scripts.ts`.
 */
export interface SharedLease {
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
export interface LetGo {
  readonly state: 'let-go';
  /** Empty if the key is known to have been overwritten. */
  readonly value: Buffer;
  /** The previous claim's fence; 0 if the lease is gone. */
  readonly fence: number;
  readonly takeover: boolean;
}

export type RunScript = (
  script: Script,
  names: readonly RedisArgument[],
  args: readonly RedisArgument[],
) => Promise<unknown>;

const yes = '1'.charCodeAt(0);

const randomBytesPerId = (idBytes * 6) >> 3;
const idsPerDraw = 64;
let drawn = Buffer.alloc(0);

/** Drawing random bytes takes as long as claiming a key, so one draw serves many IDs. */
export function newLeaseId(): string {
  if (drawn.length === 0) drawn = randomBytes(randomBytesPerId * idsPerDraw);
  const id = drawn.toString('base64url', 0, randomBytesPerId);
  drawn = drawn.subarray(randomBytesPerId);
  return id;
}

/** The requests about shared leases; each is one script call. */
export class SharedLeases {
  readonly #prefix: string;
  readonly #run: RunScript;

  constructor(prefix: string, run: RunScript) {
    this.#prefix = leaseHead(prefix);
    this.#run = run;
  }

  nameOf(id: string): string {
    return this.#prefix + id;
  }

  /**
   * Reads the states of one lease's keys. Claimable ones are given up, so that they can be claimed
   * through {@link LetGo}.
   */
  async look(
    keys: readonly SharedResponse[],
    ownLeaseMs: number,
    latestMs: number,
  ): Promise<(DoneAnswer | HeldAnswer | LetGo)[]> {
    const [states, numbers, messages] = (await this.#run(
      sharedLease.look,
      [this.nameOf(keys[0]!.leaseId)],
      [bytesOf(keys.map(({ index }) => index)), ownLeaseMs, latestMs],
    )) as [Buffer, Buffer, Buffer];
    const [remainingMs, fence, claimedAtMs] = [0, 8, 16].map((at) => numbers.readDoubleBE(at)) as [
      number,
      number,
      number,
    ];
    const records = decodeMessages(messages, claimedAtMs);
    return keys.map(({ value }, place) => {
      const state = String.fromCharCode(states[place]!);
      if (state === 'D') return { state: 'done', record: records.next().value! };
      if (state === 'H') return { state: 'held', remainingMs };
      // Completed between the read of the key and the read of its lease.
      if (state === 'O') return { state: 'let-go', value: Buffer.alloc(0), fence: 0, takeover: false };
      return { state: 'let-go', value, fence, takeover: state === 'T' };
    });
  }

  async renew(keys: readonly SharedKey[], leaseMs: number): Promise<boolean[]> {
    const { lease } = keys[0]!;
    const responses = await this.#run(
      sharedLease.renew,
      [this.nameOf(lease.id), ...lease.keyNames],
      [lease.fence, lengthDigits(leaseMs), lease.keptMs, lease.id],
    );
    return keys.map(({ index }) => (responses as Buffer)[index] === yes);
  }

  async complete(
    keys: readonly SharedKey[],
    results: readonly (string | null)[],
    retentionMs: number,
  ): Promise<boolean[]> {
    if (results.every((result) => result === null)) {
      const responses = await this.#change(sharedLease.complete, keys);
      if (responses !== null) return responses;
    }
    const { lease } = keys[0]!;
    const responses = await this.#run(
      sharedLease.completeEach,
      [this.nameOf(lease.id), ...keys.map(({ index }) => lease.keyNames[index]!)],
      [lease.fence, bytesOf(keys.map(({ index }) => index)), retentionMs, lease.id, ...results.map(encodeResult)],
    );
    return truths(responses as Buffer);
  }

  async release(keys: readonly SharedKey[]): Promise<boolean[]> {
    return (await this.#change(sharedLease.release, keys))!;
  }

  async #change(script: Script, keys: readonly SharedKey[]): Promise<boolean[] | null> {
    const { id, fence, keyNames } = keys[0]!.lease;
    const indices = keys.map(({ index }) => index);
    const areAll = indices.length === keyNames.length && new Set(indices).size === keyNames.length;
    const responses = await this.#run(script, [this.nameOf(id)], [fence, bytesOf(indices), areAll ? 'all' : 'some']);
    return responses === null ? null : truths(responses as Buffer);
  }
}

/** An index is below 128, so its byte is a character that UTF-8 leaves as it is. */
function bytesOf(indices: readonly number[]): string {
  return String.fromCharCode(...indices);
}

function truths(responses: Buffer): boolean[] {
  return Array.from(responses, (response) => response === yes);
}
