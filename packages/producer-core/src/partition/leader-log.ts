import { isSequenceAfter } from '@sendonce/kafka-protocol/record-batch';
import type { ProducerBatch } from './batch.ts';
import type { ResolutionTrigger } from './resolution.ts';

// Data loss needs evidence. An offset that goes backwards is evidence. An out-of-order error is not, if the log start
// offset or an unsent batch explains it.

// See rule C11 (one action for each error code).
/** What acknowledgements and rejections have revealed about the leader's log, to detect truncation and data loss. */
export class LeaderLog {
  /** The log start offset from the last rejection. Earlier records were deleted on purpose. */
  startOffset = -1n;
  /**
   * Until this time the producer state has certainly not expired. Afterwards the broker accepts any sequence number, so it could
   * reject the first of two batches in flight and write the second.
   */
  rememberedUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether anything was acknowledged under the present producer id and epoch. */
  #acknowledgedInEpoch = false;
  /** The topic was recreated in this epoch, which explains gaps and was already reported. */
  #recreatedInEpoch = false;
  #lastAcknowledgedOffset = -1n;
  /** The last sequence of the batch at that offset; -1 when it was of another epoch. */
  #lastAcknowledgedSequence = -1;

  /**
   * Records an acknowledgement (offset -1n if unknown). Returns true if the log was truncated: a higher sequence number must have
   * a higher offset. Otherwise the leader has lost acknowledged records, may have no producer state, and may accept any sequence
   * number.
   */
  acknowledged(batch: ProducerBatch, baseOffset: bigint, rememberedUntilMs: number): boolean {
    this.#acknowledgedInEpoch = true;
    this.rememberedUntilMs = rememberedUntilMs;
    if (baseOffset < 0n || batch.baseSequence < 0) return false;
    const isLater =
      this.#lastAcknowledgedSequence < 0 || isSequenceAfter(batch.baseSequence, this.#lastAcknowledgedSequence);
    if (!isLater) return false;
    const wasTruncated = baseOffset <= this.#lastAcknowledgedOffset;
    this.#lastAcknowledgedOffset = baseOffset + BigInt(batch.recordCount - 1);
    this.#lastAcknowledgedSequence = batch.baseSequence;
    return wasTruncated;
  }

  /** The topic was recreated, so its offsets restart. */
  recreated(): void {
    this.#lastAcknowledgedOffset = -1n;
    this.#recreatedInEpoch = true;
  }

  /** Sequences begin again. */
  epochBegins(isLossReported: boolean): void {
    this.#acknowledgedInEpoch = false;
    this.#recreatedInEpoch = false;
    this.#lastAcknowledgedSequence = -1;
    // Each loss is reported once, although the next offsets are also below the lost ones.
    if (isLossReported) this.#lastAcknowledgedOffset = -1n;
  }

  /** Whether acknowledged records seem to be missing, after every probe was rejected. */
  lacksAcknowledged(trigger: ResolutionTrigger, nowMs: number): boolean {
    if (!this.#acknowledgedInEpoch || this.#recreatedInEpoch) return false;
    // Deleted on purpose. A broker that restarted then may remember an older batch as the last one.
    if (this.startOffset > this.#lastAcknowledgedOffset) return false;
    if (trigger === 'out-of-order') return true;
    return trigger === 'unknown-producer' && nowMs < this.rememberedUntilMs;
  }
}
