import type { ProducerBatch } from './batch.ts';
import type { ResolutionTrigger } from './resolution.ts';

/** Why a partition bumped its epoch, and what was known then. */
export interface BumpReport {
  readonly trigger: ResolutionTrigger;
  /** Batches that start again at sequence 0. */
  readonly renumbered: number;
  // See rule C11 (one action for each error code).
  /** The broker seems to have lost acknowledged records. */
  readonly dataLossSuspected: boolean;
}

/** A partition's decision, for the sender to carry out and report in order. */
export type Decision =
  /** The batch was written. The offset is -1n if no response gave it. */
  | { readonly do: 'acknowledge'; readonly batch: ProducerBatch; readonly baseOffset: bigint }
  /** Its delivery status stays unknown: the leader does not have it, but may still receive it. */
  | { readonly do: 'give-up'; readonly batch: ProducerBatch }
  /** A later batch is stored without it: it could only be stored behind that one. */
  | { readonly do: 'fail-overtaken'; readonly batch: ProducerBatch }
  // See rule C9 (sequence recovery).
  /** Resolution began. */
  | { readonly do: 'report-resolution'; readonly trigger: ResolutionTrigger }
  | { readonly do: 'report-bump'; readonly report: BumpReport }
  /** An offset is lower than one acknowledged earlier, so the log was truncated. */
  | { readonly do: 'report-truncation' }
  // See rule C10 (epoch bumps and sequence wraparound).
  /** There is no next epoch: `takeIdentity` needs a new producer ID. */
  | { readonly do: 'renew-identity' }
  // See rule X3 (one epoch for a whole transaction).
  /** A batch may be missing, and the epoch is not the partition's own: the transaction can't be committed. */
  | { readonly do: 'abort-transaction'; readonly trigger: ResolutionTrigger; readonly cause: Error | null };
