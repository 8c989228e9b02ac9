import type { RecordBatchError } from '@sendonce/producer-core/record-batch';
import type { ConsumerMessage } from '../model/message.ts';
import { textOf } from '../observe/error-text.ts';
import type { Committer } from '../partition/committer.ts';
import type { FetchedBatch } from '../partition/fetched-batch.ts';
import type { Partition } from '../partition/partition.ts';
import type { BatchReader, OpenBatch } from './batch-reader.ts';
import type { FailureHandler } from './failure-handler.ts';
import type { Handling } from './handling.ts';
import { detached, pinnedBytesOf, sizeOf } from './pinned-memory.ts';
import { StallTimer } from './stall-timer.ts';

/** The backoff after a failed commit that messages are waiting for. */
const commitPauseMs = 1_000;

interface Read {
  readonly messages: readonly ConsumerMessage[];
  readonly nextOffset: number;
  readonly memoryBytes: number;
}

interface Unreadable {
  readonly baseOffset: number;
  readonly nextOffset: number;
  readonly error: unknown;
}

/** A batch that is decoded incrementally. */
interface Begun {
  readonly batch: FetchedBatch;
  /** `null` if it has no messages to deliver. */
  readonly open: OpenBatch | null;
}

function unreadable({ baseOffset, nextOffset }: FetchedBatch, error: unknown): Unreadable {
  return { baseOffset, nextOffset, error };
}

function adviceOn(error: unknown): string {
  const isTooLarge = (error as Partial<RecordBatchError> | null)?.code === 'DECOMPRESSED_TOO_LARGE';
  return isTooLarge ? '. Raise maxDecompressedBytes, or skip these offsets with seek().' : '';
}

/**
 * Decodes one partition's fetched batches and delivers their messages, until the partition is
 * revoked.
 */
export class Worker {
  readonly #partition: Partition;
  readonly #reader: BatchReader;
  readonly #handling: Handling;
  readonly #failureHandler: FailureHandler;
  readonly #committer: Committer;
  readonly #onRoom: () => void;
  /** The partition's interruption count when the fields below were set. */
  #interruptions = -1;
  #begun: Begun | null = null;
  /** A decoding error that is deferred until the messages before it are handled. */
  #unreadable: Unreadable | null = null;
  /** Consecutive failures to read a batch. */
  #failures = 0;
  /** What it waits for: the messages that are being taken, or none while an unreadable batch blocks it. */
  #inHand: readonly ConsumerMessage[] | null = null;
  readonly #stall = new StallTimer();

  constructor(
    partition: Partition,
    reader: BatchReader,
    handling: Handling,
    failureHandler: FailureHandler,
    committer: Committer,
    onRoom: () => void,
  ) {
    this.#partition = partition;
    this.#reader = reader;
    this.#handling = handling;
    this.#failureHandler = failureHandler;
    this.#committer = committer;
    this.#onRoom = onRoom;
    partition.evictIfStalled = (nowMs) => this.#evictIfStalled(nowMs);
  }

