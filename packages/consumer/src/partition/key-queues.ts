import { isUtf8 } from 'node:buffer';
import { Fifo, RunningItems } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';
import { type HeldKey, type HeldKeys, keyHashOf } from './commit-metadata.ts';
import { detached, memoryOf, overheadOf } from './pinned-memory.ts';
import { ProgressList } from './progress-list.ts';
import { notYetCode } from './waits.ts';

/** The memory of the suspended async functions of a key's queue while it waits for a `concurrency` slot. It is measured, and rounded up. */
const bytesPerQueue = 2_048;

interface QueuedMessage {
  readonly message: ConsumerMessage;
  readonly overheadBytes: number;
  /** Removes the message from {@link KeyQueues.flowing}, which lists those of keys that are not held. `null` if its key is held. */
  stopFlowing: (() => void) | null;
}

/** The unfinished messages of one record key, in offset order. Each message without a record key has a queue of its own. */
export class KeyQueue {
  readonly id: string | bigint;
  readonly entries: Fifo<QueuedMessage> = new Fifo();
  /** The first message's last error code or class name, or `NOT_YET` after a `NotYetError`. `null` if it has had neither. */
  code: string | null = null;
  /** The memory of this key's messages while the key is held, and otherwise 0. {@link KeyQueues.heldBytes} sums it over all keys. */
  heldBytes = 0;
  /** The offset of the message that held this key under the partition's previous owner, if Kafka has deleted it since, or `null`. */
  readonly lostOffset: number | null;

  constructor(id: string | bigint, lostOffset: number | null) {
    this.id = id;
    this.lostOffset = lostOffset;
  }

  /** The oldest message. The queue must not be empty. */
  get first(): ConsumerMessage {
    return this.entries.peek()!.message;
  }
}

/**
 * Tracks the unfinished messages of a partition with `holdKeys`, in one queue per record key, until the next seek or restart. Once a
 * message has failed or thrown a `NotYetError`, its queue is *held* until the queue is empty. A held queue's messages are copied, so that
 * they do not keep a large fetched batch in memory. The queues that are not held are called *flowing*.
 */
export class KeyQueues extends ProgressList {
  /** The offset after the last message that was added to a queue, or ignored because the previous owner had finished it. */
  readTo: number;
  heldBytes = 0;
  flowingCount = 0;
  /** How many record keys have a first message that waits for, or is running, another try after a failure or a `NotYetError`. */
  waitingCount = 0;
  /** How many keys wait for a retry after a failure, as opposed to waiting after a `NotYetError`. */
  failedCount = 0;
  /** How many messages of held keys have finished. {@link passedTo} is already beyond those, so only this count shows their progress. */
  drainedCount = 0;
  readonly #queues = new Map<KeyQueue['id'], KeyQueue>();
  readonly #held = new Set<KeyQueue>();
  /** The unfinished messages of all record keys that are not held, in log order. */
  readonly #flowing = new RunningItems<ConsumerMessage>();
  #flowingOverheadBytes = 0;
  /** The offsets of the messages that held their keys under the previous owner, and that have not yet finished or thrown here. */
  readonly #untried: Set<number>;
  /** How many messages that were ready to run under the previous owner, since their keys were not waiting, are yet to be read here. */
  #unreadBacklog: number;

