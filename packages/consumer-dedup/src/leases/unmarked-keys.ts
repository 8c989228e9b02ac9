/**
 * Remembers the keys whose handlers have finished, but which could not be marked as done. Without that, every outage that outlasts
 * `storeTimeoutMs` would repeat the effects that were in progress, although this process knows that they have happened.
 *
 * When such a key comes again, in whatever batch, the mark is first sent again under the lease that the handler ran with. The store accepts
 * it even after the lease has expired, unless another claim has superseded the lease or the store has lost it. What follows depends on the
 * message:
 *
 * - A *retry* is the same message in the same reading of its partition. Its handler never runs again. If the old lease is gone, the key is
 *   claimed again and marked at once. If another consumer has the key, the retry waits for it like any other message.
 * - Any other message with the key, such as a resend, or a record that is read after a seek or from a recreated topic, is then claimed as
 *   usual. So it is reported as a duplicate or a conflict if the mark has arrived, and it runs if an operator has deleted the key.
 *
 * No retry comes once the partition is given up or the deduplicator closes, so the marks then get a last try under their old leases.
 *
 * An entry holds no message, and ends when its key is done, or once the key has not come again for `retentionMs`.
 *
 * @limit Redis: If Redis goes down while a handler runs, the retry only stores the idempotency key, unless the lease expired before the
 * handler returned. A process remembers up to 100,000 such events, and runs the handlers of older ones again. A retry reports `duplicate`
 * if the handler's result could not be kept. Redis cannot commit together with the effect. Make an effect that must not repeat through
 * `call`, and pass the provider its call key.
 */
import { serialize } from 'node:v8';
import type { KeyGroup } from '../job/batch-plan.ts';
import { nameOf } from '../legacy/legacy-name.ts';
import type { TopicPartition } from '../model/message.ts';
import type { LeasedAnswer } from '../model/store.ts';
import type { Finished, FinishedLease, LeaseClaim } from './lease-operations.ts';

export interface UnmarkedLimits {
  /** How many unmarked keys are remembered. Beyond this number, the oldest are forgotten, and their handlers run again. */
  readonly maxKeys: number;
  /**
   * How many bytes of handlers' results are kept. Beyond this size, the oldest results are forgotten, but their keys are still marked
   * without a second run.
   */
  readonly maxResultBytes: number;
}

const defaultLimits: UnmarkedLimits = { maxKeys: 100_000, maxResultBytes: 32 * 1024 * 1024 };

/** What a handler has returned, or `null` if that is unusable or no longer known. */
export type Returned = { readonly value: unknown } | null;

/** What is known of the finished run of a key. */
export interface UnmarkedKey extends Finished {
  readonly lease: LeasedAnswer;
  /** Whether the message that asks is a retry of the one whose handler has finished. */
  readonly isRetry: boolean;
  readonly returned: Returned;
}

interface Entry {
  readonly settled: Finished['settled'];
  readonly lease: LeasedAnswer;
  readonly source: Group['source'];
  readonly message: string;
  readonly token: object | undefined;
  seenMs: number;
}

interface Result extends Pick<UnmarkedKey, 'returned' | 'result'> {
  readonly bytes: number;
}

type Group = KeyGroup<unknown>;

export class UnmarkedKeys {
  readonly #retentionMs: number;
  readonly #limits: UnmarkedLimits;
  /** The entry that was seen longest ago comes first. */
  readonly #entries = new Map<string, Entry>();
  readonly #results = new Map<string, Result>();
  #resultBytes = 0;

  constructor(retentionMs: number, limits: UnmarkedLimits = defaultLimits) {
    this.#retentionMs = retentionMs;
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  add({ group, lease, result, settled }: LeaseClaim, at: TopicPartition | undefined, returned: Returned): void {
    const name = nameOf(group.key);
    this.#delete(name);
    this.#entries.set(name, {
      lease,
      settled,
      source: group.source,
      message: identityOf(group, at),
      token: at?.token,
      seenMs: performance.now(),
    });
    if (this.#entries.size > this.#limits.maxKeys) this.#delete(this.#entries.keys().next().value!);
    const valueBytes = returned === null ? null : sizeOf(returned.value);
    this.#addResult(name, {
      returned: valueBytes === null ? null : returned,
      result,
      bytes: (valueBytes ?? 0) + 2 * (result?.length ?? 0),
    });
  }

  has(key: Buffer): boolean {
    return !this.isEmpty && this.#entries.has(nameOf(key));
  }

  find(group: Group, at: TopicPartition | undefined): UnmarkedKey | null {
    if (this.isEmpty) return null;
    const nowMs = performance.now();
    for (const [oldest, { seenMs }] of this.#entries) {
      if (nowMs - seenMs <= this.#retentionMs) break;
      this.#delete(oldest);
    }
    const name = nameOf(group.key);
    const entry = this.#entries.get(name);
    if (entry === undefined) return null;
    entry.seenMs = nowMs;
    this.#entries.delete(name);
    this.#entries.set(name, entry);
    const { returned = null, result = null } = this.#results.get(name) ?? {};
    const isRetry = entry.token === at?.token && entry.message === identityOf(group, at);
    return { lease: entry.lease, isRetry, returned, result, settled: entry.settled };
  }

  /** Returns the leases of one partition's keys, or of all. */
  leasesOf(at?: Pick<TopicPartition, 'topic' | 'partition'>): FinishedLease[] {
    const leases: FinishedLease[] = [];
    for (const [name, { lease, source, settled }] of this.#entries) {
      if (at !== undefined && (at.topic !== source.topic || at.partition !== source.partition)) continue;
      const result = this.#results.get(name)?.result ?? null;
      leases.push({ key: Buffer.from(name, 'latin1'), fence: lease.fence, handle: lease.handle, result, settled });
    }
    return leases;
  }

  delete(key: Buffer): void {
    if (!this.isEmpty) this.#delete(nameOf(key));
  }

  #delete(name: string): void {
    this.#entries.delete(name);
    this.#deleteResult(name);
  }

  #addResult(name: string, result: Result): void {
    const { maxResultBytes } = this.#limits;
    if (result.bytes > maxResultBytes) return;
    this.#results.set(name, result);
    this.#resultBytes += result.bytes;
    if (this.#resultBytes <= maxResultBytes) return;
    for (const [oldest, { bytes }] of this.#results) {
      if (bytes > 0) this.#deleteResult(oldest);
      if (this.#resultBytes <= maxResultBytes) return;
    }
  }

  #deleteResult(name: string): void {
    this.#resultBytes -= this.#results.get(name)?.bytes ?? 0;
    this.#results.delete(name);
  }
}

function identityOf({ source, fingerprint }: Group, at: TopicPartition | undefined): string {
  return [source.topic, at?.topicId, source.partition, source.offset, fingerprint?.toString('base64')].join(' ');
}

/** Estimates the memory that a result takes. Returns `null` for one that is not plain data, such as a response with its socket. */
function sizeOf(value: unknown): number | null {
  try {
    return value === undefined ? 0 : serialize(value).length;
  } catch {
    return null;
  }
}
