import { backoffMs } from '@sendonce/kafka-protocol/common';
import { codeOf } from '../model/errors.ts';
import { beforeAllIds, type Outcomes, type ReadRequest, type StoredRow, type TopicKey } from '../model/rows.ts';
import { blameOf, Lane, TopicQueue } from './topic-queue.ts';

export interface BufferLimits {
  readonly maxBufferedRows: number;
  readonly maxBufferedBytes: number;
}

export const retryPolicy = { retryBackoffMs: 100, retryBackoffMaxMs: 2_000 };
/** A topic without progress for this long gives up its room, if that is scarce. */
const stalledAfterMs = 1_000;
const idleTopicMs = 60_000;
/** The most of the buffer that one run takes, and that a slow key keeps. Such a key is read separately; further ones wait in line. */
const keyShare = 1 / 8;
const maxSlowKeys = 4;
const slowAfterMs = 250;
/** Runs leave the rest of a topic's room to single rows, so that a few keys on a partition without a leader do not take it all. */
const runsShare = 3 / 4;

/** What a read is for: the oldest rows, the rows of keys that have few, or those of one slow key. */
export type ReadTarget = 'oldest' | 'quiet' | Lane;

/**
 * The rows in a relay's memory: which to read, which to send, and what their outcomes mean. It does no I/O.
 *
 * Invariant: a due row is in the buffer or above its cursor. A row's cursor is that of its key if the key is slow, that of its topic if
 * the topic is stalled, and the main cursor otherwise. Whatever drops a row lowers its cursor. Since reads are in id order, a lane
 * therefore starts with the oldest row of its key. During a read, rows may only be sent and their outcomes reported.
 */
export class RowBuffer {
  readonly topics = new Map<string, TopicQueue>();
  bytes = 0;
  sendingRows = 0;
  /** Whether the table holds a backlog that is mostly of a few keys, so that other keys should be read ahead of it. */
  hasBusyKeys = false;
  #sendingBytes = 0;
  readonly #limits: BufferLimits;
  /** With the time of their read, oldest first. After a failover, two may have the same id. */
  readonly #rows = new Map<StoredRow, number>();
  #cursor = beforeAllIds;
  readonly #stalled = new Map<TopicQueue, number>();
  readonly #slow = new Map<Lane, number>();
  #acknowledged: StoredRow[] = [];
  #acknowledgedBytes = 0;
  /** With the error if the lane's first row was refused permanently. */
  readonly #stopped = new Map<Lane, Error | null>();

  constructor(limits: BufferLimits) {
    this.#limits = limits;
  }

  get rows(): number {
    return this.#rows.size;
  }

  /** Whether a write and a read would now move enough rows to be worth their round trips. */
  get hasRoom(): boolean {
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    return (
      this.rows - this.#acknowledged.length <= maxBufferedRows * 0.75 &&
      this.bytes - this.#acknowledgedBytes <= maxBufferedBytes * 0.75
    );
  }

