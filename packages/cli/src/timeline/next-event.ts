import { type ErrorCode, inOneLine } from '@sendonce/foundation';
import type { DecodedRecord } from '@sendonce/kafka-protocol/record-batch';
import { type Position, positionText } from '../model/sightings.ts';
import { eventTypeOf, maxTypeLength, type TypePlace, typeFieldOf } from '../records/event-type.ts';
import type { NextEvent, Outcome } from './outcome.ts';

export const isAtUnknownType = ({ code }: Outcome): boolean => code === ('UNKNOWN_EVENT_TYPE' satisfies ErrorCode);

/**
 * Returns the type of the record at which a group stands, as `defineTopic` reads it: by default from the value, whatever the headers say.
 * Unless `showsAnyText`, the field must be a declared type or look like a name, since it may hold another record key's data.
 * Without a definition, the field is part of the value, and hidden with it.
 */
export function nextTypeOf(
  record: DecodedRecord,
  place: TypePlace | undefined,
  { showsValues, showsAnyText }: { readonly showsValues: boolean; readonly showsAnyText: boolean },
): string | null {
  const isInValue = place === undefined || place.path !== undefined;
  const field = isInValue ? typeFieldOf(record.value, place?.path) : null;
  if (field === null) return eventTypeOf(record, place);
  if (place === undefined && !showsValues) return null;
  return showsAnyText
    ? field.slice(0, maxTypeLength)
    : eventTypeOf({ headers: [], value: record.value }, place, showsValues);
}

/** Unless the consumer has reported why it is waiting, this states the evidence and the possible causes. */
export function waitingAt(outcome: Outcome, own: Position, next: NextEvent): Outcome {
  const type = `"${inOneLine(next.type, maxTypeLength)}"`;
  if (isAtUnknownType(outcome))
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
