import { ChoosingMember } from './group/choosing-member.ts';
import { ClassicMember } from './group/classic-member.ts';
import { ConsumerMember } from './group/consumer-member.ts';
import type { GroupMember, SubscribedTopics } from './group/group-member.ts';
import type { ResolvedOptions } from './options.ts';
import type { Parts } from './partition/parts.ts';

/** Added to `drainTimeoutMs` for the rebalance timeout: time to notice the rebalance and to commit. */
const rebalanceGraceMs = 30_000;

/** A member that speaks the protocol of the `groupProtocol` option. */
export function createMember(
  parts: Parts & ResolvedOptions & { readonly subscription: SubscribedTopics },
): GroupMember {
  const { cluster, coordinator, groupProtocol, runtime, subscription, groupInstanceId = null } = parts;
  const options = { ...parts, groupInstanceId, rebalanceTimeoutMs: parts.drainTimeoutMs + rebalanceGraceMs };
  const members = {
    consumer: new ConsumerMember(coordinator, options, cluster, runtime),
    classic: new ClassicMember(coordinator, options, (counted) => cluster.countPartitions(counted)),
  };
  return groupProtocol === 'auto' ? new ChoosingMember(coordinator, subscription, members) : members[groupProtocol];
}
