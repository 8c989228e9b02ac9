import type { Fate } from '../errors.ts';
import type { AttemptInfo, BatchInfo } from '../hooks/hooks.ts';
import type { RecordBatchWriter } from '../record-batch/index.ts';
import { Deadline } from '../time/deadline.ts';
import type { BufferPool } from './buffer-pool.ts';
import { Callers } from './callers.ts';
import type { FlushGroup } from './flush-tracker.ts';
import type { Topic } from './topic.ts';

/**
 * - `open`: takes records.
 * - `ready`: closed, waiting for its first attempt (or, after a bump, for its first under new numbers).
 * - `inFlight`: an attempt is out.
 * - `retrying`: numbered, waiting to be sent again.
 * - `resolving`: numbered, and asked about by rule C9.
 * - `settled`: its callers were told. The partition may still wait for its fate.
 */
export type BatchState = 'open' | 'ready' | 'inFlight' | 'retrying' | 'resolving' | 'settled';

const transitions: Readonly<Record<BatchState, readonly BatchState[]>> = {
  open: ['ready', 'settled'],
  ready: ['inFlight', 'settled'],
  inFlight: ['retrying', 'resolving', 'settled'],
  retrying: ['inFlight', 'resolving', 'ready', 'settled'],
  resolving: ['inFlight', 'retrying', 'ready', 'settled'],
  settled: [],
};

/** The partition that a batch belongs to, as far as the batch knows it. */
export interface BatchPlace {
  readonly topic: Topic;
  /** Kafka's number of the partition. */
  readonly index: number;
  deliveryTimeoutPassed(batch: ProducerBatch, nowMs: number): void;
}

/** One produce request carrying one batch. */
export interface Attempt {
  readonly batch: ProducerBatch;
  readonly brokerId: number;
  /** From 1. */
  readonly number: number;
  readonly startedAtMs: number;
  /** What hooks saw when it started; `null` when none looked. */
  view: AttemptInfo | null;
  /** It was out when its topic turned out to be made again: its answer tells of a log that is gone. */
  ofFormerTopic: boolean;
}

/** Records of one partition that are numbered, sent and settled together. Is its own delivery deadline (C8). */
export class ProducerBatch extends Deadline {
  readonly partition: BatchPlace;
  readonly createdAtMs: number;
  flushGroup: FlushGroup;
  state: BatchState;

  /** Until the batch is finished; the writer's buffer is the pool's. */
  writer: RecordBatchWriter | null;
  /** The finished batch: what each attempt sends (C1). Empty before, and after the memory was given back. */
  bytes: Buffer = noBytes;
  buffer: Buffer | null = null;
  /** Bytes counted against `bufferMemory` beside the pool's buffer. */
  chargedBytes = 0;
  /** False while a codec works on another thread. */
  prepared = false;
  recordCount = 0;
  /** Of what is sent; 0 until it is closed. Known for longer than the bytes are held. */
  sizeBytes = 0;
  /** The newest record's timestamp. */
  maxTimestampMs = 0;
  /** Bytes at which it is full. */
  limitBytes = 0;
  /** The broker's timestamp, once it answered with one. */
  logAppendTimeMs = -1;
  /** Whether it is among its partition's numbered ones. */
  isNumbered = false;
  /** Whether the header carries the present numbers. */
  isStamped = false;

  producerId = -1n;
  epoch = -1;
  baseSequence = -1;

