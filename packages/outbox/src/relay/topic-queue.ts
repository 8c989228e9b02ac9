import { type ErrorCode, SendonceError } from '@sendonce/foundation';
import { ProtocolError } from '@sendonce/kafka-protocol/transport';
import { DeliveryError } from '@sendonce/producer-core';
import type { StoredRow } from '../model/rows.ts';

/**
 * The queue of the buffered rows of one record key, or of a single row that has no key. Rows are sent from its front, one or
 * several together (a run). Only one run is in flight at a time, so no row can overtake another.
 */
export class KeyQueue {
  readonly topic: TopicQueue;
  readonly name: string | number;
  readonly rows: StoredRow[] = [];
  bytes = 0;
  /** A `stopped` queue sends nothing, and waits for its rows to be dropped from the buffer and read again. */
  state: 'ready' | 'sending' | 'stopped' = 'ready';
  /** The number and size of the queue's rows that are in flight. */
  sendingRows = 0;
  sendingBytes = 0;
  /**
   * The most rows of this key to send together next. A failure resets the limit to 1, to find out whether the first row is the cause. Each
   * success doubles the limit.
   */
  maxRunRows: number = Number.POSITIVE_INFINITY;
  /**
   * Whether an operator may have discarded the rows in flight from the table. If their send fails, the relay therefore reads the table
   * again, instead of retrying them from memory.
   */
  isStale = false;
  /**
   * Whether the broker has refused this key's first row when it was sent alone. The row itself may be the cause, so another key's row is
   * preferred for testing whether the topic works again.
   */
  wasRefused = false;
  /** When this key's first row was first sent, or `null` if it has not been sent yet. */
  triedSinceMs: number | null = null;
  /** Why the last send of this key's first row failed, if it did. */
  error: Error | null = null;

  constructor(topic: TopicQueue, name: string | number) {
    this.topic = topic;
    this.name = name;
  }

  /** Notes that the row which was first is gone. */
  forgetAttempts(): void {
    this.triedSinceMs = null;
    this.error = null;
  }
}

/**
 * What caused the failure of a send:
 *
 * - `row`: the row itself is invalid.
 * - `batch`: some record in the row's batch is invalid.
 * - `unknown`: the batch was refused for a reason that may be temporary, such as a quota or a broker fault. The row is never marked as
 *   failed for that, but it is sent alone in case it is the cause.
 * - `none`: nothing about the row, as in an outage.
 */
export type Blame = 'row' | 'batch' | 'unknown' | 'none';

export function blameOf(error: Error, row: StoredRow): Blame {
  if (!(error instanceof SendonceError) || error.retriable) return 'none';
  const { code, cause } = error;
  switch (code === 'REFUSED' && cause instanceof ProtocolError ? cause.errorName : code) {
    // The producer does not split a batch that may have been stored, so in that case another record of the batch may be too large.
    case 'RECORD_TOO_LARGE' satisfies ErrorCode:
      return error instanceof DeliveryError && error.deliveryStatus === 'unknown' ? 'batch' : 'row';
    case 'CONFIG' satisfies ErrorCode:
    case 'INVALID_TOPIC' satisfies ErrorCode:
    case 'INVALID_TOPIC_EXCEPTION':
      return 'row';
    case 'INVALID_RECORD':
      return 'batch';
    // The row is to blame only if it specifies the partition or timestamp. Otherwise the producer chooses them again at each send.
    case 'UNKNOWN_PARTITION' satisfies ErrorCode:
      return row.record().partition === undefined ? 'none' : 'row';
    case 'INVALID_TIMESTAMP':
      return row.record().timestamp === undefined ? 'unknown' : 'batch';
    default:
      return code === 'REFUSED' || code === 'COMPRESSION_FAILED' ? 'unknown' : 'none';
  }
}

const maxProbes = 8;

/** Holds a topic's buffered rows in one queue for each key, and decides which queue is sent from next. */
export class TopicQueue {
  readonly name: string;
  readonly queues = new Map<string | number, KeyQueue>();
  rows = 0;
  sendingRows = 0;
  sendingBytes = 0;
  /**
   * Whether a row of this topic has been acknowledged or permanently refused. Until then at most `maxProbes` records are in flight, so that
   * a missing topic takes up little room in the producer.
   */
  hasResponded = false;
  /** When a row of the topic was last acknowledged or permanently refused, or when the topic last got a row after having none. */
  progressAtMs = 0;
  /** When the topic last had a row sent while none was in flight. */
  sendingSinceMs = 0;
  /** The latest error after which the topic's sends were retried with backoff, or `null` if the topic has made progress since. */
  error: Error | null = null;
  failures = 0;
  retryAtMs = 0;
  /** The most bytes of one key's rows to send together. It is lowered when such a send exceeds the topic's `max.message.bytes`. */
  maxRunBytes: number = Number.POSITIVE_INFINITY;
  #ready: KeyQueue[] = [];
  /**
   * The key queues that had a row in a refused batch. To find the row that caused the refusal, this list is split in halves.
   * Each half, called a trial, is sent with nothing else of the topic in flight, and is split again if it is refused, until one row is
   * left.
   */
  #suspects: KeyQueue[] = [];
  #trials: KeyQueue[][] = [];
  #trial: { readonly size: number; readonly unsent: KeyQueue[] } | null = null;

  constructor(name: string) {
    this.name = name;
  }

  /** Whether the record in flight is known to be alone in its batch. */
  get isSendingAlone(): boolean {
    return this.#trial?.size === 1;
  }

  /**
   * Whether several rows of one key may be sent together. They may once a row of the topic has been acknowledged or permanently refused,
   * except while a refused batch is being split to find the bad row.
   */
  get allowsRuns(): boolean {
    return this.hasResponded && !this.#isIsolating;
  }

  get #isIsolating(): boolean {
    return this.#trial !== null || this.#suspects.length > 0;
  }

  enqueue(queue: KeyQueue): void {
    this.#ready.push(queue);
  }

  suspect(queue: KeyQueue): void {
    this.#suspects.push(queue);
  }

  /** Returns the per-key queue to send from next, if any. `hasRoom` is whether the topic is below its limit on rows in flight. */
  next(hasRoom: boolean): KeyQueue | undefined {
    if (this.#trial?.unsent.length) return this.#trial.unsent.shift();
    if (this.sendingRows === 0) return this.#nextTrial() ?? this.#ready.shift();
    const isProbed = !this.hasResponded && this.sendingRows >= maxProbes;
    return hasRoom && !isProbed && !this.#isIsolating ? this.#ready.shift() : undefined;
  }

  /** Rebuilds the list of keys that are ready to send, after rows were dropped. Abandons any search for the bad row of a refused batch. */
  requeue(): void {
    this.#ready = [...this.queues.values()].filter(({ state }) => state === 'ready');
    this.#suspects = [];
    this.#trials = [];
    this.#trial = null;
  }

  #nextTrial(): KeyQueue | undefined {
    const suspects = this.#suspects.splice(0);
    const half = suspects.length >> 1;
    this.#trials.push(...[suspects.slice(half), suspects.slice(0, half)].filter(({ length }) => length > 0));
    const unsent = this.#trials.pop();
    this.#trial = unsent === undefined ? null : { size: unsent.length, unsent };
    return unsent?.shift();
  }
}
