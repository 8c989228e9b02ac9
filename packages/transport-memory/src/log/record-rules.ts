import { realTimeMs } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { batchHeaderBytes, headerAt, type RecordBatchHeader } from '@sendonce/kafka-protocol/record-batch';
import type { LogConfig } from '../config/cluster-configs.ts';
import { type BatchFault, type Decompress, recordsOf } from './batch-check.ts';

const { INVALID_RECORD, INVALID_TIMESTAMP } = protocolErrorCodes;
const noTimestamp = -1;
/** How long ago a real clock may have given a record its timestamp. */
const realAgeMaxMs = 3_600_000;

/** The partition that a batch is appended to, and when. */
export interface Destination {
  readonly topic: string;
  readonly partition: number;
  readonly config: LogConfig;
  readonly nowMs: number;
}

/** An injected error about records applies to all of them, so that a client does not retry the others. */
export function namingAllRecords(errorCode: number, batch: Uint8Array): Pick<BatchFault, 'recordErrors'> {
  if ((errorCode !== INVALID_RECORD && errorCode !== INVALID_TIMESTAMP) || batch.length < batchHeaderBytes) return {};
  // The count is the client's claim.
  const length = Math.min(Buffer.from(batch).readInt32BE(headerAt.recordCount), 1_000_000);
  return { recordErrors: Array.from({ length }, (_, batchIndex) => ({ batchIndex, message: 'Injected fault' })) };
}

/**
 * Fake timers or a simulated runtime may put the broker's clock in the past. Postgres, which stamps an outbox's events, and other processes
 * keep the real time, and their records are then not from the future.
 */
function isRealTime(timestampMs: number, { timestampAfterMaxMs }: LogConfig): boolean {
  const ageMs = realTimeMs() - timestampMs;
  return ageMs >= -timestampAfterMaxMs && ageMs <= realAgeMaxMs;
}

/** Checks a well-formed batch against its topic's configs: compaction needs keys, and timestamps have limits. */
export function findRuleViolation(
  bytes: Buffer,
  header: RecordBatchHeader,
  decompress: Decompress,
  { topic, partition, config, nowMs }: Destination,
): BatchFault | null {
  const isTimed = config.timestampType === 'CreateTime';
  const fromMs = nowMs - config.timestampBeforeMaxMs;
  const toMs = nowMs + config.timestampAfterMaxMs;
  // With the default configs, the header suffices.
  if (!config.isCompacted && !(isTimed && (Number.isFinite(fromMs) || header.maxTimestampMs > toMs))) return null;
  let hasInvalidTimestamp = false;
  const recordErrors = recordsOf(bytes, header, decompress).flatMap(({ key, timestampDeltaMs }, batchIndex) => {
    if (config.isCompacted && key === null)
      return {
        batchIndex,
        message: `Compacted topic cannot accept message without key in topic partition ${topic}-${partition}`,
      };
    const timestampMs = header.baseTimestampMs + timestampDeltaMs;
    if (!isTimed || timestampMs === noTimestamp) return [];
    if (timestampMs >= fromMs && (timestampMs <= toMs || isRealTime(timestampMs, config))) return [];
    hasInvalidTimestamp = true;
    return {
      batchIndex,
      message: `Timestamp ${timestampMs} of message with offset ${batchIndex} is out of range. The timestamp should be within [${fromMs}, ${toMs}]`,
    };
  });
  if (recordErrors.length === 0) return null;
  const rejected = 'One or more records have been rejected due to';
  if (hasInvalidTimestamp)
    return { errorCode: INVALID_TIMESTAMP, reason: `${rejected} invalid timestamp`, recordErrors };
  const first = recordErrors
    .slice(0, 3)
    .map(({ batchIndex, message }) => `RecordError(batchIndex=${batchIndex}, message='${message}')`);
  return {
    errorCode: INVALID_RECORD,
    reason: `${rejected} ${recordErrors.length} record errors in total, and only showing the first three errors at most: [${first.join(', ')}]`,
    recordErrors,
  };
}
