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
 * 2. Each row joins the queue of its key, called a lane (`topic-queue.ts`). A lane has one run in flight at a time. A run is one or more of
 *    the lane's first rows, which the producer keeps in one batch, so that they succeed or fail together.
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
 * cursor. So whatever drops a row must lower that row's cursor. Since reads are in ID order, a lane always starts with the oldest row of
 * its key.
 */

import { backoffMs, type ErrorCode } from '@sendonce/foundation';
import { codeOf } from '../model/errors.ts';
import { beforeAllIds, type Outcomes, type ReadRequest, type StoredRow, type TopicKey } from '../model/rows.ts';
import { blameOf, Lane, TopicQueue } from './topic-queue.ts';

export interface BufferLimits {
  readonly maxBufferedRows: number;
  readonly maxBufferedBytes: number;
}

export const retryPolicy = { retryBackoffMs: 100, retryBackoffMaxMs: 2_000 };
/** When the buffer is short of room, a topic without progress for this long counts as stalled, and its buffered rows are dropped. */
const stalledAfterMs = 1_000;
const idleTopicMs = 60_000;
/** The largest fraction of the buffer that one key may have in flight, and that a key may keep if its rows are sent too slowly. */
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
export type ReadTarget = 'oldest' | 'quiet' | Lane;

/**
 * Decides which rows a relay reads and sends, and what the results of sends mean. It does no I/O. While a read is running, callers may only
 * send rows and report their results.
 */
export class RowBuffer {
  readonly topics = new Map<string, TopicQueue>();
  bytes = 0;
  sendingRows = 0;
  /** Whether the table holds a backlog that is mostly of a few keys, so that other keys should be read ahead of it. */
  hasBusyKeys = false;
  #sendingBytes = 0;
  readonly #limits: BufferLimits;
  /** The buffered rows and when each was read, oldest first. They are not keyed by ID, because after a failover two rows may share one. */
  readonly #rows = new Map<StoredRow, number>();
  #cursor = beforeAllIds;
  /** For each topic that is left out of reads because it makes no progress: the row ID after which its reading will resume. */
  readonly #stalled = new Map<TopicQueue, number>();
  /** For each key that is read separately because its rows are sent slowly: the row ID after which its next read starts. */
  readonly #slow = new Map<Lane, number>();
  #acknowledged: StoredRow[] = [];
  #acknowledgedBytes = 0;
  /**
   * The lanes (per-key queues) that send nothing more, and are emptied once the results of sends have been written to the table. The value
   * is the error if the lane's first row was refused permanently.
   */
  readonly #stopped = new Map<Lane, Error | null>();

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

