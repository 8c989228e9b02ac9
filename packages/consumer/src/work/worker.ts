import type { RecordBatchError } from '@sendonce/producer-core/record-batch';
import type { ConsumerMessage } from '../model/message.ts';
import { textOf } from '../observe/error-text.ts';
import type { Committer } from '../partition/committer.ts';
import type { FetchedBatch } from '../partition/fetched-batch.ts';
import type { Partition } from '../partition/partition.ts';
import type { BatchReader, OpenBatch } from './batch-reader.ts';
import type { FailureHandler } from './failure-handler.ts';
import type { Handling } from './handling.ts';

/** After a commit that messages wait for has failed. */
const commitPauseMs = 1_000;

interface Read {
  readonly messages: readonly ConsumerMessage[];
  readonly nextOffset: number;
  readonly memoryBytes: number;
}

interface Unreadable {
  readonly batch: FetchedBatch;
  readonly error: unknown;
}

/** A batch that is read piece by piece. */
interface Begun {
  readonly batch: FetchedBatch;
  /** `null`: there is no message in it. */
  readonly open: OpenBatch | null;
}

function adviceOn(error: unknown): string {
  const isTooLarge = (error as Partial<RecordBatchError> | null)?.code === 'DECOMPRESSED_TOO_LARGE';
  return isTooLarge ? '. Raise maxDecompressedBytes, or go on behind them with seek().' : '';
}

/** Works on one partition: reads what was fetched, and has it handled, until the partition is given up. */
export class Worker {
  readonly #partition: Partition;
  readonly #reader: BatchReader;
  readonly #handling: Handling;
  readonly #failureHandler: FailureHandler;
  readonly #committer: Committer;
  readonly #onRoom: () => void;
  /** The partition's, when what follows was read. */
  #interruptions = -1;
  #begun: Begun | null = null;
  /** What came behind messages that could still be read. */
  #unreadable: Unreadable | null = null;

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
  }

  /** Resolves when the partition is given up and no handler runs any more. Never rejects. */
  async run(): Promise<void> {
    const partition = this.#partition;
    let failures = 0;
    while (partition.isWorkedOn) {
      if (partition.interruptions !== this.#interruptions) {
        this.#interruptions = partition.interruptions;
        this.#begun = null;
        this.#unreadable = null;
      }
      const batch = this.#next;
      if (batch === undefined) {
        await partition.alarm.wait(partition.dueInMs);
        continue;
      }
      const { interruptions } = partition;
      const error = this.#begun === null ? await this.#prepare(batch) : null;
      // Once a transaction works on it, where it began can't be committed: were that one to fail, a successor would begin at a later end.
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
      const read = error === null ? this.#read() : { batch, error };
      if ('error' in read) {
        const { baseOffset, nextOffset } = read.batch;
        const what = `Offsets ${baseOffset} to ${nextOffset - 1} can't be read: ${textOf(read.error)}${adviceOn(read.error)}`;
        this.#begun = null;
        const goesOn = await this.#failureHandler.block(what, 'UNREADABLE', read.error, ++failures, interruptions);
        if (goesOn) partition.refetch(baseOffset);
      } else {
        if (failures > 0) this.#failureHandler.recovered();
        failures = 0;
        partition.isBusy = true;
        await this.#handling.take(read.messages, read.nextOffset, read.memoryBytes);
        partition.isBusy = false;
        partition.isInTransactions ??= false;
        if (partition.isInTransactions && !partition.isCountedBy(interruptions)) partition.commitAgain();
      }
      this.#onRoom();
    }
    await this.#handling.end();
  }

  /** What is read next, if it may be handled now: also the rest of a batch has to wait while the partition is paused. */
  get #next(): FetchedBatch | undefined {
    return this.#partition.isPaused ? undefined : (this.#begun?.batch ?? this.#partition.next);
  }

  /** Loads the batch's codec when it is the first of its kind. */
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

  /** Reads as many messages as are wanted, of one batch or of several, and no more: what is made of them is many times as large as they are. */
  #read(): Read | Unreadable {
    const partition = this.#partition;
    const { wanted } = this.#handling;
    if (this.#unreadable !== null) {
      const unreadable = this.#unreadable;
      this.#unreadable = null;
      return unreadable;
    }
    let messages: ConsumerMessage[] = [];
    let nextOffset = -1;
    let memoryBytes = 0;
    while (messages.length < wanted && memoryBytes < this.#reader.maxDecompressedBytes) {
      const batch = this.#begun?.batch ?? partition.next;
      if (batch === undefined) break;
      const countedBytes = this.#begun?.open?.memoryBytes ?? 0;
      try {
        if (this.#begun === null) {
          if (nextOffset >= 0 && !batch.isSkipped && this.#reader.missingCodec(batch) !== null) break;
          const open = batch.isSkipped ? null : this.#reader.open(batch, partition);
          this.#begun = { batch, open };
          partition.dropNext();
        }
        const { open } = this.#begun;
        const more = open?.read(wanted - messages.length) ?? [];
        memoryBytes += (open?.memoryBytes ?? 0) - countedBytes;
        // Small batches are many: a list made anew for each would cost more than they do.
        if (messages.length === 0) messages = more;
        else for (const message of more) messages.push(message);
        const isAtEnd = open?.isAtEnd ?? true;
        const last = more.at(-1);
        if (isAtEnd) nextOffset = batch.nextOffset;
        else if (last !== undefined) nextOffset = Number(last.offset) + 1;
        if (isAtEnd) this.#begun = null;
      } catch (error) {
        if (nextOffset < 0) return { batch, error };
        // Those before it are handled first.
        this.#unreadable = { batch, error };
        break;
      }
    }
    partition.read(nextOffset);
    return { messages, nextOffset, memoryBytes };
  }
}
