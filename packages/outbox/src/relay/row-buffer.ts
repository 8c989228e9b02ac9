import { backoffMs } from '@sendonce/kafka-protocol/common';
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
/** A key keeps at most this share of the buffer, and is then read separately. Further such keys wait in line. */
const busyKeyShare = 1 / 8;
const maxBusyKeys = 4;

/**
 * The rows in a relay's memory: which to read, which to send, and what their outcomes mean. It does no I/O.
 *
 * Invariant: a due row is in the buffer or above its cursor. A row's cursor is that of its key if the key is busy, that of its topic if
 * the topic is stalled, and the main cursor otherwise. Whatever drops a row lowers its cursor. Since reads are in id order, a lane
 * therefore starts with the oldest row of its key. Only {@link next}, {@link acknowledged} and {@link failed} may be called during a read.
 */
export class RowBuffer {
  readonly topics = new Map<string, TopicQueue>();
  bytes = 0;
  sendingRows = 0;
  #sendingBytes = 0;
  readonly #limits: BufferLimits;
  /** After a failover, two may have the same id. */
  readonly #rows = new Set<StoredRow>();
  #cursor = beforeAllIds;
  readonly #stalled = new Map<TopicQueue, number>();
  readonly #busy = new Map<Lane, number>();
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
    let id = Math.min(this.#cursor, ...this.#stalled.values(), ...this.#busy.values());
    for (const each of this.#rows) id = Math.min(id, each.id - 1);
    return id;
  }

  /** The busy keys that are running out of rows. */
  keysToRefill(): Lane[] {
    return [...this.#busy.keys()].filter((lane) => this.#shareOf(lane) <= busyKeyShare / 2);
  }

  /** For the rows of a busy key, or of all others. `null` if there is no room. */
  request(lane: Lane | null): ReadRequest | null {
    const { maxBufferedRows, maxBufferedBytes } = this.#limits;
    // Half at most, so that one half is sent while the other is read.
    const share = lane === null ? 1 / 2 : busyKeyShare / 2;
    const maxRows = Math.min(maxBufferedRows - this.rows, Math.ceil(maxBufferedRows * share));
    const maxBytes = Math.min(maxBufferedBytes - this.bytes, Math.ceil(maxBufferedBytes * share));
    if (maxRows <= 0 || maxBytes <= 0) return null;
    const afterId = lane === null ? this.#cursor : this.#busy.get(lane)!;
    return {
      afterId,
      maxRows,
      maxBytes,
      exceptRows: [...this.#rows].filter(({ id }) => id > afterId),
      exceptTopics: [...this.#stalled.keys()].map(({ name }) => name),
      exceptKeys: lane === null ? [...this.#busy.keys()].map(topicKeyOf) : [],
      onlyKey: lane === null ? null : topicKeyOf(lane),
    };
  }

  /** Takes the result of a request. `settledId` is from before the read. Returns whether the table may hold more. */
  received(
    lane: Lane | null,
    request: ReadRequest,
    rows: readonly StoredRow[],
    settledId: number,
    nowMs: number,
  ): boolean {
    const bytesBefore = this.bytes;
    const lanes = new Set(rows.map((row) => this.#add(row, nowMs)));
    const hasMore = rows.length >= request.maxRows || this.bytes - bytesBefore >= request.maxBytes;
    const cursor = Math.max(request.afterId, hasMore ? Math.min(settledId, rows.at(-1)!.id) : settledId);
    if (lane === null) {
      this.#cursor = cursor;
      for (const each of lanes) this.#limitShare(each);
    } else {
      this.#busy.set(lane, cursor);
      if (!hasMore) this.#rejoin(lane);
    }
    return hasMore;
  }

  /** The lane whose first row is to be sent now, if any. Its outcome must be reported. */
  next(topic: TopicQueue, nowMs: number): Lane | undefined {
    if (nowMs < topic.retryAtMs) return undefined;
    // At most half of what the others leave, since records in flight cannot be taken back if the topic stalls.
    const hasRoom =
      topic.sendingRows + this.sendingRows < this.#limits.maxBufferedRows &&
      topic.sendingBytes + this.#sendingBytes < this.#limits.maxBufferedBytes;
    const lane = topic.next(hasRoom);
    if (lane !== undefined) this.#setSending(lane, 1);
    return lane;
  }

  acknowledged(lane: Lane, nowMs: number): void {
    this.#setSending(lane, -1);
    const { topic } = lane;
    const row = lane.rows.shift()!;
    lane.bytes -= row.bytes;
    lane.isStale = false;
    lane.wasRefused = false;
    topic.rows--;
    this.#acknowledged.push(row);
    this.#acknowledgedBytes += row.bytes;
    progressed(topic, nowMs);
    if (lane.rows.length > 0) topic.enqueue(lane);
    else if (!this.#busy.has(lane)) topic.lanes.delete(lane.name);
  }

  failed(lane: Lane, error: Error, nowMs: number, random: number): void {
    this.#setSending(lane, -1);
    const { topic } = lane;
    const blame = blameOf(error, lane.rows[0]!);
    if (lane.isStale) {
      this.#stop(lane, null);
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
    this.#rows.add(row);
    this.bytes += row.bytes;
    return lane;
  }

  #forget(row: StoredRow): void {
    this.#rows.delete(row);
    this.bytes -= row.bytes;
  }

  #setSending(lane: Lane, change: 1 | -1): void {
    const bytes = change * lane.rows[0]!.bytes;
    lane.state = change === 1 ? 'sending' : 'ready';
    lane.topic.sendingRows += change;
    lane.topic.sendingBytes += bytes;
    this.sendingRows += change;
    this.#sendingBytes += bytes;
  }

  #stop(lane: Lane, error: Error | null): void {
    lane.state = 'stopped';
    this.#stopped.set(lane, error);
  }

  #shareOf({ rows, bytes }: Lane): number {
    return Math.max(rows.length / this.#limits.maxBufferedRows, bytes / this.#limits.maxBufferedBytes);
  }

  /** A key moves one row per round trip to Kafka, so its backlog must not fill the buffer ahead of other keys. */
  #limitShare(lane: Lane): void {
    const share = this.#shareOf(lane);
    if (lane.rows.length < 2 || share <= busyKeyShare || this.#busy.size >= maxBusyKeys) return;
    this.#busy.set(lane, this.#cursor);
    this.#truncate(lane, Math.ceil((lane.rows.length * busyKeyShare) / share));
  }

  #shed(topic: TopicQueue, keepsProbe: boolean): void {
    const lanes = [...topic.lanes.values()];
    const ready = keepsProbe ? lanes.filter(({ state, rows }) => state === 'ready' && rows.length > 0) : [];
    const probe = ready.find(({ wasRefused }) => !wasRefused) ?? ready[0];
    for (const lane of lanes) {
      this.#truncate(lane, lane.state !== 'ready' || lane === probe ? 1 : 0);
      this.#rejoin(lane);
    }
    topic.requeue();
  }

  #truncate(lane: Lane, length: number): void {
    for (const row of lane.rows.splice(length)) {
      lane.bytes -= row.bytes;
      lane.topic.rows--;
      this.#forget(row);
      this.#lowerCursor(lane, row.id - 1);
    }
  }

  /** Ends the separate reading of a key, and forgets its lane if that is empty. */
  #rejoin(lane: Lane): void {
    const cursor = this.#busy.get(lane);
    this.#busy.delete(lane);
    if (cursor !== undefined) this.#lowerCursor(lane, cursor);
    if (lane.rows.length === 0) lane.topic.lanes.delete(lane.name);
  }

  #lowerCursor(lane: Lane, id: number): void {
    const ofKey = this.#busy.get(lane);
    const ofTopic = this.#stalled.get(lane.topic);
    if (ofKey !== undefined) this.#busy.set(lane, Math.min(ofKey, id));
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
