// After a batch with sequence numbers has failed, its partition restarts at sequence number 0 under a higher epoch, as
// in Java (KIP-360). It first finds out which of its other batches are stored. That step is resolution (rule C9).
//
// Suppose that the broker has stored the sequence numbers 0 to 9, and that A (10 to 12) was sent, got no response, and
// timed out. No number is safe for the next batch, B, which also has three records. If B reuses 10 to 12 and A was
// stored, the broker takes B for a retry of A, and acknowledges it without storing it. If B takes 13 to 15 and A was
// not stored, the broker rejects it as out of order. Under a new epoch B starts at 0, and is stored in both cases.
//
// But B may already have been sent as 13 to 15, also without a response. A broker recognises no duplicates across
// epochs, so renumbering B could store it twice. The partition therefore waits until nothing is in flight, and resends
// B alone with its old numbers, as a probe. An acknowledgement proves that A and B are both stored, and the epoch
// stays. If the broker rejects every probe, the epoch is bumped, and only batches that are certainly not stored are
// renumbered.

import type { ProducerBatch } from './batch.ts';

/** Why a partition must determine which batches were written. */
export type ResolutionTrigger = 'delivery-timeout' | 'refused' | 'out-of-order' | 'unknown-producer' | 'withdrawn';

export type ResolutionStep =
  /** Probe: resend this batch alone, with its original sequence numbers. */
  | { readonly do: 'probe'; readonly batch: ProducerBatch }
  /** No remaining batch has failed or was sent, so the sequence numbers have no gap, and the epoch is kept. */
  | { readonly do: 'continue' }
  /** The leader has none of the remaining batches, or none is left to probe with, so the epoch is bumped. */
  | { readonly do: 'bump' };

// See rule C9 (sequence recovery).
/**
 * The next step of resolution, given the sequenced batches, oldest first, with none in flight. Batches known to be stored are never
 * probed. The caller has removed them, except those behind a batch whose status is still open, as after a log truncation.
 *
 * Suppose that A (10 to 12) has timed out, and that B (13 to 15) and C (16 to 18) were sent without a response:
 *
 * 1. The first step probes B. A is left out, because it has already been reported as failed.
 * 2. If the leader rejects B, the next step probes C. An acknowledgement of C proves that A and B are stored too.
 * 3. If the leader rejects C as well, it has neither B nor C, and the last step bumps the epoch.
 *
 * Every batch that was sent is probed, oldest first. One rejection proves nothing, because a restarted leader remembers only the
 * last batch; only if all are rejected does the leader have none of them. An attempt without a response may still arrive later:
 * see `mayBeStored`.
 *
 * A batch already reported as failed is probed only if it follows all pending ones, since it may be the one that the leader
 * remembers. That cannot write it, because its predecessor was just rejected. Probing any other failed batch would write it,
 * perhaps after the application resent its records; later batches reveal its status instead.
 *
 * A batch that was never sent needs no probe, except after truncation: the leader may then have no producer state and accept any
 * sequence number, so it must go before later batches. For the same reason, behind a batch rejected for its content rather than
 * its sequence number, only batches that may already be written are probed.
 */
export function resolutionStep(sequenced: readonly ProducerBatch[]): ResolutionStep {
  const newestWaiting = sequenced.findLastIndex((batch) => batch.state !== 'settled' && batch.wasSent);
  if (newestWaiting < 0) {
    return sequenced.some((batch) => batch.state === 'settled') ? { do: 'bump' } : { do: 'continue' };
  }
  // Behind a batch that was rejected for its size or content, only batches that may be stored are resent, since others could overtake it.
  const oldestNotTaken = sequenced.findIndex((batch) => batch.state !== 'settled' && batch.refusedOtherwise);
  const next = sequenced.find((batch, index) => {
    if (batch.isRefused) return false;
    if (oldestNotTaken >= 0 && index > oldestNotTaken && !batch.mayBeStored) return false;
    return batch.state === 'settled'
      ? index > newestWaiting && batch.inDoubtAttempts > 0 && !batch.knownStored
      : batch.wasSent || (batch.needsOwnAck && index < newestWaiting);
  });
  return next === undefined ? { do: 'bump' } : { do: 'probe', batch: next };
}

/**
 * The sequenced batches that must fail on an epoch bump. One that may still arrive under the old epoch is not resequenced, since
 * it could be written under both. So an acknowledged record is written once and one of unknown status at most once, however late
 * a request arrives while the producer state lasts. A batch is not resequenced either if a later one was written, which happens
 * when the leader lost its log, since that would reorder records.
 */
export function notResequenced(sequenced: readonly ProducerBatch[]): readonly ProducerBatch[] {
  const newestStored = sequenced.findLastIndex(({ knownStored }) => knownStored);
  return sequenced.filter((batch, index) => batch.state !== 'settled' && (batch.mayBeStored || index < newestStored));
}