  /** No due row should have an id up to this one. */
  get doneUpTo(): number {
    let id = Math.min(this.#cursor, ...this.#stalled.values(), ...this.#slow.values());
    for (const each of this.#rows.keys()) id = Math.min(id, each.id - 1);
    return id;
  }

  /** The slow keys that are running out of rows. */
  keysToRefill(): Lane[] {
    return [...this.#slow.keys()].filter((lane) => this.#shareOf(lane) <= keyShare / 2);
  }

  /** `null` if there is no room. */
  request(target: ReadTarget): ReadRequest | null {
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    const lane = typeof target === 'string' ? null : target;
    // Half at most, so that one half is sent while the other is read.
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

  /** Takes the result of a request. `settledId` is from before the read. Returns whether the table may hold more. */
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
      if (!hasMore) this.#rejoin(target);
    }
    return hasMore;
  }

  /** The lane whose first row is to be sent now, if any. Its outcome must be reported. */
  next(topic: TopicQueue, nowMs: number): Lane | undefined {
    if (nowMs < topic.retryAtMs) return undefined;
    const lane = topic.next(this.#mayUse(topic, 1));
    if (lane !== undefined) this.addToRun(lane);
    return lane;
  }

  /** The row that may join the run that {@link next} has just begun, if any. */
  follower(lane: Lane): StoredRow | undefined {
    const { topic, sendingRows, sendingBytes } = lane;
    const row = lane.rows[sendingRows];
    if (row === undefined || !topic.allowsRuns || !this.#mayUse(topic, runsShare)) return undefined;
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    const maxRows = Math.min(lane.maxRunRows, maxBufferedRows * keyShare);
    const maxBytes = Math.min(topic.maxRunBytes, maxBufferedBytes * keyShare);
    return sendingRows + 1 <= maxRows && sendingBytes + row.bytes <= maxBytes ? row : undefined;
  }

  /** The lane's next row is in flight. */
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
    const blame = blameOf(error, lane.rows[0]!);
    if (lane.isStale) {
      this.#stop(lane, null);
    } else if (sendingRows > 1 && blame !== 'none') {
      // Any of its rows may be the cause, or only their number.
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
      topic.error = error;
      if (nowMs >= topic.retryAtMs) topic.retryAtMs = nowMs + backoffMs(retryPolicy, ++topic.failures, random);
    }
  }

  /** What to write to the table, and the function to call once it is written. `null` if there is nothing. */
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
        this.#rejoin(lane);
      }
    };
    return { acknowledged, refused, written };
  }

  /**
   * Leaves a stalled topic's rows in the table, except those in flight or one to probe with, until the topic makes progress. While there
   * is room no topic counts as stalled: the cause may be one partition, and rows for the others can be sent.
   */
  reviewTopics(nowMs: number): void {
    if (!this.hasRoom) this.#limitSlowKeys(nowMs);
    for (const topic of this.topics.values()) {
      const idleMs = nowMs - topic.progressAtMs;
      const cursor = this.#stalled.get(topic);
      const isStalled = topic.rows > 0 && idleMs >= stalledAfterMs && (cursor !== undefined || !this.hasRoom);
      if (isStalled && cursor === undefined) {
        this.#stalled.set(topic, this.#cursor);
        this.#shed(topic, topic.sendingRows === 0);
      } else if (!isStalled && cursor !== undefined) {
        this.#stalled.delete(topic);
        this.#cursor = Math.min(this.#cursor, cursor);
      }
      if (topic.lanes.size === 0 && idleMs >= idleTopicMs) this.topics.delete(topic.name);
    }
  }

  /** Drops every row that is not in flight, and reads from the start. */
  rewind(): void {
    for (const topic of this.topics.values()) {
      this.#shed(topic, false);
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

  /** A topic gets at most half of what the others leave, since records in flight cannot be taken back if it stalls. */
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

  /** The backlog of a key that is refused, has no leader or cannot travel in runs must not keep the buffer from other keys. */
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

  #shed(topic: TopicQueue, keepsProbe: boolean): void {
    const lanes = [...topic.lanes.values()];
    const ready = keepsProbe ? lanes.filter(({ state, rows }) => state === 'ready' && rows.length > 0) : [];
    const probe = ready.find(({ wasRefused }) => !wasRefused) ?? ready[0];
    for (const lane of lanes) {
      this.#truncate(lane, lane.state === 'stopped' || lane === probe ? 1 : 0);
      this.#rejoin(lane);
    }
    topic.requeue();
  }

  /** Keeps at least the run in flight. */
  #truncate(lane: Lane, length: number): void {
    for (const row of lane.rows.splice(Math.max(length, lane.sendingRows))) {
      lane.bytes -= row.bytes;
      lane.topic.rows--;
      this.#forget(row);
      this.#lowerCursor(lane, row.id - 1);
    }
  }

  /** Ends the separate reading of a key, and forgets its lane if that is empty. */
  #rejoin(lane: Lane): void {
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

function progressed(topic: TopicQueue, nowMs: number): void {
  topic.hasResponded = true;
  topic.progressAtMs = nowMs;
  topic.error = null;
  topic.failures = 0;
}

function topicKeyOf({ topic, name }: Lane): TopicKey {
  return { topic: topic.name, key: name as string };
}
