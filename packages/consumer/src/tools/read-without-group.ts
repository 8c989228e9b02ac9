import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import { type Runtime, SendonceError } from '@sendonce/kafka-protocol/common';
import { decodeRecordBatch, loadAvailableCodecs, readBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { ClusterView } from '../cluster/cluster-view.ts';
import { sendFetch } from '../fetch/fetch-request.ts';
import { withoutSession } from '../fetch/fetch-session.ts';
import { splitBatches } from '../fetch/split-batches.ts';
import { Coordinator } from '../group/coordinator.ts';
import { type ConsumerMessage, MessageHeaders } from '../model/message.ts';
import { nameOf, type TopicPartition } from '../model/topic-partition.ts';
import { committedOffsets, offsetsAt } from '../partition/start-offsets.ts';
import { Condition } from '../time/condition.ts';

export interface ReadOptions {
  /** Connected. */
  readonly transport: ProtocolTransport;
  readonly topic: string;
  /** Starts at this group's offsets; without it, at the oldest records. */
  readonly afterGroupId?: string | undefined;
  readonly runtime: Runtime;
  /** Called for each retriable error. Requests are retried until `signal` aborts. */
  readonly onRetry?: (error: unknown) => void;
  readonly signal: AbortSignal;
}

interface Range extends TopicPartition {
  readonly from: number;
  readonly to: number;
}

const maxBytes = 1_048_576;
const parameters = { maxWaitMs: 500, minBytes: 1, maxBytes, isolationLevel: 1, rackId: '' };
const requestOptions = { timeoutMs: 30_000, connection: 'fetch' };
const retryAfterMs = 250;

/**
 * Yields the committed messages that a topic has at the start, a fetch at a time and one partition after another. It joins no group and
 * commits nothing, so it does not disturb a replay and needs no more than the right to read.
 * @throws {SendonceError} `TOPIC_UNKNOWN` if the topic does not exist or may not be read.
 */
export async function* readWithoutGroup(options: ReadOptions): AsyncGenerator<ConsumerMessage[], void, undefined> {
  const { transport, topic, runtime, onRetry, signal } = options;
  const cluster = new ClusterView(transport, [topic]);
  const retried = async <T>(request: () => Promise<T>): Promise<T> => {
    for (let isRetry = false; ; isRetry = true) {
      signal.throwIfAborted();
      try {
        if (isRetry) await refresh(cluster, topic);
        return await request();
      } catch (error) {
        if (!(error instanceof SendonceError && error.retriable)) throw error;
        onRetry?.(error);
        await new Condition(runtime).wait(retryAfterMs);
      }
    }
  };
  for (const range of await retried(() => rangesOf(cluster, options))) {
    for (let from = range.from; from < range.to; ) {
      const { messages, next } = await retried(() => fetchRange(transport, cluster, { ...range, from }));
      from = next;
      yield messages;
    }
  }
}

async function refresh(cluster: ClusterView, topic: string): Promise<void> {
  await cluster.refresh();
  const fault = cluster.faultOf(topic);
  if (fault !== null) throw new SendonceError(fault, { code: 'TOPIC_UNKNOWN' });
}

async function rangesOf(
  cluster: ClusterView,
  { transport, topic, afterGroupId, runtime }: ReadOptions,
): Promise<Range[]> {
  await refresh(cluster, topic);
  const partitions = cluster.partitionsOf(topic);
  const committed =
    afterGroupId === undefined
      ? undefined
      : await committedOffsets(
          { coordinator: new Coordinator(transport, afterGroupId, runtime), groupId: afterGroupId, cluster },
          partitions,
        );
  const starts = await offsetsAt({ transport, cluster, isolation: 'read_committed' }, partitions, 'earliest');
  const ends = await offsetsAt({ transport, cluster, isolation: 'read_committed' }, partitions, 'latest');
  return partitions.map((partition) => {
    const name = nameOf(partition);
    const [start, to] = [starts.get(name), ends.get(name)];
    if (start === undefined || to === undefined) throw notRead(partition, 'its leader returned no offsets');
    const offset = committed?.get(name)?.offset ?? start;
    // An offset past the end is from a deleted topic of the same name.
    return { ...partition, from: offset < start || offset > to ? start : offset, to };
  });
}

async function fetchRange(
  transport: ProtocolTransport,
  cluster: ClusterView,
  range: Range,
): Promise<{ readonly messages: ConsumerMessage[]; readonly next: number }> {
  const { topic, partition, from, to } = range;
  const leader = cluster.leaderOf(range);
  if (leader < 0) throw notRead(range, 'it has no leader');
  const owner = { name: nameOf(range) };
  const target = { topic, partition, owner, topicId: undefined, fetchOffset: from, leaderEpoch: -1, maxBytes };
  const fetched = await sendFetch(transport, leader, withoutSession([target]), parameters, false, requestOptions);
  const response = fetched.of(target);
  const errorCode = response?.errorCode ?? fetched.errorCode;
  if (errorCode === protocolErrorCodes.OFFSET_OUT_OF_RANGE) {
    // Retention has removed records meanwhile.
    const start = (await offsetsAt({ transport, cluster, isolation: 'read_committed' }, [range], 'earliest')).get(
      nameOf(range),
    );
    if (start !== undefined && start > from) return { messages: [], next: start };
  }
  if (errorCode !== protocolErrorCodes.NONE) {
    const isRetriable = errorCode !== protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED;
    throw notRead(range, `the broker returned ${protocolErrorName(errorCode)}`, isRetriable);
  }
  const batches = (response?.records ?? []).flatMap((piece) =>
    splitBatches(piece, response!.abortedTransactions ?? []),
  );
  const next = batches.at(-1)?.nextOffset ?? from;
  if (next <= from) throw notRead(range, `the broker returned no records from offset ${from}`);
  const codecs = batches.some(({ bytes }) => readBatchHeader(bytes).codecId !== 0) ? await loadAvailableCodecs() : [];
  const messages = batches
    .flatMap(({ bytes, isSkipped }) => (isSkipped ? [] : decodeRecordBatch(bytes, { codecs }).records))
    .filter(({ offset }) => offset >= from && offset < to)
    .map((record) => ({ topic, partition, ...record, headers: MessageHeaders.from(record.headers) as MessageHeaders }));
  return { messages, next };
}

function notRead(partition: TopicPartition, reason: string, retriable = true): SendonceError {
  return new SendonceError(`Cannot read ${nameOf(partition)}: ${reason}.`, { code: 'FETCH', retriable });
}
