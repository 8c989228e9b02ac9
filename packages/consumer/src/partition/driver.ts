import type { MemberListener } from '../group/group-member.ts';
import type { PartitionFeed } from './partition-feed.ts';

/**
 * A driver delivers messages and commits offsets itself, as the KafkaJS-compatible consumer does. This package then provides only group
 * membership, start offsets and fetching.
 */
export interface Driver extends MemberListener {
  /** The names of the partition assignors that the member offers when it joins the group. */
  readonly protocols: readonly string[];
  /** Returns where the topic's partitions begin without a committed offset. `earliest` also applies to an offset that is out of range. */
  resetPositionOf(topic: string): 'earliest' | 'latest';
  /** Called before each attempt to join the group, once all partitions are revoked or lost. The join waits for it. Must not reject. */
  beforeJoin(): Promise<void>;
  /** Consumes one partition. Resolves once the partition is revoked and the work on it has ended. Must not reject. */
  work(feed: PartitionFeed): Promise<void>;
}
