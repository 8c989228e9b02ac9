import { SendonceError } from '@sendonce/foundation';
import type { RewindRequest } from './request.ts';

export const rewindError = (message: string, cause?: unknown): SendonceError =>
  new SendonceError(message, { code: 'REWIND', cause });

export const refusal = (reason: string, remedy: string, cause?: unknown): SendonceError =>
  rewindError(`${reason}, so nothing was changed. ${remedy}`, cause);

export const stopMembers =
  'Stop every member, keep it from restarting, and preview again. A killed or static member counts until its session ends, by default after 45 seconds.';

export const activeGroup = (cause?: unknown): SendonceError => refusal('The group is active', stopMembers, cause);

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
