import { setMaxListeners } from 'node:events';
import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { Producer, RecordMetadata } from '@sendonce/producer-core';
import { withFixedKey } from '@sendonce/producer-core/transport';
import { around, type OutboxHooks } from '../model/hooks.ts';
import type { StoredRow } from '../model/rows.ts';
import type { OutboxTable, Position } from '../postgres/table.ts';
import type { Lease } from './lease.ts';
import { type BufferLimits, RowBuffer } from './row-buffer.ts';
import { SettledIds } from './settled-ids.ts';
import type { Lane, TopicQueue } from './topic-queue.ts';

export interface PublisherOptions extends BufferLimits {
  readonly producer: Producer;
  readonly pollIntervalMs: number;
  readonly runtime: Runtime;
  readonly hooks: OutboxHooks;
}

export interface PublisherListener {
  /** The next step is worth taking now. */
  wake(): void;
  lostLease(): void;
  /** The row has been marked as failed. */
  refused(row: StoredRow, error: Error): void;
}

/** Reading the locks briefly contends with other sessions, so it is done less often than polling. */
const settleEveryMs = 250;

/** Moves rows from the table through the buffer to the producer. Its statements run one at a time, while sends continue. */
export class Publisher {
  readonly buffer: RowBuffer;
  published = 0;
  readonly #table: OutboxTable;
  readonly #lease: Lease;
  readonly #options: PublisherOptions;
  readonly #listener: PublisherListener;
  #settled = new SettledIds();
  #settledAtMs = Number.NEGATIVE_INFINITY;
  #revision: string | null = null;
  /** Withdraws the records that wait in the producer for metadata or memory. */
  #waiting = newController();
  #mustRewind = false;
  #hasMore = false;
  /** Thrown while handling a response, where it would end the process. The next step reports it. */
  #internalError: unknown = null;
  #onDrained: (() => void) | null = null;

  constructor(table: OutboxTable, lease: Lease, options: PublisherOptions, listener: PublisherListener) {
    this.buffer = new RowBuffer(options);
    this.#table = table;
    this.#lease = lease;
    this.#options = options;
    this.#listener = listener;
  }

  /** Writes outcomes, reads rows and sends them. Resolves to the pause before the next step. */
  async step(): Promise<number> {
    try {
      const internalError = this.#internalError;
      this.#internalError = null;
      if (internalError !== null) throw internalError;
      await this.writeOutcomes();
      if (this.#mustRewind || !this.#lease.isHeld()) this.#rewind();
      if (!this.#lease.isHeld()) return this.#lease.pollMs;
      await this.#settle();
      this.buffer.reviewTopics(this.#options.runtime.monotonicMs());
      for (const lane of this.buffer.keysToRefill()) if ((await this.#read(lane)) === 'outdated') return 0;
      const result = await this.#read(null);
      this.#hasMore = result === 'more';
      return result === 'outdated' || (this.#hasMore && this.buffer.hasRoom) ? 0 : this.#options.pollIntervalMs;
    } catch (error) {
      // After a crash or a failover, removed rows may be back and ids may be assigned again.
      this.requestRewind();
      throw error;
    }
  }

  requestRewind(): void {
    this.#mustRewind = true;
  }

  async writeOutcomes(): Promise<void> {
    const outcomes = this.buffer.outcomes();
    if (outcomes === null) return;
    const { acknowledged, refused } = outcomes;
    if (acknowledged.length > 0) await this.#table.remove(acknowledged);
    if (refused.length > 0) this.#revision = await this.#table.markFailed(this.#position(), refused);
    outcomes.written();
    for (const { row, error } of refused) this.#listener.refused(row, error);
  }

  /** Sends no more, and resolves when no record is in flight. */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      this.#onDrained = resolve;
      for (const topic of this.buffer.topics.values()) for (const lane of topic.lanes.values()) lane.isStale = true;
      this.#waiting.abort();
      if (this.buffer.sendingRows === 0) resolve();
    });
  }

  /** Known once a row has been read. */
  #position(): Position {
    return { holder: this.#lease.holder, revision: this.#revision! };
  }

  #rewind(): void {
    this.#mustRewind = false;
    this.#hasMore = false;
    this.#settled = new SettledIds();
    this.#settledAtMs = Number.NEGATIVE_INFINITY;
    this.buffer.rewind();
    this.#waiting.abort();
    this.#waiting = newController();
  }

  async #settle(): Promise<void> {
    const nowMs = this.#options.runtime.monotonicMs();
    if (this.#revision === null || nowMs - this.#settledAtMs < settleEveryMs) return;
    const committers = await this.#table.committers(this.#position(), this.#settled.upTo);
    this.#revision = committers.revision;
    if (committers.lastId < this.#settled.upTo) return this.#rewind();
    this.#settled.observe(committers);
    this.#settledAtMs = nowMs;
  }

  async #read(lane: Lane | null): Promise<'more' | 'all' | 'outdated'> {
    const request = this.#revision === null ? null : this.buffer.request(lane);
    // Without a request it reads only the revision: a full buffer must learn of a discard, which may be what makes room.
    const result = await this.#table.read(this.#lease.holder, request ?? noRows);
    if (result === null) {
      this.#lease.lost();
      this.#listener.lostLease();
      return 'outdated';
    }
    if (result.revision !== this.#revision) {
      this.#revision = result.revision;
      this.#rewind();
      return 'outdated';
    }
    const nowMs = this.#options.runtime.monotonicMs();
    const hasMore = request === null || this.buffer.received(lane, request, result.rows, this.#settled.upTo, nowMs);
    for (const topic of this.buffer.topics.values()) this.#dispatch(topic, nowMs);
    return hasMore ? 'more' : 'all';
  }

  #dispatch(topic: TopicQueue, nowMs: number): void {
    if (this.#onDrained !== null || !this.#lease.isHeld(nowMs)) return;
    const { buffer } = this;
    for (let lane = buffer.next(topic, nowMs); lane !== undefined; lane = buffer.next(topic, nowMs)) {
      const sent = lane;
      this.#send(sent.rows[0]!).then(
        () => this.#sent(sent, null),
        (error: unknown) =>
          this.#sent(sent, error instanceof Error ? error : new Error('The send failed.', { cause: error })),
      );
    }
  }

  #send(row: StoredRow): Promise<RecordMetadata> {
    const { producer, hooks } = this.#options;
    const { signal } = this.#waiting;
    try {
      const record = row.record();
      const send = (): Promise<RecordMetadata> => producer.send(withFixedKey(record), { signal });
      return hooks.aroundSend === undefined ? send() : around((once) => hooks.aroundSend!(record, once), send);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #sent(lane: Lane, error: Error | null): void {
    const { buffer } = this;
    const { runtime } = this.#options;
    try {
      const nowMs = runtime.monotonicMs();
      if (error === null) {
        this.published++;
        buffer.acknowledged(lane, nowMs);
      } else buffer.failed(lane, error, nowMs, runtime.random());
      this.#dispatch(lane.topic, nowMs);
      if (this.#hasMore && buffer.hasRoom) this.#listener.wake();
    } catch (thrown) {
      this.#internalError = thrown;
    }
    if (buffer.sendingRows === 0) this.#onDrained?.();
  }
}

const noRows = { afterId: 0, maxRows: 0, maxBytes: 0, exceptRows: [], exceptTopics: [], exceptKeys: [], onlyKey: null };

function newController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}
