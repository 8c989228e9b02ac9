import { counted, durationText, listed } from '../model/text.ts';
import type { Plan } from './plan.ts';
import type { RewindRequest } from './request.ts';

export interface Warning {
  readonly reason: string;
  readonly message: string;
  readonly needsForce: boolean;
}

/** Each function returns its warning, or `false` if that does not apply to the plan. */
type Risks = Readonly<Record<string, (plan: Plan) => string | false>>;

const ofReading: Risks = {
  expired: ({ expired, retentionMs }) =>
    expired > 0 &&
    `${counted(expired, 'event')} older than ${durationText(retentionMs)} may take effect twice, since idempotency keys of that age may have expired. Choose a later --since.`,
};

const ofDeleting: Risks = {
  gone: ({ gone, goneTopics }) =>
    gone > 0 &&
    `${counted(gone, 'handled event')} cannot run again: Kafka has deleted the records in ${listed(goneTopics)}, or they were for another group. Check the database. If the bug affected those events, repair their effects by hand.`,
  trimmed: ({ trimmedTopics }) =>
    trimmedTopics.length > 0 &&
    `Kafka has deleted the oldest records in ${listed(trimmedTopics)}, so their events cannot run again. Keep what they wrote, unless later events overwrite all of it.`,
  behind: ({ isBehind }) =>
    isBehind &&
    'This database lacks events that the group has handled, as a copy would. Check --postgres and --schema.',
  'shared-offsets': ({ hasSharedOffsets }) =>
    hasSharedOffsets &&
    'Different events were handled at one offset. If a topic was recreated or truncated, choose a --since after that.',
  'shared-namespace': ({ otherGroups }) =>
    otherGroups.length > 0 &&
    `The namespace is shared with ${listed(otherGroups)}. Events that were handled there run again too, if they are in this group's topics. If this is the old name of a renamed group, rewind the new one instead, with --namespace. If it was split, name the topics that it still reads with --topic.`,
  overwritten: ({ overwritten, later }) =>
    overwritten > 0 &&
    `For ${counted(overwritten, 'record key')}, an older event will run again and a newer one will not. To run both in order, ${later > 0 ? 'preview without --until' : 'choose an earlier --since'}.`,
  overtaken: ({ overtaken }) =>
    overtaken > 0 &&
    `For ${counted(overtaken, 'record key')}, a newer event in a retry topic may run before an older one. If retries are waiting, let the fixed service finish them, stop it, and preview again from the same time. What it handles meanwhile then runs again too.`,
  'moved-keys': ({ moved }) =>
    moved > 0 &&
    `For ${counted(moved, 'record key')}, the order of the events is unknown, since they are in several partitions, as after partitions were added. A newer event may run before an older one. Choose a --since after that change, or check their results afterwards.`,
  'old-calls': ({ hasOldEvents }) =>
    hasOldEvents &&
    'Some events were handled over a day ago. If they made calls, the provider may have forgotten those, and would act twice. Have the handler leave such calls out.',
};

export function warningsOf({ isAgain }: RewindRequest, plan: Plan): Warning[] {
  const warnings = Object.entries({ ...ofReading, ...(isAgain && ofDeleting) }).flatMap(([reason, messageOf]) => {
    const message = messageOf(plan);
    return message === false ? [] : { reason, message, needsForce: true };
  });
  if (plan.hasKeys || plan.withoutKey === 0) return warnings;
  // Redis and no deduplication look alike from here, so this warning asks for no confirmation.
  const message = `No idempotency keys were found in Postgres. If they are in Redis, handled events are skipped. Without deduplication, all ${plan.withoutKey} may take effect twice. With Postgres, check --postgres, --schema and --namespace.`;
  return [...warnings, { reason: 'no-keys', message, needsForce: false }];
}

export const earlyMember: Warning = {
  reason: 'early-member',
  message:
    'A member may have joined during the rewind, and skipped events. Stop it, and rewind without --again, to before those events were published.',
  needsForce: false,
};
