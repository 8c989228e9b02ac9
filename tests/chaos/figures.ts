import { audit, type FoundRecord } from '@sendonce/simulation/audit';

/** What became of one record, as its client reported. */
export interface SentRecord {
  readonly partition: number;
  /** Counts up within the partition, in the order of the calls. */
  readonly serial: number;
  readonly sentAtMs: number;
  outcome: 'pending' | 'acknowledged' | 'failed';
  settledAtMs?: number;
  /** `unknown` or `not-stored`, where the client reports it. */
  deliveryStatus?: string;
}

/** One chaos run in figures. */
export interface Figures {
  readonly sent: number;
  readonly acknowledged: number;
  readonly pending: number;
  readonly failedNotStored: number;
  readonly failedUnknown: number;
  /** Records stored more than once: copies beyond the first. */
  readonly duplicates: number;
  /** Acknowledged, and not in the log. */
  readonly lost: number;
  /** Acknowledged records that are stored behind one that was sent after them. */
  readonly disorder: number;
  /** Reported as certainly not stored, and stored all the same. */
  readonly wrongFates: number;
  readonly latencyMs: { readonly p50: number; readonly p99: number; readonly max: number };
  readonly longestPauseMs: number;
}

/** The name under which the audit knows a record. */
export function idOf(partition: number, serial: number | string): string {
  return `${partition}:${serial}`;
}

/** Compares what the client reported with what the log holds, and counts. */
export function figuresOf(sent: readonly SentRecord[], found: readonly FoundRecord[]): Figures {
  const reported = sent.map(({ partition, serial, outcome, deliveryStatus }) => ({
    id: idOf(partition, serial),
    outcome:
      outcome === 'failed'
        ? deliveryStatus === 'not-stored'
          ? ('not-stored' as const)
          : ('unknown' as const)
        : outcome,
  }));
  const result = audit(reported, found);
  const failedNotStored = reported.filter(({ outcome }) => outcome === 'not-stored').length;
  const acknowledged = sent.filter(({ outcome }) => outcome === 'acknowledged');
  const latencies = acknowledged.map(({ sentAtMs, settledAtMs }) => settledAtMs! - sentAtMs).sort((a, b) => a - b);
  const at = (share: number) =>
    Math.round(latencies[Math.min(latencies.length - 1, Math.floor(latencies.length * share))] ?? 0);
  return {
    sent: result.sent,
    acknowledged: result.acknowledged,
    pending: result.pending,
    failedNotStored,
    failedUnknown: result.failed - failedNotStored,
    duplicates: result.duplicates.length,
    lost: result.lost.length,
    disorder: result.outOfOrder.length,
    wrongFates: result.falselyFailed.length,
    latencyMs: { p50: at(0.5), p99: at(0.99), max: at(1) },
    longestPauseMs: longestPause(acknowledged),
  };
}

/** The longest time in which no record was acknowledged, from the first call on. */
function longestPause(acknowledged: readonly SentRecord[]): number {
  const times = acknowledged.map(({ settledAtMs }) => settledAtMs!).sort((a, b) => a - b);
  let longest = 0;
  for (let i = 1; i < times.length; i++) longest = Math.max(longest, times[i]! - times[i - 1]!);
  return Math.round(longest);
}
