import { type Runtime, SendonceError } from '@sendonce/foundation';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { ClusterView } from '../../cluster/cluster-view.ts';
import { isForbidden } from '../../cluster/forbidden.ts';
import type { ConsumerMessage } from '../../model/message.ts';
import { nameOf } from '../../model/topic-partition.ts';
import { type LogLookup, offsetsAt } from '../../partition/start-offsets.ts';
import { Condition } from '../../time/condition.ts';
import { fetchPage, notRead, type OffsetRange, type Page, type PageRequest } from './fetch-page.ts';

/** How a tool reaches Kafka. */
export interface KafkaAccess {
  /** A transport that is already connected. */
  readonly transport: ProtocolTransport;
  readonly runtime: Runtime;
  /** Called when a retriable error persists. The request is retried until this callback throws, or `signal` aborts. */
  readonly onRetry?: ((error: unknown) => void) | undefined;
  /** Called after each fetch. */
  readonly onFetched?: (() => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

const firstPauseMs = 10;
const longestPauseMs = 250;

/** Reads a topic without joining a group or committing offsets, so it needs only the permission to read that topic. */
export class TopicReader {
  readonly topic: string;
  readonly cluster: ClusterView;
  readonly #access: KafkaAccess;

  constructor(access: KafkaAccess, topic: string) {
    this.topic = topic;
    this.cluster = new ClusterView(access.transport, [topic]);
    this.#access = access;
  }

  async retried<T>(request: (isRetry: boolean) => Promise<T>): Promise<T> {
    const { signal, onRetry, runtime } = this.#access;
    for (let pauseMs = firstPauseMs; ; pauseMs *= 2) {
      signal?.throwIfAborted();
      try {
        return await request(pauseMs > firstPauseMs);
      } catch (error) {
        if (!(error instanceof SendonceError && error.retriable) || isForbidden(error)) throw error;
        if (pauseMs > longestPauseMs) onRetry?.(error);
        await new Condition(runtime).wait(Math.min(pauseMs, longestPauseMs));
      }
    }
  }

  /**
   * Returns the range of offsets that each partition holds now, indexed by partition number.
   * @throws {SendonceError} `TOPIC_UNKNOWN` if the topic does not exist or may not be described.
   */
  ranges(isolation: LogLookup['isolation'] = 'read_committed'): Promise<OffsetRange[]> {
    const { cluster, topic } = this;
    return this.retried(async () => {
      await cluster.countPartitions([topic]);
      const fault = cluster.faultOf(topic);
      if (fault !== null) throw new SendonceError(fault, { code: 'TOPIC_UNKNOWN' });
      const partitions = cluster.partitionsOf(topic);
      const lookup = { transport: this.#access.transport, cluster, isolation };
      const starts = await offsetsAt(lookup, partitions, 'earliest');
      const ends = await offsetsAt(lookup, partitions, 'latest');
      return partitions.map((partition) => {
        const [from, to] = [starts.get(nameOf(partition)), ends.get(nameOf(partition))];
        if (from === undefined || to === undefined) throw notRead(partition, 'its leader returned no offsets');
        return { ...partition, from, to };
      });
    });
  }

  /** Returns the offset of the range's first record with this timestamp or a later one, or the range's end if it has none. */
  offsetAt(range: OffsetRange, timestamp: number): Promise<number> {
    const lookup = { transport: this.#access.transport, cluster: this.cluster, isolation: 'read_committed' } as const;
    return this.retried(async () => {
      const offset = (await offsetsAt(lookup, [range], new Date(timestamp))).get(nameOf(range));
      if (offset === undefined) throw notRead(range, 'its leader returned no offsets');
      return offset;
    });
  }

  /** Yields the messages in these ranges, one array for each fetch. */
  async *pages(ranges: readonly OffsetRange[], request: PageRequest = {}): AsyncGenerator<ConsumerMessage[]> {
    for (const range of ranges)
      for (let from = range.from; from < range.to;) {
        const { messages, next } = await this.retried((isRetry) => this.#fetch({ ...range, from }, request, isRetry));
        from = next;
        this.#access.onFetched?.();
        yield messages;
      }
  }

  async #fetch(range: OffsetRange, request: PageRequest, isRetry: boolean): Promise<Page> {
    if (isRetry) {
      // Retention or a truncation may have removed records since the range was looked up. Those offsets are skipped.
      const now = (await this.ranges('read_uncommitted'))[range.partition];
      if (now === undefined || now.to <= range.from) return { messages: [], next: range.to };
      if (now.from > range.from) return { messages: [], next: now.from };
    }
    const page = await fetchPage(this.#access.transport, this.cluster.leaderOf(range), range, request);
    if (page === null) throw notRead(range, 'the broker returned OFFSET_OUT_OF_RANGE');
    return page;
  }
}
