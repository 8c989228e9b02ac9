import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { type FindPartition, leaderFor } from './fetching.ts';
import type { EpochQuery, FoundEpochEnd } from './requests.ts';

/** Finds a leader epoch's end offset, by which a consumer detects log truncation (KIP-320). */
export function findEpochEnd(brokerId: number, find: FindPartition, query: EpochQuery): FoundEpochEnd {
  const { topic, partition, currentLeaderEpoch, leaderEpoch } = query;
  const nothing = { topic, partition, errorCode: protocolErrorCodes.NONE, leaderEpoch: -1, endOffset: -1 };
  const member = leaderFor(brokerId, find(topic, partition), currentLeaderEpoch);
  if (typeof member === 'number') return { ...nothing, errorCode: member };
  const own = member.view.leaderEpoch;
  const { log } = member.replica;
  if (leaderEpoch > own || leaderEpoch === -1) return nothing;
  if (leaderEpoch === own) return { ...nothing, leaderEpoch, endOffset: log.logEndOffset };
  const end = log.endOfEpoch(leaderEpoch);
  // The requested epoch precedes the log's first epoch, so it had no records.
  return { ...nothing, leaderEpoch: end.leaderEpoch < 0 ? leaderEpoch : end.leaderEpoch, endOffset: end.endOffset };
}
