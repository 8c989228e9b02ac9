import { SendonceError } from '@sendonce/foundation';
import { ClusterView } from '../../cluster/cluster-view.ts';
import { isForbidden } from '../../cluster/forbidden.ts';
import { matchingTopics } from '../../cluster/matching-topics.ts';
import type { Consumer } from '../../consumer.ts';
import type { ConsumerHealth } from '../../health.ts';
import { nameOf, type TopicPartition } from '../../model/topic-partition.ts';
import type { ResolvedOptions } from '../../options.ts';
import { offsetsAt } from '../../partition/start-offsets.ts';
import { backoffMs } from '../../time/backoff.ts';
import { Condition } from '../../time/condition.ts';

type Source = Pick<ResolvedOptions, 'transport' | 'topics' | 'patterns' | 'isolation' | 'runtime'>;

/** How long the lookup of the end offsets is retried: long enough for a leader election, or for the creation of a topic. */
const lookUpForMs = 30_000;
const longestBackoffMs = 2_000;
/** How long the consumer may deliver nothing before `isOver` checks whether the end offsets can still be reached. */
const idleMs = 5_000;

/**
 * Returns the end offset of every partition, by the partition's name.
 * @throws {SendonceError} `TOPIC_UNKNOWN` if none of the named topics can be read, or `OFFSETS_UNKNOWN`.
 */
export async function endOffsets(source: Omit<Source, 'runtime'>): Promise<Map<string, number>> {
  const { transport, topics, patterns, isolation } = source;
  const all = [...new Set([...topics, ...(await matchingTopics(transport, patterns))])];
  const cluster = new ClusterView(transport, all);
  await cluster.countPartitions(all);
  const partitions = all.flatMap((topic) => cluster.partitionsOf(topic));
  const fault = partitions.length === 0 && topics.length > 0 ? cluster.faultOf(topics[0]!) : null;
  if (fault !== null) throw new SendonceError(fault, { code: 'TOPIC_UNKNOWN' });
  const ends = await offsetsAt({ transport, cluster, isolation }, partitions, 'latest');
  const unresolved = partitions.find((partition) => !ends.has(nameOf(partition)));
  if (unresolved === undefined) return ends;
  throw new SendonceError(`Cannot find the end offset of ${nameOf(unresolved)}: its leader returned none. Try again.`, {
    code: 'OFFSETS_UNKNOWN',
    retriable: true,
  });
}

/** Stops a consumer at the offsets where its topics ended when it started. */
export class ReadingToEnd {
  readonly #consumer: Consumer;
  readonly #source: Source;
  readonly #ends: Map<string, number>;
  #activeAtMs: number;

  /**
   * Looks up the end offsets, and retries for up to `lookUpForMs` unless an ACL is missing.
   * @throws the last error, if the end offsets stay unknown.
   */
  static async start(consumer: Consumer, source: Source): Promise<ReadingToEnd> {
    const { runtime } = source;
    const endMs = runtime.monotonicMs() + lookUpForMs;
    for (let failures = 1; ; failures++) {
      try {
        return new ReadingToEnd(consumer, source, await endOffsets(source));
      } catch (error) {
        if (runtime.monotonicMs() >= endMs || isForbidden(error)) throw error;
        await new Condition(runtime).wait(backoffMs(failures, longestBackoffMs, runtime));
      }
    }
  }

  private constructor(consumer: Consumer, source: Source, ends: Map<string, number>) {
    this.#consumer = consumer;
    this.#source = source;
    this.#ends = ends;
    this.#activeAtMs = source.runtime.monotonicMs();
  }

  /**
   * Whether the message is at or beyond its partition's end offset. If so, the partition is paused and rewound to the message, so that the
   * message is not committed even if its handler returns.
   */
  async stopsAt({ topic, partition, offset }: TopicPartition & { readonly offset: bigint }): Promise<boolean> {
    this.#activeAtMs = this.#source.runtime.monotonicMs();
    if (offset < this.#endOf({ topic, partition })) return false;
    if (this.#consumer.assignment.some((each) => each.topic === topic && each.partition === partition)) {
      this.#consumer.pause([{ topic, partition }]);
      await this.#consumer.seek({ topic, partition, to: offset });
    }
    return true;
  }

  async isOver(): Promise<boolean> {
    const health = this.#consumer.health();
    if (hasReached(this.#ends, health)) return true;
    if (health.state !== 'ready') return false;
    if (this.#ends.size === 0) return true;
    const nowMs = this.#source.runtime.monotonicMs();
    if (nowMs - this.#activeAtMs < idleMs) return false;
    this.#activeAtMs = nowMs;
    try {
      // A consumer has no partitions if other members own them all, or the topics were deleted. It is then finished when the group's
      // committed offsets have reached the end offsets.
      if (health.partitions.length === 0)
        return (await this.#consumer.committed()).every((each) => (each.committed ?? 0) >= this.#endOf(each));
      // A log that was truncated or recreated may never reach its former end, so each end is lowered to the current one.
      for (const [name, end] of await endOffsets(this.#source))
        this.#ends.set(name, Math.min(end, this.#ends.get(name) ?? 0));
    } catch {
      // The error is ignored: the consumer itself reports problems with the cluster, and this check is repeated later.
    }
    return false;
  }

  #endOf(partition: TopicPartition): number {
    return this.#ends.get(nameOf(partition)) ?? 0;
  }
}

/**
 * Whether a consumer has reached these end offsets. False while it has no partitions: a rebalance
 * is in progress, or other members own them all and it may inherit what they leave.
 */
function hasReached(ends: ReadonlyMap<string, number>, { partitions }: ConsumerHealth): boolean {
  // A partition that was added after the lookup has no end offset, and counts as finished.
  const isReached = partitions.every(
    (each) => each.offset !== null && Number(each.offset) >= (ends.get(nameOf(each)) ?? 0),
  );
  return partitions.length > 0 && isReached;
}

/**
 * Returns the health of a consumer that a tool has started.
 * @throws {SendonceError} if the consumer has closed itself after an internal error, since the tool would otherwise wait for ever.
 */
export function runningHealth(consumer: { health(): ConsumerHealth }): ConsumerHealth {
  const health = consumer.health();
  if (health.state === 'closed')
    throw new SendonceError(health.reason ?? 'The consumer has closed.', { code: 'INTERNAL' });
  return health;
}
