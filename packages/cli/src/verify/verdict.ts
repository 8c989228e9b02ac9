/** Decides what `outbox verify` may resend, what it has left unchecked, and its exit code. */
import { exitCodes } from '../model/session.ts';
import type { Comparison, Doubt, Missing } from './comparison.ts';
import { type Coverage, KeptIds } from './evidence.ts';

export interface Verdict {
  readonly checked: number;
  readonly waiting: number;
  readonly superseded: number;
  readonly missing: number;
  /** How many of the missing events a healthy Kafka may have removed. */
  readonly undecided: number;
  readonly heldBack: Readonly<Partial<Record<Doubt, number>>>;
  /** The missing events that no doubt holds back. */
  readonly ready: KeptIds;
  /** The first missing events, with the doubts that were not accepted. */
  readonly listed: readonly Missing[];
}

export interface Unchecked {
  /** `null` if every topic is concerned. */
  readonly topic: string | null;
  readonly reason: string;
}

const maxListed = 1_000;

export function verdictOf(comparison: Comparison, accepted: readonly string[]): Verdict {
  const heldBack: Partial<Record<Doubt, number>> = {};
  const ready = new KeptIds();
  const listed: Missing[] = [];
  let [missing, undecided] = [0, 0];
  for (const { id, sentAtUs, doubts } of comparison.missing()) {
    const open = doubts.filter((doubt) => !accepted.includes(doubt));
    if (missing++ < maxListed) listed.push({ id, sentAtUs, doubts: open });
    if (open.length === 0) ready.push({ id, sentAtUs });
    if (open.includes('expired') || open.includes('compacted')) undecided++;
    for (const doubt of open) heldBack[doubt] = (heldBack[doubt] ?? 0) + 1;
  }
  const { checked, waiting, absent } = comparison;
  return { checked, waiting, superseded: absent - missing, missing, undecided, heldBack, ready, listed };
}

/** Returns why the kept events do not cover the wanted period, or `null`. Without `sinceMs`, that period begins with the kept events. */
export function gapIn({ completeSinceMs, hasGap }: Coverage, isKeeping: boolean, sinceMs?: number): string | null {
  if (!isKeeping)
    return 'events that were sent while the outbox’s trigger was off. Run "sendonce migrate" to restore it';
  if (sinceMs === undefined ? !hasGap : sinceMs > completeSinceMs) return null;
  const before = `before ${new Date(completeSinceMs + 1).toISOString()}`;
  return hasGap
    ? `events that were sent while keeping was interrupted, at some time ${before}`
    : `events that were sent ${before}, since they are not kept`;
}

export function exitCodeOf(verdict: Verdict, unchecked: readonly Unchecked[], hasResent: boolean): number {
  const { missing, undecided, ready } = verdict;
  if (missing - undecided > (hasResent ? ready.length : 0)) return exitCodes.failed;
  return undecided > 0 || unchecked.length > 0 ? exitCodes.unknown : exitCodes.done;
}
