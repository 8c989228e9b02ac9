import type { MessageContext, MessageHandler } from '../model/handler.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { Partition } from '../partition/partition.ts';
import type { TimeSlicer } from '../time/time-slicer.ts';
import { contextOf } from './context.ts';
import type { FailureHandler } from './failure-handler.ts';
import { type Handling, messagesPerPiece } from './handling.ts';

/** A message that has started, or is queued behind an earlier one with its key. */
interface Begun {
  /** `null` once it has ended, so that its memory is freed. */
  message: ConsumerMessage | null;
  readonly key: string | null;
  /** The partition's interruption count when it was read. */
  readonly interruptions: number;
  /** The offset to commit once it is done. */
  nextOffset: number;
  /** The memory that is released once it and all earlier messages are done. */
  memoryBytes: number;
  isDone: boolean;
}

/**
 * How far the newest message may be ahead of the oldest unfinished one, per concurrent handler. This bounds what is redelivered if that one
 * is still unfinished when the partition is revoked.
 */
const aheadPerHandler = 32;
/** The limit for unfinished messages while memory is tight, since they cannot be evicted. */
const unfinishedPerHandler = 2;

/**
 * Handles a partition's messages concurrently, keeping each key in order (rule H2). The committed
 * offset stops at the oldest unfinished message; if that one takes too long, the others wait.
 */
export class ByKey implements Handling {
  readonly wanted = messagesPerPiece;
  readonly needed = 1;
  readonly #partition: Partition;
  readonly #handle: MessageHandler;
  readonly #failureHandler: FailureHandler;
  readonly #slicer: TimeSlicer;
  readonly #concurrency: number;
  readonly #maxMemoryBytes: number;
  readonly #onHandled: () => void;
  readonly #onInternalError: (error: unknown) => void;
  readonly #firstAttempt: MessageContext;
  /** Messages that are not committable yet, in log order. */
  #open: Begun[] = [];
  #openBytes = 0;
  #unfinishedCount = 0;
  /** For each key with a running or ready message, the messages queued behind it. */
  readonly #waiting = new Map<string, Begun[]>();
  /** Waiting only for a free handler slot. */
  readonly #ready: Begun[] = [];
  #running = 0;
  /** The offset after the furthest message that has started. */
  #begunTo = -1;

  constructor(
    partition: Partition,
    handle: MessageHandler,
    failureHandler: FailureHandler,
    slicer: TimeSlicer,
    onHandled: () => void,
    concurrency: number,
    maxMemoryBytes: number,
    onInternalError: (error: unknown) => void,
  ) {
    this.#partition = partition;
    partition.isInOrder = false;
    partition.hasStartedMessages = () => this.#begunTo > partition.handledTo;
    this.#handle = handle;
    this.#failureHandler = failureHandler;
    this.#slicer = slicer;
    this.#concurrency = concurrency;
    this.#maxMemoryBytes = maxMemoryBytes;
    this.#onHandled = onHandled;
    this.#onInternalError = onInternalError;
    this.#firstAttempt = contextOf(partition, partition.triesBefore + 1);
  }

