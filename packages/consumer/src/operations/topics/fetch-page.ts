import { defaultRequestTimeoutMs, SendonceError } from '@sendonce/foundation';
import { protocolErrorCodes, protocolErrorName } from '@sendonce/kafka-protocol';
import {
  type DecodedRecord,
  decodeRecordBatch,
  loadAvailableCodecs,
  readBatchHeader,
} from '@sendonce/kafka-protocol/record-batch';
import type { ProtocolTransport } from '@sendonce/kafka-protocol/transport';
import { sendFetch } from '../../fetch/fetch-request.ts';
import { withoutSession } from '../../fetch/fetch-session.ts';
import { splitBatches } from '../../fetch/split-batches.ts';
import { type ConsumerMessage, headersOf } from '../../model/message.ts';
import { nameOf, type TopicPartition } from '../../model/topic-partition.ts';
import { deferredMessagesOf } from './deferred-message.ts';

/** The offsets of a partition from `from` up to, but not including, `to`. */
export interface OffsetRange extends TopicPartition {
  readonly from: number;
  readonly to: number;
}

/** Options of {@link fetchPage}. */
export interface PageRequest {
  /** The size limit of the fetch. A broker returns at least one batch, even if that is larger. */
  readonly maxBytes?: number;
  /** Whether to read the records of aborted and open transactions too. */
  readonly readsUncommitted?: boolean;
  /** Filters the records before they are converted to messages, which is most of the cost of reading them. */
  readonly keep?: (record: DecodedRecord) => boolean;
  /**
   * Whether to decode a message only when its content is read; an alternative to `keep`. Its timestamp, key, value and headers are then
   * getters, which a spread omits.
   */
  readonly isDeferred?: boolean;
  readonly timeoutMs?: number;
}

/** The result of one fetch. The messages' bytes are views of the response, so keeping one message keeps the whole response in memory. */
export interface Page {
  readonly messages: ConsumerMessage[];
  /** Where the next fetch starts. */
  readonly next: number;
}

/**
 * Fetches once from the start of a range, without joining a group. Returns `null` if that offset is not in the log.
 * @throws {SendonceError} `FETCH`
 */
export async function fetchPage(
  transport: ProtocolTransport,
  leader: number,
  range: OffsetRange,
  {
    maxBytes = 1_048_576,
    readsUncommitted = false,
    keep = () => true,
    isDeferred,
    timeoutMs = defaultRequestTimeoutMs,
  }: PageRequest = {},
): Promise<Page | null> {
  const { topic, partition, from, to } = range;
  if (leader < 0) throw notRead(range, 'it has no leader');
  const owner = { name: nameOf(range) };
  const target = { topic, partition, owner, topicId: undefined, fetchOffset: from, leaderEpoch: -1, maxBytes };
  const parameters = { maxWaitMs: 500, minBytes: 1, maxBytes, isolationLevel: readsUncommitted ? 0 : 1, rackId: '' };
  const options = { timeoutMs, connection: 'fetch' };
  const fetched = await sendFetch(transport, leader, withoutSession([target]), parameters, false, options);
  const response = fetched.of(target);
  const errorCode = response?.errorCode ?? fetched.errorCode;
  if (errorCode === protocolErrorCodes.OFFSET_OUT_OF_RANGE) return null;
  if (errorCode !== protocolErrorCodes.NONE) {
    const isRetriable = errorCode !== protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED;
    const advice = isRetriable ? '' : '. Grant this user READ on the topic';
    throw notRead(range, `the broker returned ${protocolErrorName(errorCode)}${advice}`, isRetriable);
  }
  const batches = (response?.records ?? []).flatMap((piece) =>
    splitBatches(piece, response!.abortedTransactions ?? []),
  );
  const next = batches.at(-1)?.nextOffset ?? from;
  if (next <= from) throw notRead(range, `the broker returned no records from offset ${from}`);
  const codecs = batches.some(({ bytes }) => readBatchHeader(bytes).codecId !== 0) ? await loadAvailableCodecs() : [];
  const isWanted = (record: DecodedRecord): boolean => keep(record) && record.offset >= from && record.offset < to;
  const decoded = (bytes: Buffer): ConsumerMessage[] =>
    decodeRecordBatch(bytes, { codecs })
      .records.filter(isWanted)
      .map(({ offset, timestamp, key, value, headers }) => ({
        topic,
        partition,
        offset,
        timestamp,
        key,
        value,
        headers: headersOf(headers),
      }));
  const messages = batches.flatMap(({ bytes, isSkipped }) =>
    isSkipped ? [] : (isDeferred && deferredMessagesOf(bytes, range)) || decoded(bytes),
  );
  return { messages, next };
}

export function notRead(partition: TopicPartition, reason: string, retriable = true): SendonceError {
  return new SendonceError(`Cannot read ${nameOf(partition)}: ${reason}.`, { code: 'FETCH', retriable });
}
