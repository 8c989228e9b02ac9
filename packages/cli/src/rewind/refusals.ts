import { storeIdOfCommit } from '@sendonce/consumer/operations';
import type { StoreHome } from '@sendonce/consumer-dedup/internal';
import { SendonceError } from '@sendonce/foundation';
import type { RewindRequest } from './request.ts';

export const rewindError = (message: string, cause?: unknown): SendonceError =>
  new SendonceError(message, { code: 'REWIND', cause });

export const refusal = (reason: string, remedy: string, cause?: unknown): SendonceError =>
  rewindError(`${reason}, so nothing was changed. ${remedy}`, cause);

export const stopMembers =
  'Stop every member, keep it from restarting, and preview again. A killed or static member counts until its session ends, by default after 45 seconds.';

export const activeGroup = (cause?: unknown): SendonceError => refusal('The group is active', stopMembers, cause);

/**
 * Refuses a database that none of the group's commits name. A copy has its original's idempotency keys, so it can guide a rewind, but
 * deleting them there has no effect.
 *
 * @limit Command: With another library's consumer, or without `commitOffsets`, a group's commits name no database, so `sendonce rewind`
 * cannot recognise a wrong one. Check the database that the preview names.
 */
export function refuseOtherStore(
  { groupId, isAgain }: RewindRequest,
  commits: Iterable<string>,
  home: StoreHome,
): void {
  const named = Array.from(commits, storeIdOfCommit).filter((id) => id !== null);
  if (named.length === 0 || (named.includes(home.id) && !(home.isCopy && isAgain))) return;
  throw refusal(
    `Group "${groupId}" keeps its idempotency keys in ${named.includes(home.id) ? 'the original of these tables' : 'other tables'}`,
    `Check --postgres and --schema. If the tables were moved, restored from a dump or are gone for good, first run "sendonce adopt --moved --group ${groupId}".`,
  );
}

/** Refuses `--again`. With `hasKeys`, the namespace is in use in this database, so only the selection can be wrong. */
export function noMatchingKey(
  { namespace, topics }: RewindRequest,
  database: string | null,
  hasKeys: boolean,
): SendonceError {
  const reason =
    database === null
      ? '--again deletes idempotency keys from Postgres, and no database is set'
      : `Namespace "${namespace}" in ${database} has no idempotency key of this period`;
  return refusal(
    reason,
    hasKeys
      ? `If this rewind has already been executed, start the service. Otherwise check the period${topics ? ' and --topic' : ''}.`
      : 'Check --postgres, --schema and --namespace. With Redis, only a rewind without --again works, since Redis cannot roll back a deletion if Kafka refuses the offsets.',
  );
}
