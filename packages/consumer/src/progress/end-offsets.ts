import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Runtime } from '@sendonce/kafka-protocol/common';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import type { Supervisor } from '../observe/supervisor.ts';
import { listOffsetsAt } from '../partition/start-offsets.ts';
import type { PartitionProgress } from './partition-progress.ts';

/** For 2,000 idle partitions that is 2.4 kB/s of requests and 4.4 kB/s of responses. */
const lookUpEveryMs = 10_000;
/** Its own connection, so that a timeout fails no seek or start offset lookup. The versions are the smallest with an isolation level. */
const requestOptions = { timeoutMs: 9_000, connection: 'ends', versions: { min: 2, max: 3 } };

interface Tracked extends TopicPartition {
  readonly progress: PartitionProgress;
}

type OnFound = (partition: Tracked) => void;

interface Dependencies {
  readonly runtime: Runtime;
  readonly transport: ProtocolTransport;
  readonly isolation: 'read_committed' | 'read_uncommitted';
  readonly cluster: ClusterView;
  readonly supervisor: Supervisor;
}

/**
 * Looks up the end offsets of partitions for which fetches have reported no new ones. Such a partition is idle, or is not being fetched, and
 * asking independently of the fetcher tells which.
 */
export class EndOffsets {
  readonly #deps: Dependencies;
  readonly #busyBrokers = new Set<number>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Calls `onFound` after each broker's response. A failure leaves the end offsets to expire. */
  lookUp(partitions: readonly Tracked[], onFound: OnFound): void {
    const { cluster, runtime, supervisor } = this.#deps;
    const nowMs = runtime.monotonicMs();
    const due = partitions.filter(({ progress }) => nowMs - progress.endsAtMs >= lookUpEveryMs);
    for (const [brokerId, led] of Map.groupBy(due, (partition) => cluster.leaderOf(partition)))
      if (!this.#busyBrokers.has(brokerId)) supervisor.watch(this.#lookUpAt(brokerId, led, nowMs, onFound));
  }

  async #lookUpAt(brokerId: number, led: Tracked[], sentAtMs: number, onFound: OnFound): Promise<void> {
    this.#busyBrokers.add(brokerId);
    const before = led.map(({ progress }) => progress.ends);
    const watermarks = await this.#request(brokerId, led, 'read_uncommitted');
    // A last stable offset that has reached the high watermark moves only with it.
    const unsettled = led.filter((each, index) => {
      const highWatermark = watermarks.get(nameOf(each));
      return (
        this.#deps.isolation === 'read_committed' &&
        highWatermark !== undefined &&
        highWatermark !== before[index]!.readableTo
      );
    });
    const stable = await this.#request(brokerId, unsettled, 'read_committed');
    this.#busyBrokers.delete(brokerId);
    const requested = new Set(unsettled);
    let isAnyMissing = false;
    for (const [index, each] of led.entries()) {
      const highWatermark = watermarks.get(nameOf(each));
      const readableTo = requested.has(each) ? stable.get(nameOf(each)) : highWatermark;
      if (highWatermark === undefined || readableTo === undefined) isAnyMissing = true;
      // Otherwise a fetch has reported newer ones meanwhile.
      else if (each.progress.ends === before[index]) {
        each.progress.noteEnds({ highWatermark: Math.max(highWatermark, readableTo), readableTo }, sentAtMs);
        onFound(each);
      }
    }
    // Nothing else notices that the leader of a paused partition has moved.
    if (isAnyMissing) await this.#deps.cluster.refresh().catch(() => {});
  }

  /** By partition name. Omits those without a result; never rejects. */
  async #request(brokerId: number, led: Tracked[], isolation: Dependencies['isolation']): Promise<Map<string, number>> {
    if (brokerId < 0 || led.length === 0) return new Map();
    const lookup = { transport: this.#deps.transport, isolation };
    // The fetcher reports unreachable brokers.
    const listed = await listOffsetsAt(lookup, brokerId, led, 'latest', requestOptions).catch(() => []);
    const found = listed.filter(({ errorCode, offset }) => errorCode === protocolErrorCodes.NONE && offset >= 0);
    return new Map(found.map(({ name, offset }) => [name, offset]));
  }
}
