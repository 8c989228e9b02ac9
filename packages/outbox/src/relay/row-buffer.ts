// See rules C20 (a run's records share one batch) and O3 (a record key keeps its order).
/**
 * The relay's row buffer: the rows in its memory, and the cursors that say where to read next.
 *
 * The plain way is to read the oldest rows, send them, delete them, and repeat. That fails in two ways. Every read from the start of the
 * table would scan the dead rows that a long transaction keeps from vacuum. And one topic or key that Kafka does not accept would fill
 * every read, and hold up all the others. Instead:
 *
 * 1. The relay reads the rows above a cursor, in ID order, except those that it already has. The cursor never passes the settled ID,
 *    because above that ID, rows can still appear out of order (`settled-ids.ts`).
 * 2. Each row joins the queue of its key (`topic-queue.ts`). A queue has one run in flight at a time. A run is one or more of
 *    the queue's first rows, which the producer keeps in one batch, so that they succeed or fail together.
 * 3. Acknowledged rows stay in the buffer until they have been deleted from the table, so that they are not read again.
 *
 * When the buffer is short of room, it drops rows that are in the way, and reads them again later:
 *
 * - A stalled topic is one that has made no progress for a second. It keeps only its rows in flight, or one row to probe with, and is left
 *   out of reads until it makes progress.
 * - A slow key is one whose rows wait long and take more than their share of the buffer. It keeps that share, and is read separately.
 *
 * A stalled topic and a slow key each have a cursor of their own. The invariant is that every row that is ready to send is either in the
 * buffer, or above its cursor: that of its key if the key is slow, that of its topic if the topic is stalled, and otherwise the main
 * cursor. So whatever drops a row must lower that row's cursor. Since reads are in ID order, a queue always starts with the oldest row of
 * its key.
 */

import { backoffMs, type ErrorCode } from '@sendonce/foundation';
import { codeOf } from '../model/errors.ts';
import { beforeAllIds, type Outcomes, type ReadRequest, type StoredRow, type TopicKey } from '../model/rows.ts';
import { blameOf, KeyQueue, TopicQueue } from './topic-queue.ts';

export interface BufferLimits {
  readonly maxBufferedRows: number;
  readonly maxBufferedBytes: number;
}

export const retryPolicy = { retryBackoffMs: 100, retryBackoffMaxMs: 2_000 };
/** When the buffer is short of room, a topic without progress for this long is stalled: its waiting rows are dropped, to be read later. */
const stalledAfterMs = 1_000;
const idleTopicMs = 60_000;
/** The largest fraction of the buffer that one record key may have in flight, or keep while its rows are sent too slowly. */
const keyShare = 1 / 8;
/**
 * The most keys that are treated as slow (limited to `keyShare` of the buffer) at once, since each needs its own reads. Further slow keys
 * keep all their buffered rows until one of the limited keys has caught up.
 */
const maxSlowKeys = 4;
const slowAfterMs = 250;
/**
 * Several rows of one key are sent together only while the topic uses less than this fraction of its room for rows in flight. The rest is
 * left to single rows, so that a few keys on a partition without a leader do not take all the room.
 */
const runsShare = 3 / 4;

/**
 * Which rows a read is for: the oldest ones, those of quiet keys (keys that have few rows), or those of the one key whose queue is given.
 * The last form is for a key that is read separately because its rows are sent slowly.
 */
export type ReadTarget = 'oldest' | 'quiet' | KeyQueue;

/**
 * Decides which rows a relay reads and sends, and what the results of sends mean. It does no I/O. While a read is running, callers may only
 * send rows and report their results.
 */
