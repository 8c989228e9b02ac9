import { durationText } from './text.ts';

/** How a database keeps the sent events of an outbox. */
export interface Keeping {
  /** The time that the database is set to, or 0. */
  readonly keptMs: number;
  readonly hasTable: boolean;
  /** Whether the table and its trigger are intact. */
  readonly isKeeping: boolean;
}

export interface KeepingVerdict {
  readonly text: string;
  readonly isAsWanted: boolean;
}

const periodText = (ms: number): string => (ms % 1_000 === 0 ? durationText(ms) : `${ms} ms`);

/** Compares the database with `keepSentMs`. Returns `null` if events are neither kept nor meant to be. */
export function judgeKeeping({ keptMs, hasTable, isKeeping }: Keeping, wantedMs = keptMs): KeepingVerdict | null {
  const problem = (text: string): KeepingVerdict => ({ text, isAsWanted: false });
  if (keptMs === 0 && !hasTable) return wantedMs === 0 ? null : problem('Sent events are not kept.');
  if (keptMs === 0) return problem('The function that keeps sent events was dropped, so migrate needs --keep-sent.');
  if (!isKeeping) return problem('The table or trigger that keeps sent events was dropped or disabled.');
  const kept = `Sent events are kept for ${periodText(keptMs)}`;
  return keptMs === wantedMs
    ? { text: `${kept}.`, isAsWanted: true }
    : problem(`${kept}, not ${periodText(wantedMs)}.`);
}
