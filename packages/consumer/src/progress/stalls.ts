import type { AnyErrorCode } from '@sendonce/foundation';
import type { TopicPartition } from '../model/topic-partition.ts';
import { assignmentSource, sourceOf } from '../observe/error-sources.ts';
import type { KeyQueue } from '../partition/key-queues.ts';
import type { Waits } from '../partition/waits.ts';
import type { StandstillSample } from './partition-progress.ts';
import type { PartitionFacts, StandstillCause } from './standstill.ts';

export interface PartitionSample extends TopicPartition, PartitionFacts {
  /** The offset to commit. It is below `position` while keys wait for a retry. */
  readonly handledTo?: number;
  /** The keys that wait for a retry, or `null` without `holdKeys`. */
  readonly waitingQueues?: readonly KeyQueue[] | null;
  /** The messages that wait after a `NotYetError`. */
  readonly waits?: Pick<Waits, 'at'>;
  readonly isOfRetryTopic: boolean;
  /** Whether an error of the partition's messages or fetches has outlasted its grace period. */
  readonly hasLastingError: boolean;
  readonly movedAtMs: number;
  /** Since when samples have shown a search for a message that crashes the process. */
  readonly searchSinceMs?: number | null;
  readonly standstill: StandstillSample | null;
}

/** The consumer's progress at one moment. */
export interface ProgressSample {
  readonly nowMs: number;
  /** Why and since when the consumer waits for an assignment, or `null` if it has partitions and waits for no more. */
  readonly standstill: StandstillSample | null;
  readonly partitions: readonly PartitionSample[];
}

/** A stall is a standstill that is unintended and has lasted too long. It is reported like an ongoing error. */
export interface Stall {
  readonly source: string;
  readonly sinceMs: number;
  readonly reason: string;
  readonly code: AnyErrorCode;
}

interface Rule {
  /** How long the cause may last before the standstill is reported as a stall. */
  readonly afterMs: number;
  readonly code: AnyErrorCode;
  /**
   * The name under which the stall is reported, if all partitions share its cause, so that it is reported only once. Without this field,
   * each partition's stall is reported under the partition's own name.
   */
  readonly source?: string;
}

const stuck: Rule = { afterMs: 20_000, code: 'STANDSTILL' };

/** When a standstill becomes a stall, by its cause. Unlisted causes are intended, end by themselves, or are reported where they arise. */
const rules: Partial<Record<StandstillCause, Rule>> = {
  joining: { afterMs: 15_000, code: 'NO_ASSIGNMENT', source: assignmentSource },
  membership: { ...stuck, source: 'the membership' },
  'open-transaction': { afterMs: 20_000, code: 'OPEN_TRANSACTION' },
  handler: { afterMs: 60_000, code: 'HANDLER_SILENT' },
  'dedup-store': { ...stuck, afterMs: 60_000 },
  'handler-limit': { ...stuck, afterMs: 60_000, source: 'the handler limit' },
  'memory-budget': { ...stuck, afterMs: 60_000, source: 'the memory budget' },
  'transaction-queue': { ...stuck, afterMs: 60_000, source: 'the transactional producer' },
  transaction: { ...stuck, afterMs: 10_000 },
  starting: stuck,
  commit: stuck,
  'no-response': stuck,
  unknown: stuck,
};

function ruleFor(standstill: StandstillSample | null, nowMs: number): Rule | undefined {
  const rule = standstill === null ? undefined : rules[standstill.cause];
  return rule !== undefined && nowMs - standstill!.causeSinceMs >= rule.afterMs ? rule : undefined;
}

function partitionRule({ standstill, lag }: PartitionSample, nowMs: number): Rule | undefined {
  // A partition with an unknown lag and no known cause may simply be idle, so it is not reported.
  return standstill?.cause === 'unknown' && lag === null ? undefined : ruleFor(standstill, nowMs);
}

/** Returns whether the partition has a lasting error or stall of its own, as opposed to a wait for something that partitions share. */
export function isBlocked(partition: PartitionSample, nowMs: number): boolean {
  const { hasLastingError, standstill } = partition;
  // An error that keeps ending and recurring never outlasts its grace period. So the partition also counts as blocked if errors have kept
  // it from advancing for `stuck.afterMs`.
  if (hasLastingError || (standstill?.cause === 'error' && nowMs - standstill.causeSinceMs >= stuck.afterMs))
    return true;
  const rule = partitionRule(partition, nowMs);
  return rule !== undefined && rule.source === undefined;
}

const overdueAfterMs = 30_000;

/**
 * Returns whether messages are known to have waited too long for a partition: in a stall, which may be reported under a shared source, or for
 * causes that changed too often to become one. That alone is not logged, and does not fail `canHandle`.
 */
export function isOverdue({ standstill, lag }: PartitionSample, nowMs: number): boolean {
  if (standstill === null || !lag) return false;
  const { sinceMs, intendedAtMs = sinceMs } = standstill;
  return nowMs - (ruleFor(standstill, nowMs) ? sinceMs : Math.max(sinceMs, intendedAtMs)) >= overdueAfterMs;
}

/** Returns the current stalls: the oldest of each source. */
export function stallsOf({ nowMs, standstill, partitions }: ProgressSample): Stall[] {
  const stalls = new Map<string, Stall>();
  const add = ({ code }: Rule, source: string, { sinceMs, reason }: StandstillSample): void => {
    if (sinceMs < (stalls.get(source)?.sinceMs ?? Number.POSITIVE_INFINITY))
      stalls.set(source, { source, sinceMs, reason, code });
  };
  const own = ruleFor(standstill, nowMs);
  if (own !== undefined) add(own, own.source!, standstill!);
  for (const partition of partitions) {
    const rule = partitionRule(partition, nowMs);
    if (rule !== undefined) add(rule, rule.source ?? sourceOf(partition), partition.standstill!);
  }
  return [...stalls.values()];
}
