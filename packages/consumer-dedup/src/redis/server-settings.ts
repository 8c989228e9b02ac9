import { StoreSetupError } from '../model/errors.ts';
import type { RedisNode } from './client.ts';

const whereToAllow =
  'pass store: { allowEviction: true } to createClient, or use redisStore({ client, allowEviction: true })';

// See rule R8 (evicted keys let duplicates through).
/**
 * Rejects servers that may evict keys, which would let duplicates through. `INFO` reports the
 * policy even where a hosting service has disabled `CONFIG`.
 */
export async function refuseEviction(nodes: readonly RedisNode[]): Promise<void> {
  for (const info of await Promise.all(nodes.map((node) => node.call('INFO', 'memory')))) {
    const policy = /^maxmemory_policy:(\S+)/m.exec(String(info))?.[1];
    if (policy === 'noeviction') continue;
    throw new StoreSetupError(
      policy === undefined
        ? `Redis does not report its maxmemory-policy (INFO memory), so it may evict keys. Allow that command. To skip this check instead, ${whereToAllow}`
        : `Redis has maxmemory-policy ${policy}: under memory pressure it evicts keys, and their duplicates are processed again. Set the policy to noeviction. To accept the risk instead, ${whereToAllow}`,
    );
  }
}
