import { messagesFor } from '../failure/addressee.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { fieldOf } from '../model/thrown.ts';
import { textOf } from '../observe/error-text.ts';
import type { Committer } from '../partition/committer.ts';
import type { FetchedBatch } from '../partition/fetched-batch.ts';
import type { PartitionWorker } from '../partition/handling-state.ts';
import type { Partition } from '../partition/partition.ts';
import type { Pass } from '../partition/pass.ts';
import { detached, pinnedBytesOf, sizeOf } from '../partition/pinned-memory.ts';
import type { BatchReader, OpenBatch } from './batch-reader.ts';
import type { FailureHandler } from './failure-handler.ts';
import type { Handling } from './handling.ts';

/** The backoff after a failed commit that messages are waiting for. */
const commitPauseMs = 1_000;

const oneMessage = { wanted: 1, needed: 1 };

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
interface CurrentBatch {
  readonly batch: FetchedBatch;
  /** `null` if it has no messages to deliver. */
  readonly open: OpenBatch | null;
}

function unreadable({ baseOffset, nextOffset }: FetchedBatch, error: unknown): Unreadable {
  return { baseOffset, nextOffset, error };
}

function adviceOn(error: unknown): string {
  const isTooLarge = fieldOf(error, 'code') === 'DECOMPRESSED_TOO_LARGE';
  return isTooLarge ? '. Raise maxDecompressedBytes, or skip these offsets with seek().' : '';
}

interface Dependencies {
  readonly groupId: string;
  readonly partition: Partition;
  readonly reader: BatchReader;
  readonly strategy: Handling;
  readonly failureHandler: FailureHandler;
  readonly committer: Committer;
  /** Called when buffer space is freed. */
  readonly onRoom: () => void;
}

/**
 * Decodes one partition's fetched batches and delivers their messages, until the partition is
 * revoked.
 */
export class Worker implements PartitionWorker {
  readonly #deps: Dependencies;
  /** The pass in which the fields below were set. */
  #pass: Pass | null = null;
  #current: CurrentBatch | null = null;
  /** A decoding error that is deferred until the messages before it are handled. */
  #unreadable: Unreadable | null = null;
  /** Consecutive failures to read a batch. */
  #failures = 0;
  /** What it waits for: the messages that are being taken, or none while an unreadable batch blocks it. */
  #delivering: readonly ConsumerMessage[] | null = null;
  readonly #stall = new StallTimer();

  constructor(deps: Dependencies) {
    this.#deps = deps;
    deps.partition.handling.attach(this);
  }

  get strategy(): Handling {
    return this.#deps.strategy;
  }

