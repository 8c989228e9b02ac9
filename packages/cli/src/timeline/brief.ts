// What a list of a topic's events says about each, in the terminal and on the page. The page imports this file, so it uses nothing of Node's.

import { positionText } from '../model/sightings.ts';
import type { FoundEvent } from './events.ts';
import type { Outcome } from './outcome.ts';

/** Tells an event apart from the others of a list, also in the next reading of that list. */
export function idOf({ position, row, scheduledIn, businessKey, time }: FoundEvent): string {
  if (position !== null) return `${positionText(position)} ${time}`;
  return row === null ? `${scheduledIn} ${JSON.stringify(businessKey)} ${time}` : `${row.database} ${row.id}`;
}

/** `PARTITION:OFFSET`. A list of dead letters shows events of other topics, whose positions are given in full. */
export function placeOf({ position, state }: FoundEvent, topic: string): string {
  if (position === null) return state;
  return position.topic === topic ? `${position.partition}:${position.offset}` : positionText(position);
}

/** Returns why an event has failed or cannot be handled in a group, or `null` if nothing is known to be wrong. It quotes users' text. */
export function troubleOf({ state, code, reason, cause, lastError }: Outcome): string | null {
  if (lastError !== undefined) return lastError;
  if (state === 'retrying' || state === 'dead-lettered') return [code, reason].filter(Boolean).join(': ') || null;
  return state === 'waiting' && (code !== null || cause !== undefined) ? reason : null;
}
