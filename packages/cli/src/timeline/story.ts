// Turns the events of a key into a story: when each came, and which of them need an operator. The page imports this file, so it uses
// nothing of Node's.

import { notYet } from '../model/blockage-text.ts';
import { isSamePosition } from '../model/sightings.ts';
import { durationText } from '../model/text.ts';
import type { FoundEvent } from './events.ts';
import type { Outcome } from './outcome.ts';

/** The event's type, or else its topic. It is users' text. */
export const titleOf = ({ type, topic }: Pick<FoundEvent, 'type' | 'topic'>): string => type ?? `Event of ${topic}`;

/** Such as `248ms later`. Returns `null` if a time is unknown, or if two clocks have put the later step first. */
export function gapText(from: string | null | undefined, to: string | null): string | null {
  const ms = Date.parse(to ?? '') - Date.parse(from ?? '');
  if (Number.isNaN(ms) || ms < 0) return null;
  return `${ms < 1_000 ? `${ms}ms` : durationText(ms)} later`;
}

export function dueText(dueAt: string, nowMs: number): string {
  const leftMs = Date.parse(dueAt) - nowMs;
  return leftMs < 0 ? `overdue by ${durationText(-leftMs)}` : `due in ${durationText(leftMs)}`;
}

/** For each event, the time since the one before, or when it is due if it is scheduled. */
export function timingsOf(events: readonly FoundEvent[], nowMs: number): (string | null)[] {
  let previous: string | null = null;
  return events.map(({ state, time }) => {
    if (state === 'scheduled') return dueText(time!, nowMs);
    const gap = gapText(previous, time);
    previous = time;
    return gap;
  });
}

/** What is worth knowing about an event that has not simply been handled. */
export interface Remark {
  readonly event: FoundEvent;
  /** `bad` needs an operator, `warn` may pass by itself, and `plain` needs nobody. */
  readonly tone: 'bad' | 'warn' | 'plain';
  /** A sentence whose subject is the event, without that subject. It quotes users' text. */
  readonly text: string;
}

type Finding = readonly [Remark['tone'], string];

const tones: readonly Remark['tone'][] = ['bad', 'warn', 'plain'];

/** The most urgent come first. */
export function remarksOf(events: readonly FoundEvent[], nowMs: number): Remark[] {
  return events
    .flatMap((event) =>
      [...ofEvent(event, nowMs), ...event.groups.flatMap((each) => ofOutcome(each, event))].map(
        ([tone, text]): Remark => ({ event, tone, text }),
      ),
    )
    .sort((one, other) => tones.indexOf(one.tone) - tones.indexOf(other.tone));
}

/** Whether the event itself holds up its record key or its partition, as opposed to waiting behind another, for its turn or until it is due. */
export function isStuck(
  { state, code, isSkippable, heldAt, blockedAt, lastError }: Outcome,
  { position }: FoundEvent,
): boolean {
  if (lastError !== undefined) return true;
  if (code === notYet) return false;
  return state === 'waiting' && (isSkippable === true || isSamePosition(heldAt ?? blockedAt ?? null, position!));
}

function ofEvent({ state, time, groups }: FoundEvent, nowMs: number): Finding[] {
  if (state === 'failed') return [['bad', 'could not be published.']];
  if (state === 'held-back') return [['warn', 'waits behind an event that could not be published.']];
  if (state === 'in-outbox') return [['warn', 'has not reached Kafka yet.']];
  if (state === 'scheduled')
    return [[Date.parse(time!) < nowMs ? 'warn' : 'plain', `has not happened yet, and is ${dueText(time!, nowMs)}.`]];
  return groups.length === 0 ? [['warn', 'is in Kafka, but no group was found that reads it.']] : [];
}

function ofOutcome(outcome: Outcome, event: FoundEvent): Finding[] {
  const group = outcome.group === null ? 'an unknown group' : `group ${outcome.group}`;
  const findings: Readonly<Record<Outcome['state'], Finding | null>> = {
    handled: outcome.isGivenUp ? ['plain', `failed in ${group}, and was finished by onGiveUp.`] : null,
    duplicate: null,
    replayed: ['plain', `failed in ${group}, and was sent again.`],
    discarded: ['plain', `failed in ${group}, and was given up.`],
    skipped: ['plain', `failed in ${group}, and was given up.`],
    'dead-lettered': ['bad', `has failed in ${group}, and stays a dead letter until you act.`],
    retrying: ['warn', `has failed in ${group}, and will be retried.`],
    waiting: isStuck(outcome, event)
      ? ['bad', `is stuck in ${group}.`]
      : [outcome.code === notYet ? 'plain' : 'warn', `waits in ${group}.`],
    unknown: ['warn', `may or may not have been handled in ${group}.`],
  };
  const finding = findings[outcome.state];
  const calls = (outcome.calls ?? []).filter((call) => call.outcome !== 'failed');
  if (finding === null)
    return calls.map(({ name }) => ['bad', `was handled in ${group} without the result of its call "${name}".`]);
  if (calls.length === 0 || outcome.state === 'replayed') return [finding];
  // An event that was given up after a charge still needs somebody to look at the charge.
  const [tone, text] = finding;
  const effects = calls.map(
    (call) => `Its call "${call.name}" ${call.outcome === 'succeeded' ? 'has' : 'may have'} had an effect.`,
  );
  return [[tone === 'plain' ? 'warn' : tone, [text, ...effects].join(' ')]];
}