export class RowBuffer {
  readonly topics = new Map<string, TopicQueue>();
  bytes = 0;
  sendingRows = 0;
  /** Whether the last read of the oldest rows found a backlog mostly of a few record keys. A separate read then fetches other keys. */
  hasBusyKeys = false;
  #sendingBytes = 0;
  readonly #limits: BufferLimits;
  /** The buffered rows and when each was read, oldest first. They are not keyed by ID, because after a failover two rows may share one. */
  readonly #rows = new Map<StoredRow, number>();
  #cursor = beforeAllIds;
  /** For each topic that is left out of reads because it makes no progress: the row ID after which its reading will resume. */
  readonly #stalled = new Map<TopicQueue, number>();
  /** For each key that is read separately because its rows are sent slowly: the row ID after which its next read starts. */
  readonly #slow = new Map<KeyQueue, number>();
  #acknowledged: StoredRow[] = [];
  #acknowledgedBytes = 0;
  /**
   * The record keys' queues that send nothing more, and are emptied once the results of sends have been written to the table. The value is
   * the error with which the first row was refused for good, or `null` if the rows may have left the table, and must be read again.
   */
  readonly #stopped = new Map<KeyQueue, Error | null>();

  constructor(limits: BufferLimits) {
    this.#limits = limits;
  }

  get rows(): number {
    return this.#rows.size;
  }

  /** Whether deleting the acknowledged rows would leave enough room to make another read worth its round trips. */
  get hasRoom(): boolean {
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    return (
      this.rows - this.#acknowledged.length <= maxBufferedRows * 0.75 &&
      this.bytes - this.#acknowledgedBytes <= maxBufferedBytes * 0.75
    );
  }