  constructor(startOffset: number, inherited: HeldKeys | null) {
    super(inherited);
    this.readTo = startOffset;
    this.#unreadBacklog = inherited?.backlog ?? 0;
    this.#untried = new Set(inherited?.keys.flatMap(({ offset, code }) => (code === null ? [] : offset)));
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /**
   * Whether a message that was waiting under the previous owner, after a failure or a `NotYetError`, has yet to end a run here. Its retry
   * may be what crashes the process, so other keys' progress must not reset the crash count. One that Kafka has deleted does not count.
   */
  get hasUntriedKeys(): boolean {
    return this.hasUntriedQueues || [...this.#untried].some((offset) => offset >= this.readTo);
  }

  /** Like {@link hasUntriedKeys}, but counts only the messages that this consumer has already read again. */
  get hasUntriedQueues(): boolean {
    return this.#untried.size > 0 && [...this.#queues.values()].some((queue) => this.#untried.has(firstOf(queue)));
  }

  get flowing(): Iterable<ConsumerMessage> {
    return this.#flowing;
  }

  /** The memory of the objects for keys that are not held. Their messages' bytes are left out, since the fetch buffer counts those. */
  get flowingBytes(): number {
    return this.#flowingOverheadBytes + (this.#queues.size - this.#held.size) * bytesPerQueue;
  }

  /** The queues whose first message has failed or thrown a `NotYetError`, sorted by that message's offset. */
  get waiting(): KeyQueue[] {
    return [...this.#held].filter(({ code }) => code !== null).sort((one, other) => firstOf(one) - firstOf(other));
  }

  /** Each message before this offset has finished, or its key is held: from a failure or `NotYetError` until the key's queue is empty. */
  get passedTo(): number {
    return Number(this.#flowing.oldest?.offset ?? this.readTo);
  }

  /** The first offset that neither this member nor the previous owner has read. It exceeds `readTo` while this member is catching up. */
  get unreadFrom(): number {
    return Math.max(this.readTo, this.inherited?.readTo ?? 0);
  }

  /** How many queued messages belong to keys that wait neither for a retry nor after a `NotYetError`. */
  get runnableCount(): number {
    let count = this.flowingCount;
    for (const queue of this.#held) if (queue.code === null) count += queue.entries.length;
    return count;
  }

  /** The part of {@link heldBytes} for keys that are held but no longer wait: their waiting message has finished, so the rest can run. */
  get runnableBytes(): number {
    let bytes = 0;
    for (const queue of this.#held) if (queue.code === null) bytes += queue.heldBytes;
    return bytes;
  }

  /** How many messages before {@link unreadFrom} are left to handle, apart from those whose key waits for a retry or a due time. */
  get backlog(): number {
    if (this.unreadFrom === this.readTo) return this.runnableCount;
    // The previous owner's commit may lack the number of queued messages, as an earlier release's does. Each listed key has at least one.
    const keys = this.inherited!.keys.filter(({ offset, code }) => code === null && offset >= this.readTo);
    return this.runnableCount + Math.max(this.#unreadBacklog, keys.length);
  }

  /** Each message before this offset has finished. */
  get handledTo(): number {
    let offset = this.passedTo;
    for (const queue of this.#held) offset = Math.min(offset, firstOf(queue));
    return offset;
  }

  /**
   * Adds a message to its key's queue, unless the partition's previous owner finished the message. Returns the queue only if this call
   * created it. The caller must then start handling the queue's messages.
   */
  add(message: ConsumerMessage): KeyQueue | null {
    const offset = Number(message.offset);
    const find = this.finderFor(message);
    const known = find?.(message);
    this.readTo = offset + 1;
    if (find !== null && known === undefined) return null;
    const id = message.key === null ? message.offset : message.key.toString('latin1');
    const existing = this.#queues.get(id);
    if (known?.code === null) this.#unreadBacklog--;
    const queue = existing ?? new KeyQueue(id, this.#takeLost(known, offset));
    const isHeld = existing !== undefined && this.#held.has(queue);
    const stopFlowing = isHeld ? null : this.#flowing.add(message);
    const queued = { message, overheadBytes: overheadOf(message), stopFlowing };
    queue.entries.push(queued);
    if (isHeld) this.#copy(queue, message);
    else this.#countFlowing(queued, 1);
    if (existing !== undefined) return null;
    this.#queues.set(id, queue);
    if (known?.offset === offset && known.code !== null) this.#hold(queue, known.code);
    return queue;
  }

  /** Holds the queue's key, because its first message has failed with `code`, or has thrown a `NotYetError` (the code `NOT_YET`). */
  hold(queue: KeyQueue, code: string): void {
    this.#untried.delete(firstOf(queue));
    this.#hold(queue, code);
  }

  #hold(queue: KeyQueue, code: string): void {
    if (queue.code === code) return;
    this.#setCode(queue, code);
    this.noteChange();
    if (this.#held.has(queue)) return;
    this.#held.add(queue);
    for (const queued of queue.entries) {
      this.#stopFlowing(queued);
      this.#copy(queue, queued.message);
    }
  }

  #stopFlowing(queued: QueuedMessage): void {
    queued.stopFlowing!();
    queued.stopFlowing = null;
    this.#countFlowing(queued, -1);
  }

  #countFlowing({ overheadBytes }: QueuedMessage, sign: 1 | -1): void {
    this.flowingCount += sign;
    this.#flowingOverheadBytes += sign * overheadBytes;
  }

  #setCode(queue: KeyQueue, code: string | null): void {
    this.waitingCount += Number(code !== null) - Number(queue.code !== null);
    this.failedCount += Number(isFailure(code)) - Number(isFailure(queue.code));
    queue.code = code;
  }

  /** Removes the queue's first message, which has finished. */
  finish(queue: KeyQueue): void {
    if (this.#untried.size > 0) this.#untried.delete(firstOf(queue));
    const queued = queue.entries.shift()!;
    if (queued.stopFlowing !== null) this.#stopFlowing(queued);
    else {
      this.#charge(queue, -memoryOf(queued.message));
      this.drainedCount++;
    }
    if (queue.code !== null) this.#setCode(queue, null);
    this.noteChange();
    if (queue.entries.length > 0) return;
    this.#queues.delete(queue.id);
    this.#held.delete(queue);
  }

  heldKeys(epochBefore: (offset: number) => number): HeldKeys | null {
    const mayHaveUnread = new Set(this.inheritedBeyond(this.readTo)?.keys.map(({ hash }) => hash));
    const own = Array.from(this.#queues.values(), (queue) => {
      const hash = keyHashOf(queue.first.key);
      const isSingle = queue.entries.length === 1 && !mayHaveUnread.has(hash);
      return { hash, offset: firstOf(queue), code: queue.code, isSingle };
    });
    const held = this.combine(own, this.readTo, epochBefore);
    return held && { ...held, backlog: this.backlog };
  }

  /**
   * Detects that Kafka has deleted the message that held a key under the previous owner. `known` is the key's entry in that owner's commit,
   * and `offset` is that of the key's first message here. If that is later, returns the deleted offset, once, and otherwise `null`.
   */
  #takeLost(known: HeldKey | undefined, offset: number): number | null {
    // Only an entry with a code has the offset of a waiting message. In any other, `combine` may have put the offset at which an owner had
    // stopped reading, which can be another key's message.
    if (known === undefined || known.code === null) return null;
    return known.offset < offset && this.#untried.delete(known.offset) ? known.offset : null;
  }

  /** Counts a held message's memory, after copying its bytes if they keep a much larger batch alive. The message is changed in place. */
  #copy(queue: KeyQueue, message: ConsumerMessage): void {
    // A running attempt may use the message object. Each copy gets its own allocation, which can be freed once that message finishes.
    this.#charge(queue, memoryOf(Object.assign(message, detached([message])?.[0])));
  }

  #charge(queue: KeyQueue, bytes: number): void {
    queue.heldBytes += bytes;
    this.heldBytes += bytes;
  }
}

function isFailure(code: string | null): boolean {
  return code !== null && code !== notYetCode;
}

function firstOf({ first }: KeyQueue): number {
  return Number(first.offset);
}

/** Returns a record key as text, as `0x…` if it is not printable UTF-8, or `null` for a record without a key. */
export function keyTextOf(key: Buffer | null): string | null {
  if (key === null) return null;
  return isUtf8(key) && !/\p{Cc}/u.test(String(key)) ? String(key) : `0x${key.toString('hex')}`;
}
