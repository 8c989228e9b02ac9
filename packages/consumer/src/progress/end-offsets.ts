import { listOffsets, protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { groupByTopic, nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { inBackground } from '../time/in-background.ts';
import type { PartitionProgress } from './partition-progress.ts';

/** For 2,000 idle partitions that is 2.4 kB/s of requests and 4.4 kB/s of responses. */
const lookUpEveryMs = 10_000;
const timeoutMs = 9_000;
const latest = -1n;
/** The smallest per partition that have an isolation level. */
const versions = { min: 2, max: 3 };

export interface Tracked extends TopicPartition {
  readonly progress: PartitionProgress;
}

/**
 * Looks up the end offsets of partitions for which fetches have reported no new ones. Such a partition is idle, or is not being fetched, and
 * asking independently of the fetcher tells which.
 */
export class EndOffsets {
  readonly #transport: ProtocolTransport;
  readonly #cluster: ClusterView;
  readonly #runtime: Runtime;
  readonly #isCommittedOnly: boolean;
  readonly #busyBrokers = new Set<number>();

  constructor(transport: ProtocolTransport, cluster: ClusterView, runtime: Runtime, isCommittedOnly: boolean) {
    this.#transport = transport;
    this.#cluster = cluster;
    this.#runtime = runtime;
    this.#isCommittedOnly = isCommittedOnly;
  }

  /** Calls `onFound` after each broker's response. A failure leaves the end offsets to expire. */
  lookUp(partitions: readonly Tracked[], onFound: (partition: Tracked) => void): void {
    const nowMs = this.#runtime.monotonicMs();
    const due = partitions.filter(({ progress }) => nowMs - progress.endsAtMs >= lookUpEveryMs);
    for (const [brokerId, led] of Map.groupBy(due, (partition) => this.#cluster.leaderOf(partition)))
      if (!this.#busyBrokers.has(brokerId)) inBackground(this.#runtime, this.#lookUpAt(brokerId, led, nowMs, onFound));
  }

  async #lookUpAt(
    brokerId: number,
    led: readonly Tracked[],
    sentAtMs: number,
    onFound: (partition: Tracked) => void,
  ): Promise<void> {
    this.#busyBrokers.add(brokerId);
    const before = led.map(({ progress }) => progress.ends);
    const watermarks = await this.#request(brokerId, led, false);
    // A last stable offset that has reached the high watermark moves only with it.
    const unsettled = led.filter((each, index) => {
      const highWatermark = watermarks.get(nameOf(each));
      return this.#isCommittedOnly && highWatermark !== undefined && highWatermark !== before[index]!.readableTo;
    });
    const stable = await this.#request(brokerId, unsettled, true);
    this.#busyBrokers.delete(brokerId);
    const asked = new Set(unsettled);
    let isAnyMissing = false;
    for (const [index, each] of led.entries()) {
      const highWatermark = watermarks.get(nameOf(each));
      const readableTo = asked.has(each) ? stable.get(nameOf(each)) : highWatermark;
      if (highWatermark === undefined || readableTo === undefined) isAnyMissing = true;
      // Otherwise a fetch has reported newer ones meanwhile.
      else if (each.progress.ends === before[index]) {
        each.progress.noteEnds({ highWatermark: Math.max(highWatermark, readableTo), readableTo }, sentAtMs);
        onFound(each);
      }
    }
    // Nothing else notices that the leader of a paused partition has moved.
    if (isAnyMissing) await this.#cluster.refresh().catch(() => {});
  }

  /** By partition name. Omits those without a result; never rejects. */
  async #request(brokerId: number, partitions: readonly Tracked[], isStable: boolean): Promise<Map<string, number>> {
    const found = new Map<string, number>();
    if (brokerId < 0 || partitions.length === 0) return found;
    const topics = groupByTopic(partitions).map(({ topic, partitions: members }) => ({
      name: topic,
      partitions: members.map(({ partition }) => ({ partitionIndex: partition, timestamp: latest })),
    }));
    try {
      const request = { replicaId: -1, isolationLevel: isStable ? 1 : 0, timeoutMs, topics };
      // Its own connection, so that a timeout here fails no seek or start offset lookup.
      const { body } = await this.#transport.request(brokerId, listOffsets, request, {
        timeoutMs,
        connection: 'ends',
        versions,
      });
      for (const { name: topic, partitions: members } of body.topics)
        for (const { partitionIndex: partition, errorCode, offset } of members)
          if (errorCode === protocolErrorCodes.NONE && offset >= 0n)
            found.set(nameOf({ topic, partition }), Number(offset));
    } catch {
      // The fetcher reports unreachable brokers.
    }
    return found;
  }
}
