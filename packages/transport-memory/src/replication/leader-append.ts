import { headerAt, placeBatch, type RecordBatchHeader, writeBatchCrc } from '@sendonce/kafka-protocol/record-batch';
import type { ProfileRules } from '../config/profile.ts';
import { type BatchFault, checkBatch, type Decompress, isFault } from '../log/batch-check.ts';
import { hasProducerId, LogBatch, lastSequenceOf } from '../log/log-batch.ts';
import { findRuleViolation } from '../log/record-rules.ts';
import type { Replica } from '../log/replica.ts';
import { validateBatch } from '../log/validation.ts';
import type { PartitionMember } from './partition-member.ts';

export interface LeaderAppendOptions {
  readonly topic: string;
  readonly index: number;
  readonly rules: ProfileRules;
  readonly decompress: Decompress;
}

/** Where and when a batch is appended. */
interface AppendPosition {
  readonly leaderEpoch: number;
  readonly nowMs: number;
  /** Whether the request names a transaction. */
  readonly isInTransaction: boolean;
  /** Whether the log may keep the batch's bytes as they are. */
  readonly isOwned: boolean;
}

// See rule M3.
/** The result of an append, which is all or nothing. */
export type AppendOutcome =
  | { readonly kind: 'stored'; readonly header: RecordBatchHeader; readonly batch: LogBatch; readonly rolled: boolean }
  | {
      readonly kind: 'recognised';
      readonly header: RecordBatchHeader;
      readonly baseOffset: number;
      readonly lastOffset: number;
      readonly timestampMs: number;
    }
  | (BatchFault & {
      readonly kind: 'refused';
      /** Null if the batch is invalid. */
      readonly header: RecordBatchHeader | null;
      readonly expectedSequence: number | null;
    });

const logAppendTimeBit = 0b1000;

// See rules M3, M2 and M4.
/** Validates the batch, checks its sequence numbers and appends it as sent. */
export function appendAsLeader(
  { replica, verifications }: PartitionMember,
  sent: Uint8Array,
  position: AppendPosition,
  options: LeaderAppendOptions,
): AppendOutcome {
  const bytes = Buffer.from(sent.buffer, sent.byteOffset, sent.byteLength);
  const { topic, index: partition, decompress } = options;
  const { config } = replica;
  const header = checkBatch(bytes, { maxMessageBytes: config.maxMessageBytes, decompress }, position.isInTransaction);
  if (isFault(header)) return { kind: 'refused', header: null, ...header, expectedSequence: null };
  const violation = findRuleViolation(bytes, header, decompress, { topic, partition, config, nowMs: position.nowMs });
  if (violation !== null) return { kind: 'refused', header, ...violation, expectedSequence: null };
  if (hasProducerId(header)) {
    const entry = replica.findProducer(header.producerId);
    const validation = validateBatch(
      entry,
      {
        producerEpoch: header.producerEpoch,
        baseSequence: header.baseSequence,
        lastSequence: lastSequenceOf(header),
        isTransactional: header.isTransactional,
      },
      options.rules,
    );
    if (validation.kind === 'duplicate') {
      const { baseOffset, lastOffset, timestampMs } = validation.batch;
      return { kind: 'recognised', header, baseOffset, lastOffset, timestampMs };
    }
    const fault = verifications.findFault(entry, header);
    if (fault !== null) return { kind: 'refused', header, ...fault, expectedSequence: null };
    if (validation.kind === 'refuse') return { ...validation, kind: 'refused', header };
    verifications.forget(header.producerId);
  }
  const batch = withOffsets(bytes, header, replica, position);
  return { kind: 'stored', header, batch, rolled: replica.append(batch) };
}

/** The log needs its own bytes: the sender may reuse its buffer after the response. */
function withOffsets(
  sent: Buffer,
  header: RecordBatchHeader,
  { log, spares, config }: Replica,
  { leaderEpoch, nowMs, isOwned }: AppendPosition,
): LogBatch {
  // Copy a small slice, which would otherwise pin a large read buffer.
  const bytes = isOwned && 2 * sent.length > sent.buffer.byteLength ? sent : spares.copyOf(sent);
  placeBatch(bytes, BigInt(log.logEndOffset), leaderEpoch);
  if (config.timestampType === 'LogAppendTime') {
    bytes.writeInt16BE(header.attributes | logAppendTimeBit, headerAt.attributes);
    bytes.writeBigInt64BE(BigInt(nowMs), headerAt.maxTimestamp);
    writeBatchCrc(bytes, bytes.length);
  } else if (header.timestampType === 'LogAppendTime') {
    // Only the broker may set the LogAppendTime flag.
    bytes.writeInt16BE(header.attributes & ~logAppendTimeBit, headerAt.attributes);
    writeBatchCrc(bytes, bytes.length);
  }
  return new LogBatch(bytes, nowMs, bytes === sent ? null : spares);
}
