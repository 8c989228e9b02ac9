import { StoreSetupError } from '../model/errors.ts';
import { leaseHead, primariesOf, type RedisClient } from './client.ts';
import { isUnprotected, unprotectedProblem } from './server-settings.ts';

/**
 * Rejects servers that would lose keys in a restart. A replica that has just been promoted looks like one, and must not keep a service from
 * starting. So a key records that the check has once passed. `prefix` must include ioredis's `keyPrefix`.
 *
 * @limit Redis: A server that once had an append-only file or a replica is accepted without them, since a failover looks the same as a
 * removed replica. `sendonce doctor` shows the present state.
 */
export async function refuseDataLoss(client: RedisClient, prefix: string): Promise<void> {
  const name = `${leaseHead(prefix)}durable`;
  const infos = await Promise.all(primariesOf(client).map((node) => node.call('INFO')));
  if (infos.some((info) => isUnprotected(String(info))) && (await client.callBuffer('get', name)) === null)
    throw new StoreSetupError(unprotectedProblem);
  // A server that is full, read-only or paused must not stop the start. The next start writes the key instead.
  client.callBuffer('set', name, '1').catch(() => {});
}
