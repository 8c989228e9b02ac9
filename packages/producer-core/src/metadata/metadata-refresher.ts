import { backoffMs, type Runtime } from '@sendonce/foundation';
import type { ClusterMetadata, MetadataOptions, Transport } from '@sendonce/kafka-protocol/transport';
import { asError } from '../errors.ts';
import type { ResolvedOptions } from '../options.ts';
import { CallbackDeadline } from '../time/deadline.ts';
import type { DeadlineQueue } from '../time/deadline-queue.ts';

export interface MetadataListener {
  /** Handles a response; returns the topics to request again after a backoff. */
  onMetadata(metadata: ClusterMetadata, requestedAtMs: number): readonly string[];
  onMetadataFailed(error: Error, topics: readonly string[]): void;
  /** Forgets the topics that were not used since then, and returns the others. */
  topicsInUse(sinceMs: number): readonly string[];
  /** Whether the topic has pending records. */
  isWaitedFor(topic: string): boolean;
}

/** Refreshes metadata, one request at a time, with a separate schedule and backoff for each topic. */
export class MetadataRefresher {
  /** The brokers in the latest response. */
  brokers: ClusterMetadata['brokers'] = [];
  readonly #runtime: Runtime;
  readonly #deadlines: DeadlineQueue;
  readonly #options: ResolvedOptions;
  #listener: MetadataListener | null = null;
  /** When each topic is due. */
  readonly #wanted = new Map<string, number>();
  /** Consecutive unusable responses per topic, so that one missing topic does not delay the others. */
  readonly #unusableResponses = new Map<string, number>();
  readonly #next = new CallbackDeadline(() => this.#request());
  #requested: readonly string[] = [];
  #closed = false;
  /** Requests in a row that failed altogether. */
  #failures = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #lastRequestedAtMs = Number.NEGATIVE_INFINITY;
  #refreshedAllAtMs: number;

  constructor(options: ResolvedOptions, deadlines: DeadlineQueue) {
    this.#runtime = options.runtime;
    this.#deadlines = deadlines;
    this.#options = options;
    this.#refreshedAllAtMs = options.runtime.monotonicMs();
  }

  /** Sets the listener. No request is sent before there is one. */
  setListener(listener: MetadataListener): void {
    this.#listener = listener;
  }

