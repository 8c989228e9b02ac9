import { ConfigError, fieldOf } from '@sendonce/foundation';
import { unquoted } from '@sendonce/foundation/option-reader';
import { Coordinator } from '../group/coordinator.ts';
import type { ResolvedOptions } from '../options.ts';
import { committedOffsets } from '../partition/start-offsets.ts';
import { backoffMs } from '../time/backoff.ts';
import { Condition } from '../time/condition.ts';

/** A new cluster elects its coordinators at the first lookup, and a coordinator may be loading its groups. */
const lookUpForMs = 30_000;
const longestPauseMs = 1_000;

/**
 * Refuses a group ID with white space or quotes around it, as from a file with CRLF line endings. For Kafka it names a new group, which would
 * handle every event again. A group that has offsets under such an ID goes on, since correcting the ID would have the same effect.
 * @throws {ConfigError}
 */
export async function refusePaddedGroup(options: ResolvedOptions): Promise<void> {
  const { groupId } = options;
  if (groupId === unquoted(groupId) || (await hasOffsets(options))) return;
  throw new ConfigError(
    `groupId ${JSON.stringify(groupId)} has white space or quotes around it, so it would start a new group beside ${JSON.stringify(unquoted(groupId))}. Remove them, and check the file that it comes from for CRLF line endings.`,
    ['groupId'],
  );
}

async function hasOffsets({ groupId, transport, runtime }: ResolvedOptions): Promise<boolean> {
  const coordinator = new Coordinator(transport, groupId, runtime);
  const endMs = runtime.monotonicMs() + lookUpForMs;
  for (let failures = 1; ; failures++) {
    try {
      return (await committedOffsets({ coordinator, groupId }, 'all')).size > 0;
    } catch (error) {
      if (fieldOf(error, 'retriable') !== true || runtime.monotonicMs() >= endMs) throw error;
      await new Condition(runtime).wait(backoffMs(failures, longestPauseMs, runtime));
    }
  }
}