  /** Resolves once the partition is revoked and its handlers have finished. */
  async run(): Promise<void> {
    const { partition } = this.#deps;
    while (partition.isActive) {
      await this.#deliver();
      if (partition.fetching.isSuspended) this.#deps.onRoom();
      partition.fetching.resume();
      if (partition.isActive && this.#next === undefined) await partition.wait(partition.dueInMs);
    }
    await this.strategy.end?.();
  }

  /** Works until no batch is due. It does not wait for more: a suspended function keeps its last messages alive. */
  async #deliver(): Promise<void> {
    const { partition, strategy, failureHandler, onRoom } = this.#deps;
    const { commits, handling } = partition;
    while (partition.isActive) {
      const { pass } = partition;
      if (pass !== this.#pass) {
        this.#pass = pass;
        this.#current = null;
        this.#unreadable = null;
      }
      let batch = this.#next;
      if (batch === undefined) return;
      const error = this.#current === null ? await this.#prepare(batch) : null;
      // The start position cannot be committed once a transaction is open. If that transaction
      // failed, a successor would start at a later log end.
      if (commits.isInTransactions && commits.committedTo < 0 && !(await this.#commitStart(pass))) {
        if (!pass.isCancelled) await partition.wait(commitPauseMs);
        continue;
      }
      // A crash is counted only if the start was committed before it.
      if (commits.crashes?.noteDelivery()) await this.#deps.committer.commitStarts(commitPauseMs);
      while (commits.holdsMessages && !pass.isCancelled) await partition.wait();
      // It may have been paused meanwhile.
      if (pass.isCancelled || this.#next !== batch) continue;
      const read = error === null ? this.#read() : unreadable(batch, error);
      // This frame must not keep an evicted batch alive.
      batch = undefined;
      if (read === null) {
        // Only with nothing else to do: a partition that is first in the queue and in a handler would stall all others.
        partition.buffer.budget.waitToDecompress(partition.buffer.account);
        onRoom();
        await partition.wait();
        continue;
      }
      if ('error' in read) {
        const { baseOffset, nextOffset } = read;
        const what = `Cannot read offsets ${baseOffset} to ${nextOffset - 1}: ${textOf(read.error)}${adviceOn(read.error)}`;
        this.#current = null;
        this.#delivering = [];
        const isWanted = await failureHandler.block(what, 'UNREADABLE', read.error, ++this.#failures, pass);
        if (isWanted) partition.fetching.refetch(baseOffset);
      } else {
        if (this.#failures > 0) failureHandler.recovered();
        this.#failures = 0;
        handling.beginDelivery();
        this.#delivering = read.messages;
        await strategy.take(read.messages, read.nextOffset, read.memoryBytes);
        handling.endDelivery();
        commits.noteDelivered();
        if (commits.isInTransactions && !pass.isCounted) partition.commitAgain();
      }
      this.#delivering = null;
      onRoom();
    }
  }

  /** Resolves with whether it succeeded. A cancelled pass stops waiting, or a revocation would take the commit for a running handler. */
  async #commitStart(pass: Pass): Promise<boolean> {
    const { committer, partition } = this.#deps;
    const committing = committer.commit([partition]);
    for (;;) {
      const action = await Promise.race([committing, partition.wait()]);
      if (action !== undefined || pass.isCancelled) return action === 'none';
    }
  }

  /** Keeps only what its unfinished messages pin. The rest is fetched again once it can take more. */
  evictIfStalled(nowMs: number): void {
    const { partition } = this.#deps;
    const { buffer } = partition;
    const { passedTo, readTo } = partition.handling;
    if ((this.#delivering === null && readTo <= passedTo) || !this.#stall.expires(passedTo, nowMs)) return;
    const pinnedBytes = pinnedBytesOf([...(this.#delivering ?? []), ...(this.strategy.unfinished ?? [])]);
    const { fetchedBytes, decompressedBytes } = buffer.account;
    if (fetchedBytes + decompressedBytes - pinnedBytes <= buffer.budget.shareBytes) return;
    this.#current = null;
    this.#unreadable = null;
    partition.fetching.refetch(readTo);
    // After a seek, nothing would release it.
    if (readTo > passedTo) buffer.pin(readTo, pinnedBytes);
    partition.fetching.suspend();
    partition.wake();
  }

  /**
   * The batch to read next, if one is due. A pause also holds back the rest of a partly read batch.
   */
  get #next(): FetchedBatch | undefined {
    return this.#deps.partition.isPaused ? undefined : (this.#current?.batch ?? this.#deps.partition.next);
  }

  /** Loads the batch's codec on first use. */
  async #prepare(batch: FetchedBatch): Promise<unknown> {
    const missing = batch.isSkipped ? null : this.#deps.reader.missingCodec(batch);
    if (missing === null) return null;
    try {
      await this.#deps.reader.load(missing);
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
    const { partition } = this.#deps;
    const { wanted, needed } = partition.commits.crashes?.isNextSuspect ? oneMessage : this.#deps.strategy;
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
    while (messages.length < wanted && memoryBytes < this.#deps.reader.maxDecompressedBytes) {
      // What is read cannot be evicted, so it must fit in the partition's share.
      if (messages.length >= needed && tightBytes > budget.shareBytes / 2) break;
      const batch = this.#current?.batch ?? partition.next;
      if (batch === undefined) break;
      const countedBytes = this.#current?.open?.records.memoryBytes ?? 0;
      try {
        if (this.#current === null) {
          if (nextOffset >= 0 && !batch.isSkipped && this.#deps.reader.missingCodec(batch) !== null) break;
          const open = batch.isSkipped ? null : this.#deps.reader.open(batch, partition);
          if (open === 'no-memory' && nextOffset < 0) return null;
          if (open === 'no-memory') break;
          this.#current = { batch, open };
          partition.fetching.dropNext(open?.decompressedBytes ?? 0);
        }
        const { open } = this.#current;
        const { isTight } = budget;
        let more = open?.records.read(Math.max(1, (isTight ? needed : wanted) - messages.length)) ?? [];
        if (open?.from !== undefined) more = more.filter(({ offset }) => offset >= open.from!);
        if (isTight) tightBytes += sizeOf(more);
        memoryBytes += (open?.records.memoryBytes ?? 0) - countedBytes;
        // With many small batches, a new array for each would dominate the cost.
        if (messages.length === 0) messages = more;
        else for (const message of more) messages.push(message);
        const isAtEnd = open?.records.isAtEnd ?? true;
        const last = more.at(-1);
        if (isAtEnd) nextOffset = batch.nextOffset;
        else if (last !== undefined) nextOffset = Number(last.offset) + 1;
        if (isAtEnd) this.#current = null;
      } catch (error) {
        if (nextOffset < 0) return unreadable(batch, error);
        // The messages before it are handled first.
        this.#unreadable = unreadable(batch, error);
        break;
      }
    }
    partition.handling.read(nextOffset);
    messages = messagesFor(this.#deps.groupId, messages);
    // A message cannot be taken back from a handler, so only a copy lets its batch be evicted.
    const copies = budget.isTight ? detached(messages) : null;
    if (copies !== null) partition.buffer.pin(nextOffset, sizeOf(copies));
    return { messages: copies ?? messages, nextOffset, memoryBytes };
  }
}

const firstStallMs = 2_000;
const longestStallMs = 60_000;

/** Decides when a partition has stalled. The limit doubles after each stall, so that a slow handler does not cost a fetch per message. */
class StallTimer {
  #limitMs = firstStallMs;
  #position = -1;
  #sinceMs = 0;
  #hasExpired = false;

  /** True once per limit while the position stays the same. */
  expires(position: number, nowMs: number): boolean {
    if (position !== this.#position) {
      if (this.#hasExpired) this.#limitMs = Math.min(longestStallMs, 2 * this.#limitMs);
      this.#position = position;
      this.#hasExpired = false;
    } else if (nowMs - this.#sinceMs < this.#limitMs) return false;
    else this.#hasExpired = true;
    this.#sinceMs = nowMs;
    return this.#hasExpired;
  }
}
