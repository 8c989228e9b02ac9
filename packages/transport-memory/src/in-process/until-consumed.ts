import { duration, readOptions } from '@sendonce/producer-core/option-reader';
import type { Runtime } from '@sendonce/producer-core/transport';
import { isInternal, offsetsTopic } from '../config/internal-topics.ts';
import type { GroupCoordinators } from '../group/coordinators.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';
import { ConsumerError } from './consumer.ts';

export interface UntilConsumedOptions {
  /**
   * How long to wait. The default is below the five seconds that Jest and Vitest allow a test, so that the error is seen.
   * @defaultValue `4_500`
   */
  readonly timeoutMs?: number | undefined;
}

interface Cluster {
  readonly controller: Controller;
  readonly groups: GroupCoordinators;
  readonly runtime: Runtime;
}

const checkIntervalMs = 5;
const partitionsNamedMax = 10;

export async function untilConsumed(cluster: Cluster, groupId: string, options: UntilConsumedOptions): Promise<void> {
  const { timeoutMs } = readOptions<{ timeoutMs: number }>('untilConsumed', options, { timeoutMs: duration(4_500) });
  const { runtime } = cluster;
  const deadlineMs = runtime.monotonicMs() + timeoutMs;
  for (let missing = whatIsMissing(cluster, groupId); missing !== null; missing = whatIsMissing(cluster, groupId)) {
    if (runtime.monotonicMs() >= deadlineMs) {
      throw new ConsumerError(
        `After ${timeoutMs} ms, group "${groupId}" ${missing}. Check its consumer's health(), or raise timeoutMs.`,
        { code: 'NOT_CONSUMED' },
      );
    }
    await new Promise<void>((resolve) => runtime.schedule(checkIntervalMs, resolve));
  }
}

/** Null when the group has committed everything in the topics that it subscribes to or, without members, has offsets for. */
function whatIsMissing({ controller, groups }: Cluster, groupId: string): string | null {
  const shard = controller.partitionsOf(offsetsTopic).length === 0 ? null : groups.shardOf(groupId);
  const topics = controller.topicNames.filter((topic) => !isInternal(topic));
  const committed = ({ topic, index }: Partition): number | null =>
    groups.committed(groupId, { topic, partition: index });
  let consumed = topics.filter((topic) => shard?.subscribesTo(groupId, topic));
  if (consumed.length === 0) {
    consumed = topics.filter((topic) => controller.partitionsOf(topic).some((each) => committed(each) !== null));
  }
  if (consumed.length === 0) return 'subscribes to no existing topic';
  const behind = consumed
    .flatMap((topic) => controller.partitionsOf(topic))
    .flatMap((partition) => {
      const offset = firstRecordFrom(partition, committed(partition) ?? 0);
      return offset === null ? [] : [`${partition.topic}-${partition.index} from offset ${offset}`];
    });
  return behind.length === 0 ? null : `has not committed ${behind.slice(0, partitionsNamedMax).join(', ')}`;
}

/** Records of open transactions count: their commit may be on its way. */
function firstRecordFrom({ shown: { replica } }: Partition, committedOffset: number): number | null {
  const from = Math.max(committedOffset, replica.log.logStartOffset);
  for (const batch of replica.log.batchesFrom(from)) {
    const { isControl, recordCount, baseOffset } = batch.header;
    if (!isControl && recordCount > 0 && !replica.isAborted(batch)) return Math.max(from, Number(baseOffset));
  }
  return null;
}