  /** The attempt that is out, if any; a reply to another one is stale (C12). */
  attempt: Attempt | null = null;
  /** Attempts that left. */
  attempts = 0;
  /** Attempts under the present numbers that may have been stored, for all we know. */
  unanswered = 0;
  /** How many of those were made to a topic of the same name that was deleted: the one in its place can't have the batch by them. */
  unansweredInFormerTopic = 0;
  /** Whether a topic of the same name that was deleted may have had it under former numbers, whatever is known of the one in its place. */
  mayBeInFormerTopic = false;
  /** Whether any byte of it left under the present numbers. */
  left = false;
  /** A later batch of the same epoch was stored, so this one is too. */
  knownStored = false;
  /** The log was cut beneath it: a later batch that is stored proves nothing about this one. */
  answersForItself = false;
  /** The leader was asked about it since the present resolution began, and refused it. */
  isRefused = false;
  /** The last refusal was not about sequences, so the broker may take a later batch. */
  refusedOtherwise = false;
  /** Refused as out of order behind another batch: sent again when it is the oldest. */
  waitsForHead = false;
  /** Why the latest attempt failed; becomes the `cause` when time runs out. */
  lastError: Error | null = null;

  /** What hooks see of it: made by the observer when one looks. */
  view: BatchInfo | null = null;

  readonly callers = new Callers();

  constructor(
    partition: BatchPlace,
    writer: RecordBatchWriter | null,
    createdAtMs: number,
    flushGroup: FlushGroup,
    state: 'open' | 'retrying' = 'open',
  ) {
    super();
    this.state = state;
    this.partition = partition;
    this.writer = writer;
    this.createdAtMs = createdAtMs;
    this.flushGroup = flushGroup;
  }

  onDue(nowMs: number): void {
    this.partition.deliveryTimeoutPassed(this, nowMs);
  }

  moveTo(next: BatchState): void {
    if (!transitions[this.state].includes(next)) {
      throw new Error(`A batch can't go from ${this.state} to ${next}`);
    }
    this.state = next;
  }

  /**
   * An attempt under the present numbers may have stored it, or may yet: one that was not answered can arrive however late, and what a
   * leader stored before it lost its place comes back with it.
   */
  get mayBeStored(): boolean {
    return this.unanswered > this.unansweredInFormerTopic;
  }

  /** What is known now. `not-stored` only when no attempt can have been stored. */
  get fate(): Fate {
    if (this.knownStored) return 'stored';
    return this.unanswered > 0 || this.attempt !== null || this.mayBeInFormerTopic ? 'unknown' : 'not-stored';
  }

  /** What every attempt sends from now on. */
  setBytes(bytes: Buffer): void {
    this.bytes = bytes;
    this.sizeBytes = bytes.length;
  }

  /** The uncompressed bytes are not needed any more. */
  takeCompressed(compressed: Buffer, memory: BufferPool): void {
    const { buffer, chargedBytes } = this;
    this.buffer = null;
    this.setBytes(compressed);
    this.chargedBytes = compressed.length;
    this.prepared = true;
    memory.charge(compressed.length);
    if (buffer !== null) memory.release(buffer);
    if (chargedBytes > 0) memory.discharge(chargedBytes);
  }

  /** Its bytes are needed while an attempt holds them, and while its partition may have to ask about it (C9). */
  releaseIfDone(memory: BufferPool): void {
    if (this.state !== 'settled' || this.attempt !== null || (this.isNumbered && !this.knownStored)) return;
    const { buffer, chargedBytes } = this;
    this.buffer = null;
    this.writer = null;
    this.bytes = noBytes;
    this.chargedBytes = 0;
    if (buffer !== null) memory.release(buffer);
    if (chargedBytes > 0) memory.discharge(chargedBytes);
  }

  /** Fresh numbers are due: what was said about the old ones no longer counts. Only when none of it is stored (C9). */
  forgetNumbers(): void {
    this.isNumbered = false;
    this.producerId = -1n;
    this.epoch = -1;
    this.baseSequence = -1;
    if (this.unansweredInFormerTopic > 0) this.mayBeInFormerTopic = true;
    this.unanswered = 0;
    this.unansweredInFormerTopic = 0;
    this.left = false;
    this.isRefused = false;
    this.refusedOtherwise = false;
    this.waitsForHead = false;
    this.answersForItself = false;
    this.isStamped = false;
  }
}

/** A batch without its memory. */
const noBytes = Buffer.alloc(0);
