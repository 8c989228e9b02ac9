import { alignedRows } from '../dead-letters/format.ts';
import { textOf } from '../model/key-text.ts';
import { exitCodes, type Report } from '../model/session.ts';
import { counted } from '../model/text.ts';
import { jsonBytes } from '../records/entries.ts';
import { type Doubt, doubts } from './comparison.ts';
import type { OutboxEvent } from './evidence.ts';
import { exitCodeOf, type Unchecked, type Verdict } from './verdict.ts';

export interface Outcome {
  readonly table: string;
  readonly sinceMs: number;
  readonly verdict: Verdict;
  /** The events of `verdict.listed`, in the same order. */
  readonly events: readonly OutboxEvent[];
  readonly unchecked: readonly Unchecked[];
  /** `null` without `--resend`. */
  readonly resent: number | null;
}

const maxShown = 20;
const maxKeyLength = 100;

export function reportOf(outcome: Outcome): Report {
  const { table, verdict, unchecked, resent } = outcome;
  const { checked, missing, superseded, waiting, heldBack, listed } = verdict;
  const since = new Date(outcome.sinceMs).toISOString();
  const events = outcome.events.map(({ id, topic, key, idempotencyKey }, at) => ({
    id: String(id),
    topic,
    key: jsonBytes(key),
    idempotencyKey: jsonBytes(idempotencyKey),
    heldBack: listed[at]!.doubts,
  }));
  const rows = events
    .slice(0, maxShown)
    .map(({ id, topic, key, idempotencyKey, heldBack }) => [
      id,
      topic,
      textOf(key, maxKeyLength),
      textOf(idempotencyKey, maxKeyLength),
      heldBack.join() || '-',
    ]);
  const lines = [
    `${table}: Kafka lacks ${missing} of the ${counted(checked, 'event')} sent since ${since}.`,
    ...(superseded > 0 ? [`Not counted: ${superseded} that a later event has replaced in a compacted topic.`] : []),
    ...(waiting > 0 ? [`Not counted: ${waiting} waiting in the outbox.`] : []),
    ...unchecked.map(({ topic, reason }) => `Not checked: ${topic === null ? '' : `topic ${topic}: `}${reason}.`),
    ...(missing > 0 ? ['', ...alignedRows([['ID', 'TOPIC', 'KEY', 'IDEMPOTENCY KEY', 'HELD BACK'], ...rows])] : []),
    ...(missing > maxShown ? [`... and ${missing - maxShown} more`] : []),
    ...nextSteps(verdict, resent),
  ];
  return {
    json: { table, since, checked, missing, superseded, waiting, heldBack, resent: resent ?? 0, unchecked, events },
    lines,
    exitCode: exitCodeOf(verdict, unchecked, resent !== null),
  };
}

function nextSteps({ heldBack, ready }: Verdict, resent: number | null): string[] {
  const steps = Object.entries(heldBack).map(
    ([doubt, count]) => `${count} held back. ${doubts[doubt as Doubt]} To send them, use --resend --accept ${doubt}.`,
  );
  if (resent) steps.push(`The relay will send ${counted(resent, 'event')} again.`);
  if (resent === null && ready.length > 0) steps.push(`To send ${counted(ready.length, 'event')} again, add --resend.`);
  return steps;
}

export function nothingKept(table: string): Report {
  const reason = `${table} keeps no sent events`;
  return {
    json: { table, since: null, checked: 0, missing: null, unchecked: [{ topic: null, reason }], events: [] },
    lines: [`${reason}, so nothing can be checked. Set the option outbox.keepSentMs.`],
    exitCode: exitCodes.unknown,
  };
}
