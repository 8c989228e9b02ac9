import type { RecordBatchWriter } from '@sendonce/kafka-protocol/record-batch';
import type { DeliveryStatus } from '../errors.ts';
import type { AttemptInfo, BatchInfo } from '../hooks/hooks.ts';
import { Deadline } from '../time/deadline.ts';
import type { BufferPool } from './buffer-pool.ts';
import { Callers } from './callers.ts';
import type { FlushGroup } from './flush-tracker.ts';
import type { Topic } from './topic.ts';

// See rule C9 (sequence recovery).
/**
 * - `open`: accepts records.
 * - `ready`: closed, and waiting for its first attempt (or the first after an epoch bump).
 * - `inFlight`: an attempt is in flight.
 * - `retrying`: has sequence numbers, and waits for a retry.
 * - `resolving`: has sequence numbers, and takes part in resolution.
 * - `settled`: its callers were notified. The partition may still need its delivery status.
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
export interface BatchPartition {
  readonly topic: Topic;
  /** Kafka's number of the partition. */
  readonly index: number;
  deliveryTimeoutPassed(batch: ProducerBatch, nowMs: number): void;
}

/** One produce request carrying one batch. */
export interface ProduceAttempt {
  readonly batch: ProducerBatch;
  readonly brokerId: number;
  /** From 1. */
  readonly number: number;
  readonly startedAtMs: number;
  /** What hooks saw when it started; `null` when none looked. */
  view: AttemptInfo | null;
  /** It was in flight when its topic was found to be recreated, so its response describes a deleted log. */
  ofFormerTopic: boolean;
}

// See rule C8 (the delivery timeout).
/** Records of one partition that are sequenced, sent and completed together. The batch is its own delivery deadline. */
export class ProducerBatch extends Deadline {
  readonly partition: BatchPartition;
  readonly createdAtMs: number;
  flushGroup: FlushGroup;
  state: BatchState;

  /** Until the batch is finished; the writer's buffer is the pool's. */
  writer: RecordBatchWriter | null;
  // See rule C1 (a record is encoded once).
  /** The finished batch: what each attempt sends. Empty before, and after the memory was given back. */
  bytes: Buffer = noBytes;
  buffer: Buffer | null = null;
  /** Bytes counted against `bufferMemory` beside the pool's buffer. */
  chargedBytes = 0;
  /** False while a codec works on another thread. */
  prepared = false;
  recordCount = 0;
  // See rule C20 (a run's records share one batch).
  /** The indexes of the records that must not be separated from their predecessor. */
  followers: Set<number> | null = null;
  /** Of what is sent; 0 until it is closed. Known for longer than the bytes are held. */
  sizeBytes = 0;
  /** The newest record's timestamp. */
  maxTimestampMs = 0;
  /** Bytes at which it is full. */
  limitBytes = 0;
  /** The broker's timestamp, if a response had one. */
  logAppendTimeMs = -1;
  /** Whether it has been assigned sequence numbers. */
  hasSequence = false;
  /** Whether the header has the current producer ID, epoch and sequence. */
  isStamped = false;

  producerId = -1n;
  epoch = -1;
  baseSequence = -1;

  // See rule C12 (stale responses change nothing).
  /** The attempt in flight, if any. A response to any other is stale. */
  attempt: ProduceAttempt | null = null;
  /** Attempts that were sent. */
  attempts = 0;
  /** Attempts with the current sequence numbers that may have written it. */
  inDoubtAttempts = 0;
  /** How many of those went to a since deleted topic of the same name, and so cannot have written to the new one. */
  inDoubtInFormerTopic = 0;
  /** Whether it may have been written to a since deleted topic, under earlier sequence numbers. */
  mayBeInFormerTopic = false;
  /** Whether any byte of it was sent with the current sequence numbers. */
  wasSent = false;
  /** A later batch of the same epoch was stored, so this one is too. */
  knownStored = false;
  /** The log was truncated, so a later batch's success proves nothing about this one. */
  needsOwnAck = false;
  /** The leader rejected its probe in the current resolution. */
  isRefused = false;
  /** The last rejection was not a sequence error, so the broker may accept a later batch. */
  refusedOtherwise = false;
  /** Rejected as out of order behind another batch; retried once it is the oldest. */
  waitsForHead = false;
  /** Why the latest attempt failed; becomes the `cause` when time runs out. */
  lastError: Error | null = null;

  /** What hooks see of it: made by the observer when one looks. */
  view: BatchInfo | null = null;

  readonly callers = new Callers();

  constructor(
    partition: BatchPartition,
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
   * Whether an attempt with the current sequence numbers may have written it, or still may. A request without a response can
   * arrive at any time, and a former leader's log can return with it.
   */
  get mayBeStored(): boolean {
    return this.inDoubtAttempts > this.inDoubtInFormerTopic;
  }

  /** The delivery status: `not-stored` only if no attempt can have written it. */
  get deliveryStatus(): DeliveryStatus {
    if (this.knownStored) return 'stored';
    return this.inDoubtAttempts > 0 || this.attempt !== null || this.mayBeInFormerTopic ? 'unknown' : 'not-stored';
  }

  /** Whether it has more than one record or run. */
  get isDivisible(): boolean {
    return this.recordCount - (this.followers?.size ?? 0) > 1;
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

  // See rule C9 (sequence recovery).
  /** The bytes are needed while an attempt is in flight, and while the partition may have to probe with them. */
  releaseIfDone(memory: BufferPool): void {
    if (this.state !== 'settled' || this.attempt !== null || (this.hasSequence && !this.knownStored)) return;
    const { buffer, chargedBytes } = this;
    this.buffer = null;
    this.writer = null;
    this.bytes = noBytes;
    this.chargedBytes = 0;
    if (buffer !== null) memory.release(buffer);
    if (chargedBytes > 0) memory.discharge(chargedBytes);
  }

  // See rule C9 (sequence recovery).
  /**
   * Clears producer ID, epoch and sequence, and all that was learned under them. Only valid if the batch was not written.
   */
  resetProducerState(): void {
    this.hasSequence = false;
    this.producerId = -1n;
    this.epoch = -1;
    this.baseSequence = -1;
    if (this.inDoubtInFormerTopic > 0) this.mayBeInFormerTopic = true;
    this.inDoubtAttempts = 0;
    this.inDoubtInFormerTopic = 0;
    this.wasSent = false;
    this.isRefused = false;
    this.refusedOtherwise = false;
    this.waitsForHead = false;
    this.needsOwnAck = false;
    this.isStamped = false;
  }
}

/** A batch without its memory. */
const noBytes = Buffer.alloc(0);
