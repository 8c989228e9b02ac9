import type { Delivery } from '../middleware/delivery.ts';
import type { Pipeline } from '../middleware/pipeline.ts';
import type { ConsumerMessage } from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Committer } from '../partition/committer.ts';
import type { Strategy } from '../partition/handling-state.ts';
import type { Partition } from '../partition/partition.ts';
import type { TimeSlicer } from '../time/time-slicer.ts';
import type { FailureHandler } from './failure-handler.ts';

/**
 * Large enough to amortize the overhead, and small enough that a hundred partitions fit the CPU
 * cache: 16 measured a fifth faster than 64.
 */
export const messagesPerPiece = 16;

export interface HandlingParts {
  readonly options: ResolvedOptions;
  readonly pipeline: Pipeline;
  readonly partition: Partition;
  /** What the first attempts of the partition's messages share. */
  readonly firstAttempt: Delivery;
  readonly failureHandler: FailureHandler;
  readonly slicer: TimeSlicer;
  readonly committer: Committer;
  /** Records that every message before `offset` has an outcome, and has that committed. */
  readonly advanceTo: (offset: number) => void;
  readonly onInternalError: (error: unknown) => void;
}

/** A strategy for delivering a partition's messages to the handler. */
export interface Handling extends Strategy {
  /** The maximum number of messages per `take`. */
  readonly wanted: number;
  /** As many as one handler call takes. While memory is tight, more are read only if they are small. */
  readonly needed: number;
  /** Messages that have no outcome although their `take` has resolved. */
  readonly unfinished?: readonly ConsumerMessage[];
  /**
   * Takes messages in order, and resolves when more may be read. A cancelled pass drops the rest.
   * `nextOffset` is the offset after them, and `memoryBytes` their decompressed size.
   */
  take(messages: readonly ConsumerMessage[], nextOffset: number, memoryBytes: number): Promise<void>;
  /** For handlers that outlive `take`: resolves once all have finished. */
  end?(): Promise<void>;
}