  async take(messages: readonly ConsumerMessage[], nextOffset: number, memoryBytes: number): Promise<void> {
    const partition = this.#partition;
    const { interruptions } = partition;
    if (this.#open.length > 0 && this.#open[0]!.interruptions !== interruptions) await this.end();
    // A seek may have moved back.
    if (this.#open.length === 0) this.#begunTo = -1;
    for (const message of messages) {
      // A message that keeps failing must not let the others run ahead without bound.
      while (partition.interruptions === interruptions && (partition.isPaused || this.#isFull))
        await partition.alarm.wait();
      if (partition.interruptions !== interruptions) return;
      const key = message.key === null ? null : message.key.toString('latin1');
      const begun: Begun = {
        message,
        key,
        interruptions,
        nextOffset: Number(message.offset) + 1,
        memoryBytes: 0,
        isDone: false,
      };
      this.#open.push(begun);
      this.#unfinishedCount++;
      const before = key === null ? undefined : this.#waiting.get(key);
      if (before !== undefined) before.push(begun);
      else {
        if (key !== null) this.#waiting.set(key, []);
        this.#ready.push(begun);
        this.#runReady();
      }
    }
    // Transaction markers or compaction may leave a gap after the last message.
    const last = this.#open.at(-1);
    if (last === undefined) {
      partition.handled(nextOffset);
      this.#onHandled();
      return;
    }
    last.nextOffset = nextOffset;
    last.memoryBytes += memoryBytes;
    this.#openBytes += memoryBytes;
    while (partition.interruptions === interruptions && this.#openBytes > this.#maxMemoryBytes)
      await partition.alarm.wait();
  }

  async end(): Promise<void> {
    while (this.#running > 0) await this.#partition.alarm.wait();
    this.#open = [];
    this.#openBytes = 0;
    this.#unfinishedCount = 0;
  }

  get unfinished(): readonly ConsumerMessage[] {
    return this.#open.flatMap(({ message }) => message ?? []);
  }

  get #isFull(): boolean {
    if (this.#open.length >= this.#concurrency * aheadPerHandler) return true;
    return this.#unfinishedCount >= this.#concurrency * unfinishedPerHandler && this.#partition.buffer.budget.isTight;
  }

  #runReady(): void {
    while (this.#running < this.#concurrency && this.#ready.length > 0) {
      this.#running++;
      this.#run(this.#ready.shift()!).catch(this.#onInternalError);
    }
  }

  async #run(begun: Begun): Promise<void> {
    const { key, interruptions } = begun;
    const message = begun.message!;
    const handle = this.#handle;
    const partition = this.#partition;
    // Checked again after each wait: all slots of all partitions wake at once.
    for (;;) {
      if (partition.isPaused && partition.interruptions === interruptions) await partition.alarm.wait();
      else if (this.#slicer.isOver()) await this.#slicer.next();
      else break;
    }
    if (this.#isWanted(begun)) {
      this.#begunTo = Math.max(this.#begunTo, begun.nextOffset);
      try {
        await handle(message, this.#firstAttempt);
        begun.isDone = true;
      } catch (error) {
        begun.isDone = await this.#failureHandler
          .settle(message, error, interruptions, (context) => handle(message, context))
          .catch((internal: unknown) => {
            this.#onInternalError(internal);
            return false;
          });
      }
    }
    this.#running--;
    this.#unfinishedCount--;
    begun.message = null;
    // Later messages with the key must not overtake an abandoned one.
    if (key !== null && begun.isDone) this.#passOn(key);
    else if (key !== null) this.#waiting.delete(key);
    if (begun.isDone) this.#advance(interruptions);
    this.#runReady();
    partition.alarm.ring();
  }

  /**
   * Whether to start it. During a revocation, messages before one that has started still run:
   * otherwise that one could not be committed and would be redelivered. A pause still holds.
   */
  #isWanted({ interruptions, nextOffset }: Begun): boolean {
    const partition = this.#partition;
    if (partition.interruptions === interruptions) return true;
    return partition.state === 'ending' && !partition.isPaused && nextOffset < this.#begunTo;
  }

  /** The next message of the key may run. */
  #passOn(key: string): void {
    const next = this.#waiting.get(key)!.shift();
    if (next === undefined) this.#waiting.delete(key);
    else this.#ready.push(next);
  }

  #advance(interruptions: number): void {
    const partition = this.#partition;
    if (!partition.isCountedBy(interruptions)) return;
    let done = 0;
    while (this.#open[done]?.isDone) done++;
    if (done === 0) return;
    partition.handled(this.#open[done - 1]!.nextOffset);
    for (const { memoryBytes } of this.#open.splice(0, done)) this.#openBytes -= memoryBytes;
    this.#onHandled();
  }
}
