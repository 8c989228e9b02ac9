import { pauseMarkIn, skipGroupOf } from '@sendonce/consumer/operations';
import { ConfigError } from '@sendonce/foundation';
import { nameOf } from '../kafka/cluster.ts';
import { callLine } from '../model/key-text.ts';
import { advised, exitCodes, type Report, type Session } from '../model/session.ts';
import { type Position, positionText } from '../model/sightings.ts';
import { wantedKeyOf } from '../model/wanted-key.ts';
import { jsonBytes } from '../records/entries.ts';
import { type FailingEvent, failingEventAt, type SkipResult, skipEvent } from '../reports/skip.ts';
import { openSources } from '../reports/sources.ts';
import type { StoreFlags } from '../reports/stores.ts';

export interface SkipFlags extends StoreFlags {
  readonly force?: boolean;
}

const exitCodesByState = {
  skipped: exitCodes.done,
  'dead-lettered': exitCodes.done,
  handled: exitCodes.done,
  pending: exitCodes.unknown,
} as const;

/** @throws {ConfigError} */
export function readPosition(given: string): Position {
  const { position } = wantedKeyOf(given);
  if (position !== null) return position;
  throw new ConfigError('The position must be TOPIC:PARTITION:OFFSET, as "sendonce status" prints it.', ['position']);
}

export async function skip(group: string, position: Position, flags: SkipFlags, session: Session): Promise<Report> {
  await using sources = await openSources(flags, session);
  const event = await failingEventAt(sources, group, position);
  const { calls, unknown } = event;
  const json = { group, position, key: jsonBytes(event.message.key), calls, unknown };
  const notes = callNotesOf(event);
  if (calls.length + unknown.length > 0 && !flags.force)
    return {
      json: { ...json, state: 'unconfirmed', deadLetter: null },
      lines: [...notes, `Nothing was skipped. To give up ${positionText(position)} anyway, confirm with --force.`],
      exitCode: exitCodes.invalid,
    };
  const result = await skipEvent(sources, event, session.timeoutMs);
  return {
    json: { ...json, ...result },
    lines: [...notes, advised(session, resultText(event, result))],
    exitCode: exitCodesByState[result.state],
  };
}

/** What an operator must know before a skip. */
export function callNotesOf({ calls, hasStore, unknown }: FailingEvent): string[] {
  return [
    ...calls.map((call) => `Skipping does not undo its ${callLine(call)}.`),
    ...(calls.length > 0
      ? [
          'A corrected event needs a new idempotency key, and makes its calls again. Settle these with "sendonce calls".',
        ]
      : []),
    ...unknown.map(({ subject, reason }) => `Recorded calls are unknown: ${subject}: ${reason}.`),
    ...(hasStore ? [] : ['No store was searched for recorded calls. Set --postgres or --redis.']),
  ];
}

export function resultText({ group, position }: FailingEvent, { state, deadLetter }: SkipResult): string {
  const event = positionText(position);
  if (state === 'handled')
    return `${event} is now handled, and has no dead letter. Either onGiveUp has finished it, or its handler succeeded before the skip. The consumer’s log says if it was onGiveUp.`;
  if (state === 'dead-lettered') return `Skipped ${event}. It was dead-lettered to ${positionText(deadLetter!)}.`;
  if (state === 'skipped')
    return `Skipped ${event}. No dead letter of it was found, as is normal without a dead-letter topic.`;
  const recorded = `The skip of ${event} is recorded`;
  if (group.members === 0) return `${recorded}. The group has no member, so it takes effect when a consumer starts.`;
  const name = nameOf(position);
  if (pauseMarkIn(group.metadata.get(name), Number(group.commits.get(name))) !== null)
    return `${recorded}. Its paused consumer has not acted on it, as after a restart. Once you resume, it is given up unless one last attempt succeeds.`;
  return `${recorded} and stays in force, but the consumer has not acted on it. The consumer may be restarting, lack DESCRIBE on the group "${skipGroupOf(group.id)}", or be unable to write to its dead-letter topic. Check its log, then "sendonce find ${event}".`;
}
