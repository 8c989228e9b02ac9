import { type ErrorCode, inOneLine } from '@sendonce/kafka-protocol/common';
import { type Position, positionText } from '../model/sightings.ts';
import type { NextEvent, Outcome } from './outcome.ts';

const maxTypeLength = 100;
/** The length of a schema registry's frame, whose first byte is 0. */
const frameLength = 5;

/** `null` unless the value is JSON with a `type`, as on a typed topic. */
export function typeOf(value: Buffer | null): string | null {
  if (value === null) return null;
  try {
    // The decoder drops a byte order mark.
    const { type } = JSON.parse(new TextDecoder().decode(value.subarray(value[0] === 0 ? frameLength : 0)));
    return typeof type === 'string' ? type.slice(0, maxTypeLength) : null;
  } catch {
    return null;
  }
}

/** Unless the consumer has reported why it is waiting, this states the evidence and the possible causes. */
export function waitingAt(outcome: Outcome, own: Position, next: NextEvent): Outcome {
  const type = `"${inOneLine(next.type, maxTypeLength)}"`;
  if (outcome.code === ('UNKNOWN_EVENT_TYPE' satisfies ErrorCode))
    return { ...outcome, next, remedy: `The consumer does not know the type: add ${type} to defineTopic and deploy.` };
  if (outcome.blockedAt !== undefined) return { ...outcome, next };
  const where = next.position.offset === own.offset ? 'this event' : `${positionText(next.position)}, an earlier event`;
  return {
    ...outcome,
    next,
    reason: `The group has members, and stands at ${where} of type ${type}.`,
    remedy: `If that lasts, the consumer’s log or health() gives the reason, such as a provider’s outage or a failing handler. If it does not know this type, add ${type} to defineTopic and deploy.`,
  };
}
