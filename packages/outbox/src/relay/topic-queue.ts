import { ProtocolError, SendonceError } from '@sendonce/kafka-protocol/common';
import { DeliveryError } from '@sendonce/producer-core';
import type { StoredRow } from '../model/rows.ts';

/** The buffered rows of one key, or one row without a key. One run of its first rows is in flight at a time, so none can overtake another. */
export class Lane {
  readonly topic: TopicQueue;
  readonly name: string | number;
  readonly rows: StoredRow[] = [];
  bytes = 0;
  /** `stopped`: waits to be dropped and read again. */
  state: 'ready' | 'sending' | 'stopped' = 'ready';
  /** The run in flight. */
  sendingRows = 0;
  sendingBytes = 0;
  /** A failure resets it to one row, which shows whether that row is the cause. Each success doubles it. */
  maxRunRows: number = Number.POSITIVE_INFINITY;
  /** The rows in flight may have been discarded, so they are not retried from memory. */
  isStale = false;
  /** The broker refused its first row alone, so that row is a poor probe for the topic. */
  wasRefused = false;

  constructor(topic: TopicQueue, name: string | number) {
    this.topic = topic;
    this.name = name;
  }
}

/**
 * What an error says about the row. `batch`: some record of its batch is invalid. `unknown`: the batch was refused for a reason that may
 * pass, such as a quota or a fault of the broker. The row never fails for that, but it is isolated in case it is the cause.
 */
export type Blame = 'row' | 'batch' | 'unknown' | 'none';

export function blameOf(error: Error, row: StoredRow): Blame {
  if (!(error instanceof SendonceError) || error.retriable) return 'none';
  const { code, cause } = error;
  switch (code === 'REFUSED' && cause instanceof ProtocolError ? cause.errorName : code) {
    // The producer does not split a batch that may be written.
    case 'RECORD_TOO_LARGE':
      return error instanceof DeliveryError && error.deliveryStatus === 'unknown' ? 'batch' : 'row';
    case 'CONFIG':
    case 'INVALID_TOPIC':
    case 'INVALID_TOPIC_EXCEPTION':
      return 'row';
    case 'INVALID_RECORD':
      return 'batch';
    // Unless the row gives them, the partition and the timestamp are chosen again at each send.
    case 'UNKNOWN_PARTITION':
      return row.record().partition === undefined ? 'none' : 'row';
    case 'INVALID_TIMESTAMP':
      return row.record().timestamp === undefined ? 'unknown' : 'batch';
    default:
      return code === 'REFUSED' || code === 'COMPRESSION_FAILED' ? 'unknown' : 'none';
  }
}

const maxProbes = 8;

/** Decides which lane of a topic is sent next. */
export class TopicQueue {
  readonly name: string;
  readonly lanes = new Map<string | number, Lane>();
  rows = 0;
  sendingRows = 0;
  sendingBytes = 0;
  /** Until then only `maxProbes` records are in flight, so that a missing topic takes up little room in the producer. */
  hasResponded = false;
  /** When a row last left it, or it last ceased to be empty. */
  progressAtMs = 0;
  /** Of the failures since the last progress. */
  error: Error | null = null;
  failures = 0;
  retryAtMs = 0;
  /** Lowered when a run exceeds the topic's `max.message.bytes`. */
  maxRunBytes: number = Number.POSITIVE_INFINITY;
  #ready: Lane[] = [];
  /** Lanes of refused batches. They are sent again in halves, with nothing else in flight, until the cause is alone. */
  #suspects: Lane[] = [];
  #trials: Lane[][] = [];
  #trial: { readonly size: number; readonly unsent: Lane[] } | null = null;

  constructor(name: string) {
    this.name = name;
  }

  /** Whether the record in flight is known to be alone in its batch. */
  get isSendingAlone(): boolean {
    return this.#trial?.size === 1;
  }

  /** Whether the topic accepts records, and no refusal is being traced to its cause. */
  get allowsRuns(): boolean {
    return this.hasResponded && !this.#isIsolating;
  }

  get #isIsolating(): boolean {
    return this.#trial !== null || this.#suspects.length > 0;
  }

  enqueue(lane: Lane): void {
    this.#ready.push(lane);
  }

  suspect(lane: Lane): void {
    this.#suspects.push(lane);
  }

  /** `hasRoom`: whether the topic has less in flight than its share. */
  next(hasRoom: boolean): Lane | undefined {
    if (this.#trial?.unsent.length) return this.#trial.unsent.shift();
    if (this.sendingRows === 0) return this.#nextTrial() ?? this.#ready.shift();
    const isProbed = !this.hasResponded && this.sendingRows >= maxProbes;
    return hasRoom && !isProbed && !this.#isIsolating ? this.#ready.shift() : undefined;
  }

  /** Starts the order of sending again from the lanes that are left. */
  requeue(): void {
    this.#ready = [...this.lanes.values()].filter(({ state }) => state === 'ready');
    this.#suspects = [];
    this.#trials = [];
    this.#trial = null;
  }

  #nextTrial(): Lane | undefined {
    const suspects = this.#suspects.splice(0);
    const half = suspects.length >> 1;
    this.#trials.push(...[suspects.slice(half), suspects.slice(0, half)].filter(({ length }) => length > 0));
    const unsent = this.#trials.pop();
    this.#trial = unsent === undefined ? null : { size: unsent.length, unsent };
    return unsent?.shift();
  }
}
