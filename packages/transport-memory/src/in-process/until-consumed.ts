import type { Runtime } from '@sendonce/foundation';
import { duration, readOptions } from '@sendonce/foundation/option-reader';
import type { Codecs } from '../config/codecs.ts';
import { isInternal, offsetsTopic } from '../config/internal-topics.ts';
import type { GroupCoordinators } from '../group/coordinators.ts';
import type { Controller } from '../replication/controller.ts';
import type { Partition } from '../replication/partition.ts';
import { ConsumerError } from './consumer.ts';
import { readBatches } from './read-batches.ts';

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
  readonly codecs: Codecs;
  readonly runtime: Runtime;
}

const checkIntervalMs = 5;
const partitionsNamedMax = 10;

export async function untilConsumed(cluster: Cluster, groupId: string, options: UntilConsumedOptions): Promise<void> {
  const { timeoutMs } = readOptions<{ timeoutMs: number }>('untilConsumed', options, { timeoutMs: duration(4_500) });
  const { runtime } = cluster;
  const deadlineMs = runtime.monotonicMs() + timeoutMs;
  while (!whatIsMissing(cluster, groupId).next().done) {
    if (runtime.monotonicMs() >= deadlineMs) {
      const missing = [...whatIsMissing(cluster, groupId)].slice(0, partitionsNamedMax).join(', ');
      throw new ConsumerError(
        `After ${timeoutMs} ms, group "${groupId}" ${missing}. Check its consumer's health(), or raise timeoutMs.`,
        { code: 'NOT_CONSUMED' },
      );
    }
    await new Promise<void>((resolve) => runtime.schedule(checkIntervalMs, resolve));
  }
}

/**
 * Yields nothing when the group has committed everything in the topics that it subscribes to or, without members, has
 * offsets for. Lazy, because each partition that is behind costs the decoding of a batch.
 */
function* whatIsMissing({ controller, groups, codecs }: Cluster, groupId: string): Generator<string, void, undefined> {
  const shard = controller.partitionsOf(offsetsTopic).length === 0 ? undefined : groups.shardOf(groupId);
  if (shard === null) return yield 'has no coordinator';
  const topics = controller.topicNames.filter((topic) => !isInternal(topic));
  const committed = ({ topic, index }: Partition): number | null =>
    groups.committed(groupId, { topic, partition: index });
  let consumed = topics.filter((topic) => shard?.subscribesTo(groupId, topic));
  if (consumed.length === 0) {
    consumed = topics.filter((topic) => controller.partitionsOf(topic).some((each) => committed(each) !== null));
  }
  if (consumed.length === 0) return yield 'subscribes to no existing topic';
  for (const partition of consumed.flatMap((topic) => controller.partitionsOf(topic))) {
    const { replica } = partition.shown;
    // Records of open transactions count: their commit may be on its way.
    for (const { records } of readBatches(replica, codecs, committed(partition) ?? 0, replica.log.logEndOffset)) {
      if (records.length === 0) continue;
      yield `has not committed ${partition.topic}-${partition.index} from offset ${records[0]!.offset}`;
      break;
    }
  }
}