  /**
   * Returns the queues of the slow keys that are running out of buffered rows. Normal reads leave those keys out, so each needs its own.
   */
  keysToRefill(): Lane[] {
    return [...this.#slow.keys()].filter((lane) => this.#shareOf(lane) <= keyShare / 2);
  }

  /** Returns how long ago a buffered row was committed. */
  ageOf(row: StoredRow, nowMs: number): number {
    return row.ageMs + nowMs - this.#rows.get(row)!;
  }

  /** Returns the next read for `target`, or `null` if the buffer has no room. */
  request(target: ReadTarget): ReadRequest | null {
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    const lane = typeof target === 'string' ? null : target;
    // A read fills at most half of the buffer, so that one half is being sent while the other is read.
    const share = target === 'oldest' ? 1 / 2 : keyShare / 2;
    const maxRows = Math.min(maxBufferedRows - this.rows, Math.ceil(maxBufferedRows * share));
    const maxBytes = Math.min(maxBufferedBytes - this.bytes, Math.ceil(maxBufferedBytes * share));
    if (maxRows <= 0 || maxBytes <= 0) return null;
    const afterId = lane === null ? this.#cursor : this.#slow.get(lane)!;
    return {
      afterId,
      maxRows,
      maxBytes,
      exceptRows: [...this.#rows.keys()].filter(({ id }) => id > afterId),
      exceptTopics: [...this.#stalled.keys()].map(({ name }) => name),
      exceptKeys: lane === null ? [...this.#slow.keys()].map(topicKeyOf) : [],
      onlyKey: lane === null ? null : topicKeyOf(lane),
      onlyQuietKeys: target === 'quiet',
    };
  }

  /**
   * Adds the rows that a read has returned, and advances the cursor of `target`, at most to `settledId`: the ID up to which no new row can
   * appear, as known before the read. Returns whether the table may hold more rows for this target.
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
   * Picks the topic's next lane (the queue of one key), if any, counts its first row as in flight, and returns the lane. The caller must
   * send that row and any that it adds with {@link addToRun}, and report the result to `acknowledged` or `failed`.
   */
  next(topic: TopicQueue, nowMs: number): Lane | undefined {
    if (nowMs < topic.retryAtMs) return undefined;
    const lane = topic.next(this.#mayUse(topic, 1));
    if (lane === undefined) return undefined;
    if (topic.sendingRows === 0) topic.sendingSinceMs = nowMs;
    lane.triedSinceMs ??= nowMs;
    this.addToRun(lane);
    return lane;
  }

  /** Returns the key's next queued row if it may be sent in one batch with the row that {@link next} has just picked. */
  nextInRun(lane: Lane): StoredRow | undefined {
    const { topic, sendingRows, sendingBytes } = lane;
    const row = lane.rows[sendingRows];
    if (row === undefined || !topic.allowsRuns || !this.#mayUse(topic, runsShare)) return undefined;
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    const maxRows = Math.min(lane.maxRunRows, maxBufferedRows * keyShare);
    const maxBytes = Math.min(topic.maxRunBytes, maxBufferedBytes * keyShare);
    return sendingRows + 1 <= maxRows && sendingBytes + row.bytes <= maxBytes ? row : undefined;
  }

  /** Counts the key's next queued row as in flight, together with the rows before it. */
  addToRun(lane: Lane): void {
    this.#countSending(lane, 1, lane.rows[lane.sendingRows]!.bytes);
  }

  acknowledged(lane: Lane, nowMs: number): void {
    const { topic, sendingRows, sendingBytes } = lane;
    this.#countSending(lane, -sendingRows, -sendingBytes);
    for (let index = 0; index < sendingRows; index++) this.#acknowledged.push(lane.rows.shift()!);
    lane.bytes -= sendingBytes;
    lane.maxRunRows *= 2;
    lane.isStale = false;
    lane.wasRefused = false;
    lane.forgetAttempts();
    topic.rows -= sendingRows;
    this.#acknowledgedBytes += sendingBytes;
    progressed(topic, nowMs);
    if (lane.rows.length > 0) topic.enqueue(lane);
    else if (!this.#slow.has(lane)) topic.lanes.delete(lane.name);
  }

  failed(lane: Lane, error: Error, nowMs: number, random: number): void {
    const { topic, sendingRows, sendingBytes } = lane;
    this.#countSending(lane, -sendingRows, -sendingBytes);
    lane.maxRunRows = 1;
    lane.error = error;
    const blame = blameOf(error, lane.rows[0]!);
    if (lane.isStale) {
      this.#stop(lane, null);
      // The rows are read again, but their topic is still failing, and `health()` must go on saying so.
      if (blame === 'none' && codeOf(error) !== ('WITHDRAWN' satisfies ErrorCode)) backOff(topic, error, nowMs, random);
    } else if (sendingRows > 1 && blame !== 'none') {
      // Several rows of the key were sent together, so any of them may be the cause, or just their total size. They are sent again,
      // starting with the first row alone.
      if (blame === 'row' && codeOf(error) === 'RECORD_TOO_LARGE')
        topic.maxRunBytes = Math.min(topic.maxRunBytes, sendingBytes / 2);
      topic.enqueue(lane);
    } else if (blame === 'row' || (blame === 'batch' && topic.isSendingAlone)) {
      this.#stop(lane, error);
      progressed(topic, nowMs);
    } else if (blame !== 'none' && !topic.isSendingAlone) {
      topic.suspect(lane);
    } else {
      lane.wasRefused = blame === 'unknown';
      topic.enqueue(lane);
      backOff(topic, error, nowMs, random);
    }
  }

  /** Returns the results of sends that must be written to the table, with a function to call afterwards; `null` if there are none. */
  outcomes(): (Outcomes & { written(): void }) | null {
    if (this.#acknowledged.length === 0 && this.#stopped.size === 0) return null;
    const acknowledged = [...this.#acknowledged];
    const stopped = [...this.#stopped];
    const refused = stopped.flatMap(([lane, error]) => (error === null ? [] : [{ row: lane.rows[0]!, error }]));
    const written = (): void => {
      this.#acknowledged = this.#acknowledged.slice(acknowledged.length);
      for (const row of acknowledged) {
        this.#acknowledgedBytes -= row.bytes;
        this.#forget(row);
      }
      for (const [lane] of stopped) {
        this.#stopped.delete(lane);
        this.#truncate(lane, 0);
        this.#unmarkSlow(lane);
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
      // A topic that has just failed is not idle, although its rows may have been dropped to be read again.
      if (topic.lanes.size === 0 && Math.min(idleMs, nowMs - topic.retryAtMs) >= idleTopicMs)
        this.topics.delete(topic.name);
    }
  }

  /** Drops every row that is not in flight, and resets the cursors, so that the table is read again from the start. */
  rewind(): void {
    for (const topic of this.topics.values()) {
      this.#dropRowsOf(topic, false);
      for (const lane of topic.lanes.values()) lane.isStale = true;
    }
    this.#stalled.clear();
    this.hasBusyKeys = false;
    this.#cursor = beforeAllIds;
  }

  #add(row: StoredRow, nowMs: number): Lane {
    const topic = this.topics.get(row.topic) ?? new TopicQueue(row.topic);
    if (topic.rows++ === 0) {
      this.topics.set(row.topic, topic);
      topic.progressAtMs = nowMs;
    }
    const name = row.key ?? row.id;
    const lane = topic.lanes.get(name) ?? new Lane(topic, name);
    if (lane.rows.push(row) === 1) {
      topic.lanes.set(name, lane);
      topic.enqueue(lane);
    }
    lane.bytes += row.bytes;
    this.#rows.set(row, nowMs);
    this.bytes += row.bytes;
    return lane;
  }

  #forget(row: StoredRow): void {
    this.#rows.delete(row);
    this.bytes -= row.bytes;
  }

  /**
   * Whether a topic may put more rows in flight. It gets at most half of the buffer space that other topics' rows in flight leave. Rows in
   * flight cannot be dropped, so without this limit a topic that stops responding could occupy the whole buffer.
   */
  #mayUse(topic: TopicQueue, share: number): boolean {
    return (
      topic.sendingRows + this.sendingRows < this.#limits.maxBufferedRows * share &&
      topic.sendingBytes + this.#sendingBytes < this.#limits.maxBufferedBytes * share
    );
  }

  #countSending(lane: Lane, rows: number, bytes: number): void {
    lane.sendingRows += rows;
    lane.sendingBytes += bytes;
    lane.state = lane.sendingRows > 0 ? 'sending' : 'ready';
    lane.topic.sendingRows += rows;
    lane.topic.sendingBytes += bytes;
    this.sendingRows += rows;
    this.#sendingBytes += bytes;
  }

  #stop(lane: Lane, error: Error | null): void {
    lane.state = 'stopped';
    this.#stopped.set(lane, error);
  }

  #shareOf({ rows, bytes }: Lane): number {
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
      const lane = this.topics.get(row.topic)?.lanes.get(row.key ?? row.id);
      if (lane?.rows[0] !== row || lane.rows.length < 2 || this.#slow.has(lane) || this.#stalled.has(lane.topic))
        continue;
      const share = this.#shareOf(lane);
      if (share <= keyShare) continue;
      this.#slow.set(lane, this.#cursor);
      this.#truncate(lane, Math.ceil((lane.rows.length * keyShare) / share));
    }
  }

  /**
   * Drops a topic's buffered rows, except those in flight and the first row of each key that has stopped sending, which may still have to
   * be marked as failed. With `keepsProbe`, one more row is kept, whose retries show when the topic works again.
   */
  #dropRowsOf(topic: TopicQueue, keepsProbe: boolean): void {
    const lanes = [...topic.lanes.values()];
    const ready = keepsProbe ? lanes.filter(({ state, rows }) => state === 'ready' && rows.length > 0) : [];
    const probe = ready.find(({ wasRefused }) => !wasRefused) ?? ready[0];
    for (const lane of lanes) {
      this.#truncate(lane, lane.state === 'stopped' || lane === probe ? 1 : 0);
      this.#unmarkSlow(lane);
    }
    topic.requeue();
  }

  /** Drops all but the first `length` rows of a lane, and lowers its cursor so that they are read again. Rows in flight are always kept. */
  #truncate(lane: Lane, length: number): void {
    for (const row of lane.rows.splice(Math.max(length, lane.sendingRows))) {
      lane.bytes -= row.bytes;
      lane.topic.rows--;
      this.#forget(row);
      this.#lowerCursor(lane, row.id - 1);
    }
    if (lane.rows.length === 0) lane.forgetAttempts();
  }

  /** Stops reading a slow key separately, so that its rows are read with all others again. Removes the key's queue if it is empty. */
  #unmarkSlow(lane: Lane): void {
    const cursor = this.#slow.get(lane);
    this.#slow.delete(lane);
    if (cursor !== undefined) this.#lowerCursor(lane, cursor);
    if (lane.rows.length === 0) lane.topic.lanes.delete(lane.name);
  }

  #lowerCursor(lane: Lane, id: number): void {
    const ofKey = this.#slow.get(lane);
    const ofTopic = this.#stalled.get(lane.topic);
    if (ofKey !== undefined) this.#slow.set(lane, Math.min(ofKey, id));
    else if (ofTopic !== undefined) this.#stalled.set(lane.topic, Math.min(ofTopic, id));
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

function topicKeyOf({ topic, name }: Lane): TopicKey {
  return { topic: topic.name, key: name as string };
}
