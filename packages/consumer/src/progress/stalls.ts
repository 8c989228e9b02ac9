import type { TopicPartition } from '../model/topic-partition.ts';
import { assignmentSource, sourceOf } from '../observe/error-sources.ts';
import type { Lane } from '../partition/key-lanes.ts';
import type { StandstillSample } from './partition-progress.ts';
import type { PartitionFacts, StandstillCause } from './standstill.ts';

export interface PartitionSample extends TopicPartition, PartitionFacts {
  /** The offset to commit, which is below `position` while keys are held. */
  readonly handledTo?: number;
  /** `null` without `holdKeys`. */
  readonly waitingLanes?: readonly Lane[] | null;
  readonly isOfRetryTopic: boolean;
  /** One of its errors has outlasted its grace period. */
  readonly hasLastingError: boolean;
  readonly movedAtMs: number;
  readonly standstill: StandstillSample | null;
}

/** The consumer's progress at one moment. */
export interface ProgressSample {
  readonly nowMs: number;
  /** Set while it has no partitions, or waits for more. */
  readonly standstill: StandstillSample | null;
  readonly partitions: readonly PartitionSample[];
}

/** A standstill that is unintended and has lasted too long. It is reported like an ongoing error. */
export interface Stall {
  readonly source: string;
  readonly sinceMs: number;
  readonly reason: string;
  readonly code: string;
}

interface Rule {
  /** How long the cause may last. */
  readonly afterMs: number;
  readonly code: string;
  /** For a cause that partitions share, and that is reported once for all. */
  readonly source?: string;
}

const stuck: Rule = { afterMs: 20_000, code: 'STANDSTILL' };

/** The other causes are intended, pass by themselves, or are reported where they arise. */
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
  // It may just as well be idle.
  return standstill?.cause === 'unknown' && lag === null ? undefined : ruleFor(standstill, nowMs);
}

/** Whether the partition is held up by a lasting problem of its own. */
export function isBlocked(partition: PartitionSample, nowMs: number): boolean {
  const { hasLastingError, standstill } = partition;
  // Errors that keep ending and returning never outlast their grace period.
  if (hasLastingError || (standstill?.cause === 'error' && nowMs - standstill.causeSinceMs >= stuck.afterMs))
    return true;
  const rule = partitionRule(partition, nowMs);
  return rule !== undefined && rule.source === undefined;
}

/** One per source. */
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