  /**
   * Requests a topic's metadata: immediately the first time, later with a backoff so that leader errors do not flood the cluster.
   */
  want(topic: string, isFirst = false): void {
    if (this.#closed || this.#wanted.has(topic) || (isFirst && this.#requested.includes(topic))) return;
    const isNew = isFirst && !this.#unusableResponses.has(topic);
    const atMs = isNew ? this.#runtime.monotonicMs() : this.#lastRequestedAtMs + this.#options.retryBackoffMs;
    this.#wanted.set(topic, atMs);
    this.#schedule(atMs);
  }

  /**
   * Refreshes all topics in use once `metadataMaxAgeMs` has passed. Called when requests are sent, not by a timer, so an idle
   * producer sends nothing and does not keep the process alive.
   */
  refreshIfOld(nowMs: number): void {
    if (this.#closed || nowMs - this.#refreshedAllAtMs < this.#options.metadataMaxAgeMs) return;
    const sinceMs = this.#refreshedAllAtMs;
    this.#refreshedAllAtMs = nowMs;
    // Idle topics are dropped only at the end of the turn. The sender calls this in the middle of `runOnce`, when the accumulator may have
    // looked up a topic and not yet appended its record.
    this.#runtime.endOfTurn(() => {
      if (this.#closed) return;
      for (const topic of this.#listener!.topicsInUse(sinceMs)) {
        if (!this.#wanted.has(topic)) this.#wanted.set(topic, nowMs);
      }
      if (this.#wanted.size > 0) this.#schedule(nowMs);
    });
  }

  /** How many attempts in a row have brought no usable metadata for the topic. */
  failuresOf(topic: string): number {
    return this.#failures + (this.#unusableResponses.get(topic) ?? 0);
  }

  close(): void {
    this.#closed = true;
    this.#deadlines.remove(this.#next);
  }

  #schedule(wantedAtMs: number): void {
    if (this.#requested.length > 0) return;
    const atMs = Math.max(wantedAtMs, this.#pausedUntilMs);
    if (this.#next.isSet && this.#next.atMs <= atMs) return;
    if (atMs <= this.#runtime.monotonicMs()) this.#request();
    else this.#deadlines.set(this.#next, atMs);
  }

  #request(): void {
    if (this.#requested.length > 0 || this.#closed) return;
    this.#deadlines.remove(this.#next);
    const nowMs = this.#runtime.monotonicMs();
    const due = [...this.#wanted].filter(([, atMs]) => atMs <= nowMs).map(([topic]) => topic);
    // Metadata requests auto-create only topics with pending records, so a deleted topic is not recreated.
    const awaited = due.filter((topic) => this.#listener!.isWaitedFor(topic));
    const allowAutoTopicCreation = awaited.length > 0;
    const topics = allowAutoTopicCreation ? awaited : due;
    if (topics.length === 0) {
      this.#scheduleNext();
      return;
    }
    for (const topic of topics) this.#wanted.delete(topic);
    this.#requested = topics;
    this.#lastRequestedAtMs = nowMs;
    requestMetadata(
      this.#options.transport,
      topics,
      { allowAutoTopicCreation },
      (metadata) => this.#onResponse(topics, metadata, nowMs),
      (error) => this.#onFailure(topics, error),
    );
  }

  #onResponse(topics: readonly string[], metadata: ClusterMetadata, requestedAtMs: number): void {
    this.#requested = [];
    if (this.#closed) return;
    this.#failures = 0;
    this.brokers = metadata.brokers;
    const again = new Set(this.#listener!.onMetadata(metadata, requestedAtMs));
    const described = new Set(metadata.topics.map(({ topic }) => topic));
    for (const topic of topics) if (!described.has(topic) && this.#listener!.isWaitedFor(topic)) again.add(topic);
    for (const topic of topics) if (!again.has(topic)) this.#unusableResponses.delete(topic);
    for (const topic of again) {
      const unusableResponses = (this.#unusableResponses.get(topic) ?? 0) + 1;
      this.#unusableResponses.set(topic, unusableResponses);
      this.#wanted.set(topic, this.#runtime.monotonicMs() + this.#pauseMs(unusableResponses));
    }
    this.#scheduleNext();
  }

  #onFailure(topics: readonly string[], error: Error): void {
    this.#requested = [];
    if (this.#closed) return;
    this.#pausedUntilMs = this.#runtime.monotonicMs() + this.#pauseMs(++this.#failures);
    this.#listener!.onMetadataFailed(error, topics);
    // Retrying a topic without pending records would keep the process alive for as long as the cluster is down.
    for (const topic of topics) {
      if (this.#listener!.isWaitedFor(topic)) this.#wanted.set(topic, this.#pausedUntilMs);
      else this.#unusableResponses.delete(topic);
    }
    this.#scheduleNext();
  }

  #scheduleNext(): void {
    let atMs = Number.POSITIVE_INFINITY;
    for (const wantedAtMs of this.#wanted.values()) atMs = Math.min(atMs, wantedAtMs);
    if (atMs < Number.POSITIVE_INFINITY) this.#schedule(atMs);
  }

  #pauseMs(failures: number): number {
    return backoffMs(this.#options, failures, this.#runtime.random());
  }
}

/** Requests metadata from any transport. A synchronous throw or a rejection with a non-error counts as an ordinary failure. */
export function requestMetadata(
  transport: Transport,
  topics: readonly string[],
  options: MetadataOptions | undefined,
  onResponse: (metadata: ClusterMetadata) => void,
  onFailure: (error: Error) => void,
): void {
  let response: Promise<ClusterMetadata>;
  try {
    response = transport.metadata(topics, options);
  } catch (error) {
    response = Promise.reject(error);
  }
  response.then(onResponse, (reason: unknown) => onFailure(asError(reason)));
}