  /**
   * The ID up to which the relay has dealt with every row. If the table has a sendable row at or below this ID, that row has reappeared, as
   * after a failover, and normal reads would miss it.
   */
  get doneUpTo(): number {
    let id = Math.min(this.#cursor, ...this.#stalled.values(), ...this.#slow.values());
    for (const each of this.#rows.keys()) id = Math.min(id, each.id - 1);
    return id;
  }

  /** Of the record keys that normal reads leave out for being sent slowly, returns those with few rows left. Each needs its own read. */
  keysToRefill(): KeyQueue[] {
    return [...this.#slow.keys()].filter((queue) => this.#shareOf(queue) <= keyShare / 2);
  }

  /** Returns how long ago a buffered row was committed. */
  ageOf(row: StoredRow, nowMs: number): number {
    return row.ageMs + nowMs - this.#rows.get(row)!;
  }

  /** Returns the next read for `target`, or `null` if the buffer has no room. */
  request(target: ReadTarget): ReadRequest | null {
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    const queue = typeof target === 'string' ? null : target;
    // A read fills at most half of the buffer, so that one half is being sent while the other is read.
    const share = target === 'oldest' ? 1 / 2 : keyShare / 2;
    const maxRows = Math.min(maxBufferedRows - this.rows, Math.ceil(maxBufferedRows * share));
    const maxBytes = Math.min(maxBufferedBytes - this.bytes, Math.ceil(maxBufferedBytes * share));
    if (maxRows <= 0 || maxBytes <= 0) return null;
    const afterId = queue === null ? this.#cursor : this.#slow.get(queue)!;
    return {
      afterId,
      maxRows,
      maxBytes,
      exceptRows: [...this.#rows.keys()].filter(({ id }) => id > afterId),
      exceptTopics: [...this.#stalled.keys()].map(({ name }) => name),
      exceptKeys: queue === null ? [...this.#slow.keys()].map(topicKeyOf) : [],
      onlyKey: queue === null ? null : topicKeyOf(queue),
      onlyQuietKeys: target === 'quiet',
    };
  }

  /**
   * Adds the rows that a read has returned, and returns whether the table may hold more for `target`. Unless that is `quiet`, the ID after
   * which its next read starts advances, at most to `settledId`: the ID up to which no new row can appear, as known before the read.
   */
  received(
    target: ReadTarget,
    request: ReadRequest,
    rows: readonly StoredRow[],
    settledId: number,
    nowMs: number,
  ): boolean {
    const bytesBefore = this.bytes;
    let repeatedKeys = 0;
    for (const row of rows) if (this.#add(row, nowMs).rows.length > 1) repeatedKeys++;
    const hasMore = rows.length >= request.maxRows || this.bytes - bytesBefore >= request.maxBytes;
    const cursor = Math.max(request.afterId, hasMore ? Math.min(settledId, rows.at(-1)!.id) : settledId);
    if (target === 'oldest') {
      this.#cursor = cursor;
      this.hasBusyKeys = hasMore && repeatedKeys * 2 >= rows.length;
    } else if (target !== 'quiet') {
      this.#slow.set(target, cursor);
      if (!hasMore) this.#unmarkSlow(target);
    }
    return hasMore;
  }

  /**
   * Picks the topic's next key queue, if any, counts its first row as in flight, and returns the queue. The caller must
   * send that row and any that it adds with {@link addToRun}, and report the result to `acknowledged` or `failed`.
   */
  next(topic: TopicQueue, nowMs: number): KeyQueue | undefined {
    if (nowMs < topic.retryAtMs) return undefined;
    const queue = topic.next(this.#mayUse(topic, 1));
    if (queue === undefined) return undefined;
    if (topic.sendingRows === 0) topic.sendingSinceMs = nowMs;
    queue.triedSinceMs ??= nowMs;
    this.addToRun(queue);
    return queue;
  }

  /** Returns the key's next queued row if it may be sent in one batch with the row that {@link next} has just picked. */
  nextInRun(queue: KeyQueue): StoredRow | undefined {
    const { topic, sendingRows, sendingBytes } = queue;
    const row = queue.rows[sendingRows];
    if (row === undefined || !topic.allowsRuns || !this.#mayUse(topic, runsShare)) return undefined;
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    const maxRows = Math.min(queue.maxRunRows, maxBufferedRows * keyShare);
    const maxBytes = Math.min(topic.maxRunBytes, maxBufferedBytes * keyShare);
    return sendingRows + 1 <= maxRows && sendingBytes + row.bytes <= maxBytes ? row : undefined;
  }

  /** Counts the key's next queued row as in flight, together with the rows before it. */
  addToRun(queue: KeyQueue): void {
    this.#countSending(queue, 1, queue.rows[queue.sendingRows]!.bytes);
  }

  acknowledged(queue: KeyQueue, nowMs: number): void {
    const { topic, sendingRows, sendingBytes } = queue;
    this.#countSending(queue, -sendingRows, -sendingBytes);
    for (let index = 0; index < sendingRows; index++) this.#acknowledged.push(queue.rows.shift()!);
    queue.bytes -= sendingBytes;
    queue.maxRunRows *= 2;
    queue.isStale = false;
    queue.wasRefused = false;
    queue.forgetAttempts();
    topic.rows -= sendingRows;
    this.#acknowledgedBytes += sendingBytes;
    progressed(topic, nowMs);
    if (queue.rows.length > 0) topic.enqueue(queue);
    else if (!this.#slow.has(queue)) topic.queues.delete(queue.name);
  }

  failed(queue: KeyQueue, error: Error, nowMs: number, random: number): void {
    const { topic, sendingRows, sendingBytes } = queue;
    this.#countSending(queue, -sendingRows, -sendingBytes);
    queue.maxRunRows = 1;
    queue.error = error;
    const blame = blameOf(error, queue.rows[0]!);
    if (queue.isStale) {
      this.#stop(queue, null);
      // The rows may have left the table since they were read, so they are read again and not retried. If their topic is failing, as in
      // an outage, it still backs off, and keeps the error for `health()`.
      if (blame === 'none' && codeOf(error) !== ('WITHDRAWN' satisfies ErrorCode)) backOff(topic, error, nowMs, random);
    } else if (sendingRows > 1 && blame !== 'none') {
      // Several rows of the key were sent together, so any of them may be the cause, or just their total size. They are sent again,
      // starting with the first row alone.
      if (blame === 'row' && codeOf(error) === 'RECORD_TOO_LARGE')
        topic.maxRunBytes = Math.min(topic.maxRunBytes, sendingBytes / 2);
      topic.enqueue(queue);
    } else if (blame === 'row' || (blame === 'batch' && topic.isSendingAlone)) {
      this.#stop(queue, error);
      progressed(topic, nowMs);
    } else if (blame !== 'none' && !topic.isSendingAlone) {
      topic.suspect(queue);
    } else {
      queue.wasRefused = blame === 'unknown';
      topic.enqueue(queue);
      backOff(topic, error, nowMs, random);
    }
  }

  /** Returns the results of sends that must be written to the table, with a function to call afterwards; `null` if there are none. */
  outcomes(): (Outcomes & { written(): void }) | null {
    if (this.#acknowledged.length === 0 && this.#stopped.size === 0) return null;
    const acknowledged = [...this.#acknowledged];
    const stopped = [...this.#stopped];
    const refused = stopped.flatMap(([queue, error]) => (error === null ? [] : [{ row: queue.rows[0]!, error }]));
    const written = (): void => {
      this.#acknowledged = this.#acknowledged.slice(acknowledged.length);
      for (const row of acknowledged) {
        this.#acknowledgedBytes -= row.bytes;
        this.#forget(row);
      }
      for (const [queue] of stopped) {
        this.#stopped.delete(queue);
        this.#truncate(queue, 0);
        this.#unmarkSlow(queue);
      }
    };
    return { acknowledged, refused, written };
  }

  /**
   * Updates which topics are stalled (make no progress) and which keys are slow (their waiting rows crowd the buffer). A stalled topic
   * keeps only its rows in flight or, if there are none, one row to retry with. A topic is treated as stalled only when the buffer is short
   * of room, because the cause may be one partition, and dropping its rows would also stop its other partitions.
   */
  reviewTopics(nowMs: number): void {
    if (!this.hasRoom) this.#limitSlowKeys(nowMs);
    for (const topic of this.topics.values()) {
      const idleMs = nowMs - topic.progressAtMs;
      const cursor = this.#stalled.get(topic);
      const isStalled = topic.rows > 0 && idleMs >= stalledAfterMs && (cursor !== undefined || !this.hasRoom);
      if (isStalled && cursor === undefined) {
        this.#stalled.set(topic, this.#cursor);
        this.#dropRowsOf(topic, topic.sendingRows === 0);
      } else if (!isStalled && cursor !== undefined) {
        this.#stalled.delete(topic);
        this.#cursor = Math.min(this.#cursor, cursor);
      }
      // A topic is forgotten after a minute without rows or a retry. One that has just failed is kept for its error, although its rows may
      // have been dropped.
      if (topic.queues.size === 0 && Math.min(idleMs, nowMs - topic.retryAtMs) >= idleTopicMs)
        this.topics.delete(topic.name);
    }
  }

  /** Drops the rows that wait to be sent, and reads the table from the start again, as after a database error, failover or lost lease. */
  rewind(): void {
    for (const topic of this.topics.values()) {
      this.#dropRowsOf(topic, false);
      for (const queue of topic.queues.values()) queue.isStale = true;
    }
    this.#stalled.clear();
    this.hasBusyKeys = false;
    this.#cursor = beforeAllIds;
  }

  #add(row: StoredRow, nowMs: number): KeyQueue {
    const topic = this.topics.get(row.topic) ?? new TopicQueue(row.topic);
    if (topic.rows++ === 0) {
      this.topics.set(row.topic, topic);
      topic.progressAtMs = nowMs;
    }
    const name = row.key ?? row.id;
    const queue = topic.queues.get(name) ?? new KeyQueue(topic, name);
    if (queue.rows.push(row) === 1) {
      topic.queues.set(name, queue);
      topic.enqueue(queue);
    }
    queue.bytes += row.bytes;
    this.#rows.set(row, nowMs);
    this.bytes += row.bytes;
    return queue;
  }

  #forget(row: StoredRow): void {
    this.#rows.delete(row);
    this.bytes -= row.bytes;
  }

  /**
   * Whether a topic may put more rows in flight. Of the fraction `share` of the buffer, it gets at most half of what other topics' rows in
   * flight leave. Rows in flight cannot be dropped, so without this limit a topic that stops responding could occupy the whole buffer.
   */
  #mayUse(topic: TopicQueue, share: number): boolean {
    return (
      topic.sendingRows + this.sendingRows < this.#limits.maxBufferedRows * share &&
      topic.sendingBytes + this.#sendingBytes < this.#limits.maxBufferedBytes * share
    );
  }

  #countSending(queue: KeyQueue, rows: number, bytes: number): void {
    queue.sendingRows += rows;
    queue.sendingBytes += bytes;
    queue.state = queue.sendingRows > 0 ? 'sending' : 'ready';
    queue.topic.sendingRows += rows;
    queue.topic.sendingBytes += bytes;
    this.sendingRows += rows;
    this.#sendingBytes += bytes;
  }

  #stop(queue: KeyQueue, error: Error | null): void {
    queue.state = 'stopped';
    this.#stopped.set(queue, error);
  }

  #shareOf({ rows, bytes }: KeyQueue): number {
    return Math.max(rows.length / this.#limits.maxBufferedRows, bytes / this.#limits.maxBufferedBytes);
  }

  /**
   * Finds slow keys: those whose first row has waited `slowAfterMs`, and whose rows take more than `keyShare` of the buffer. It drops their
   * rows beyond that share. Otherwise the backlog of a key that is refused, has no leader or must be sent one row at a time would fill the
   * buffer and keep other keys out.
   */
  #limitSlowKeys(nowMs: number): void {
    for (const [row, readAtMs] of this.#rows) {
      if (nowMs - readAtMs < slowAfterMs || this.#slow.size >= maxSlowKeys) return;
      const queue = this.topics.get(row.topic)?.queues.get(row.key ?? row.id);
      if (queue?.rows[0] !== row || queue.rows.length < 2 || this.#slow.has(queue) || this.#stalled.has(queue.topic))
        continue;
      const share = this.#shareOf(queue);
      if (share <= keyShare) continue;
      this.#slow.set(queue, this.#cursor);
      this.#truncate(queue, Math.ceil((queue.rows.length * keyShare) / share));
    }
  }

  /**
   * Drops a topic's buffered rows, except those in flight and the first row of each key that has stopped sending, which may still have to
   * be marked as failed. With `keepsProbe`, one more row is kept, whose retries show when the topic works again.
   */
  #dropRowsOf(topic: TopicQueue, keepsProbe: boolean): void {
    const queues = [...topic.queues.values()];
    const ready = keepsProbe ? queues.filter(({ state, rows }) => state === 'ready' && rows.length > 0) : [];
    const probe = ready.find(({ wasRefused }) => !wasRefused) ?? ready[0];
    for (const queue of queues) {
      this.#truncate(queue, queue.state === 'stopped' || queue === probe ? 1 : 0);
      this.#unmarkSlow(queue);
    }
    topic.requeue();
  }

  /** Drops all but the first `length` rows of a queue, and lowers its cursor so that they are read again. Rows in flight are always kept. */
  #truncate(queue: KeyQueue, length: number): void {
    for (const row of queue.rows.splice(Math.max(length, queue.sendingRows))) {
      queue.bytes -= row.bytes;
      queue.topic.rows--;
      this.#forget(row);
      this.#lowerCursor(queue, row.id - 1);
    }
    if (queue.rows.length === 0) queue.forgetAttempts();
  }

  /** Stops reading a slow key separately, so that its rows are read with all others again. Removes the key's queue if it is empty. */
  #unmarkSlow(queue: KeyQueue): void {
    const cursor = this.#slow.get(queue);
    this.#slow.delete(queue);
    if (cursor !== undefined) this.#lowerCursor(queue, cursor);
    if (queue.rows.length === 0) queue.topic.queues.delete(queue.name);
  }

  #lowerCursor(queue: KeyQueue, id: number): void {
    const ofKey = this.#slow.get(queue);
    const ofTopic = this.#stalled.get(queue.topic);
    if (ofKey !== undefined) this.#slow.set(queue, Math.min(ofKey, id));
    else if (ofTopic !== undefined) this.#stalled.set(queue.topic, Math.min(ofTopic, id));
    else this.#cursor = Math.min(this.#cursor, id);
  }
}

function backOff(topic: TopicQueue, error: Error, nowMs: number, random: number): void {
  topic.error = error;
  if (nowMs >= topic.retryAtMs) topic.retryAtMs = nowMs + backoffMs(retryPolicy, ++topic.failures, random);
}

function progressed(topic: TopicQueue, nowMs: number): void {
  topic.hasResponded = true;
  topic.progressAtMs = nowMs;
  topic.error = null;
  topic.failures = 0;
}

function topicKeyOf({ topic, name }: KeyQueue): TopicKey {
  return { topic: topic.name, key: name as string };
}