  /** Resolves once the partition is revoked and its handlers have finished. */
  async run(): Promise<void> {
    const partition = this.#partition;
    while (partition.isWorkedOn) {
      await this.#deliver();
      if (partition.isSuspended) this.#onRoom();
      partition.isSuspended = false;
      if (partition.isWorkedOn && this.#next === undefined) await partition.alarm.wait(partition.dueInMs);
    }
    await this.#handling.end();
  }

  /** Works until no batch is due. It does not wait for more: a suspended function keeps its last messages alive. */
  async #deliver(): Promise<void> {
    const partition = this.#partition;
    while (partition.isWorkedOn) {
      if (partition.interruptions !== this.#interruptions) {
        this.#interruptions = partition.interruptions;
        this.#begun = null;
        this.#unreadable = null;
      }
      let batch = this.#next;
      if (batch === undefined) return;
      const { interruptions } = partition;
      const error = this.#begun === null ? await this.#prepare(batch) : null;
      // The start position cannot be committed once a transaction is open. If that transaction
      // failed, a successor would start at a later log end.
      if (
        partition.isInTransactions &&
        partition.committedTo < 0 &&
        (await this.#committer.commit([partition])) !== 'fine'
      ) {
        if (partition.interruptions === interruptions) await partition.alarm.wait(commitPauseMs);
        continue;
      }
      while (partition.isHeldByCommit && partition.interruptions === interruptions) await partition.alarm.wait();
      // It may have been paused meanwhile.
      if (partition.interruptions !== interruptions || this.#next !== batch) continue;
      const read = error === null ? this.#read() : unreadable(batch, error);
      // This frame must not keep an evicted batch alive.
      batch = undefined;
      if (read === null) {
        // Only with nothing else to do: a partition that is first in the queue and in a handler would stall all others.
        partition.buffer.budget.waitToDecompress(partition.buffer.account);
        this.#onRoom();
        await partition.alarm.wait();
        continue;
      }
      if ('error' in read) {
        const { baseOffset, nextOffset } = read;
        const what = `Cannot read offsets ${baseOffset} to ${nextOffset - 1}: ${textOf(read.error)}${adviceOn(read.error)}`;
        this.#begun = null;
        this.#inHand = [];
        const goesOn = await this.#failureHandler.block(
          what,
          'UNREADABLE',
          read.error,
          ++this.#failures,
          interruptions,
        );
        if (goesOn) partition.refetch(baseOffset);
      } else {
        if (this.#failures > 0) this.#failureHandler.recovered();
        this.#failures = 0;
        partition.isBusy = true;
        this.#inHand = read.messages;
        await this.#handling.take(read.messages, read.nextOffset, read.memoryBytes);
        partition.isBusy = false;
        partition.isInTransactions ??= false;
        if (partition.isInTransactions && !partition.isCountedBy(interruptions)) partition.commitAgain();
      }
      this.#inHand = null;
      this.#onRoom();
    }
  }

  /** Keeps only what its unfinished messages pin. The rest is fetched again once it can take more. */
  #evictIfStalled(nowMs: number): void {
    const partition = this.#partition;
    const { buffer, handledTo, readTo } = partition;
    if ((this.#inHand === null && readTo <= handledTo) || !this.#stall.expires(handledTo, nowMs)) return;
    const pinnedBytes = pinnedBytesOf([...(this.#inHand ?? []), ...(this.#handling.unfinished ?? [])]);
    const { fetchedBytes, decompressedBytes } = buffer.account;
    if (fetchedBytes + decompressedBytes - pinnedBytes <= buffer.budget.shareBytes) return;
    this.#begun = null;
    this.#unreadable = null;
    partition.refetch(readTo);
    // After a seek, nothing would release it.
    if (readTo > handledTo) buffer.pin(readTo, pinnedBytes);
    partition.isSuspended = true;
    partition.alarm.ring();
  }

  /**
   * The batch to read next, if one is due. A pause also holds back the rest of a partly read batch.
   */
  get #next(): FetchedBatch | undefined {
    return this.#partition.isPaused ? undefined : (this.#begun?.batch ?? this.#partition.next);
  }

  /** Loads the batch's codec on first use. */
  async #prepare(batch: FetchedBatch): Promise<unknown> {
    const missing = batch.isSkipped ? null : this.#reader.missingCodec(batch);
    if (missing === null) return null;
    try {
      await this.#reader.load(missing);
      return null;
    } catch (error) {
      return error;
    }
  }

  /**
   * Decodes only as many messages as are wanted, from one batch or several: decoded messages take
   * many times their wire size. `null` if the next batch has to wait for memory.
   */
  #read(): Read | Unreadable | null {
    const partition = this.#partition;
    const { wanted, needed } = this.#handling;
    const { budget } = partition.buffer;
    if (this.#unreadable !== null) {
      const deferred = this.#unreadable;
      this.#unreadable = null;
      return deferred;
    }
    let messages: ConsumerMessage[] = [];
    let nextOffset = -1;
    let memoryBytes = 0;
    let tightBytes = 0;
    while (messages.length < wanted && memoryBytes < this.#reader.maxDecompressedBytes) {
      // What is read cannot be evicted, so it must fit in the partition's share.
      if (messages.length >= needed && tightBytes > budget.shareBytes / 2) break;
      const batch = this.#begun?.batch ?? partition.next;
      if (batch === undefined) break;
      const countedBytes = this.#begun?.open?.memoryBytes ?? 0;
      try {
        if (this.#begun === null) {
          if (nextOffset >= 0 && !batch.isSkipped && this.#reader.missingCodec(batch) !== null) break;
          const open = batch.isSkipped ? null : this.#reader.open(batch, partition);
          if (open === 'no-memory' && nextOffset < 0) return null;
          if (open === 'no-memory') break;
          this.#begun = { batch, open };
          partition.dropNext(open?.decompressedBytes ?? 0);
        }
        const { open } = this.#begun;
        const { isTight } = budget;
        const more = open?.read(Math.max(1, (isTight ? needed : wanted) - messages.length)) ?? [];
        if (isTight) tightBytes += sizeOf(more);
        memoryBytes += (open?.memoryBytes ?? 0) - countedBytes;
        // With many small batches, a new array for each would dominate the cost.
        if (messages.length === 0) messages = more;
        else for (const message of more) messages.push(message);
        const isAtEnd = open?.isAtEnd ?? true;
        const last = more.at(-1);
        if (isAtEnd) nextOffset = batch.nextOffset;
        else if (last !== undefined) nextOffset = Number(last.offset) + 1;
        if (isAtEnd) this.#begun = null;
      } catch (error) {
        if (nextOffset < 0) return unreadable(batch, error);
        // The messages before it are handled first.
        this.#unreadable = unreadable(batch, error);
        break;
      }
    }
    partition.read(nextOffset);
    // A message cannot be taken back from a handler, so only a copy lets its batch be evicted.
    const copies = budget.isTight ? detached(messages) : null;
    if (copies !== null) partition.buffer.pin(nextOffset, sizeOf(copies));
    return { messages: copies ?? messages, nextOffset, memoryBytes };
  }
}
