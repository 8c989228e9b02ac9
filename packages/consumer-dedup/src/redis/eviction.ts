import { StoreSetupError } from '../model/errors.ts';
import type { RedisNode } from './client.ts';

// See rule R8.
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
        ? 'Redis does not report its maxmemory-policy (INFO memory), so it may evict keys; allow that command, or set allowEviction: true to skip this check'
        : `Redis has maxmemory-policy ${policy}: under memory pressure it evicts keys, and their duplicates are processed again. Set the policy to noeviction, or set allowEviction: true to accept that`,
    );
  }
}
