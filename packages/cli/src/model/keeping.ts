import { durationText } from './text.ts';
import { durationWord } from './time-arguments.ts';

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
  /** The value of `--keep-sent` with which `migrate` mends a problem. It is absent if only the operator knows it. */
  readonly keepSent?: string;
}

const periodText = (ms: number): string => (ms % 1_000 === 0 ? durationText(ms) : `${ms} ms`);

/** Compares the database with `keepSentMs`. Returns `null` if events are neither kept nor meant to be. */
export function judgeKeeping({ keptMs, hasTable, isKeeping }: Keeping, givenMs?: number): KeepingVerdict | null {
  const wantedMs = givenMs ?? keptMs;
  const mend = givenMs === undefined && keptMs === 0 ? {} : { keepSent: durationWord(wantedMs) };
  const problem = (text: string): KeepingVerdict => ({ text, isAsWanted: false, ...mend });
  if (keptMs === 0 && !hasTable) return wantedMs === 0 ? null : problem('Sent events are not kept.');
  if (keptMs === 0) return problem('The function that keeps sent events was dropped, so migrate needs --keep-sent.');
  if (!isKeeping) return problem('The table or trigger that keeps sent events was dropped or disabled.');
  const kept = `Sent events are kept for ${periodText(keptMs)}`;
  return keptMs === wantedMs
    ? { text: `${kept}.`, isAsWanted: true }
    : problem(`${kept}, not ${periodText(wantedMs)}.`);
}
