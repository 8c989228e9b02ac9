import { headerAt, placeBatch, type RecordBatchHeader, writeBatchCrc } from '@sendonce/producer-core/record-batch';
import type { ProfileRules } from '../config/profile.ts';
import { type BatchCheckOptions, checkBatch, isFault } from '../log/batch-check.ts';
import { hasProducerId, LogBatch, lastSequenceOf } from '../log/log-batch.ts';
import type { Replica } from '../log/replica.ts';
import { validateBatch } from '../log/validation.ts';
import type { PartitionMember } from './partition-member.ts';

export interface LeaderAppendOptions extends BatchCheckOptions {
  readonly rules: ProfileRules;
  /** LogAppendTime: the broker's clock replaces the records' timestamps. */
  readonly timestampType: 'CreateTime' | 'LogAppendTime';
}

/** Where and when a batch is appended. */
interface Place {
  readonly leaderEpoch: number;
  readonly nowMs: number;
  /** Whether the request names a transaction. */
  readonly isInTransaction: boolean;
  /** Whether the log may keep the batch's bytes as they are. */
  readonly isOwned: boolean;
}

/** What became of a batch that reached the leader. Stored or not, it is so as a whole (M3). */
export type AppendOutcome =
  | { readonly kind: 'stored'; readonly header: RecordBatchHeader; readonly batch: LogBatch; readonly rolled: boolean }
  | {
      readonly kind: 'recognised';
      readonly header: RecordBatchHeader;
      readonly baseOffset: number;
      readonly lastOffset: number;
      readonly timestampMs: number;
    }
  | {
      readonly kind: 'refused';
      /** Null when the bytes are not a sound batch. */
      readonly header: RecordBatchHeader | null;
      readonly errorCode: number;
      readonly reason: string;
      readonly expectedSequence: number | null;
    };

const logAppendTimeBit = 0b1000;

/** The leader's whole decision on one batch: sound (M3), new (M2), then stored as it was sent (M4). */
export function appendAsLeader(
  { replica, verifications }: PartitionMember,
  sent: Uint8Array,
  place: Place,
  options: LeaderAppendOptions,
): AppendOutcome {
  const bytes = Buffer.from(sent.buffer, sent.byteOffset, sent.byteLength);
  const header = checkBatch(bytes, options, place.isInTransaction);
  if (isFault(header)) return { kind: 'refused', header: null, ...header, expectedSequence: null };
  if (hasProducerId(header)) {
    const entry = replica.findProducer(header.producerId);
    const verdict = validateBatch(
      entry,
      {
        producerEpoch: header.producerEpoch,
        baseSequence: header.baseSequence,
        lastSequence: lastSequenceOf(header),
      },
      options.rules,
    );
    if (verdict.kind === 'duplicate') {
      const { baseOffset, lastOffset, timestampMs } = verdict.batch;
      return { kind: 'recognised', header, baseOffset, lastOffset, timestampMs };
    }
    const fault = verifications.findFault(entry, header);
    if (fault !== null) return { kind: 'refused', header, ...fault, expectedSequence: null };
    if (verdict.kind === 'refuse') return { ...verdict, kind: 'refused', header };
    verifications.forget(header.producerId);
  }
  const batch = placed(bytes, header, replica, place, options);
  return { kind: 'stored', header, batch, rolled: replica.append(batch) };
}

/** With bytes of the log's own: the sender may use its buffer again once it has its answer. */
function placed(
  sent: Buffer,
  header: RecordBatchHeader,
  { log, spares }: Replica,
  { leaderEpoch, nowMs, isOwned }: Place,
  { timestampType }: LeaderAppendOptions,
): LogBatch {
  // A small part of what was read from a socket must not keep all of it in memory.
  const bytes = isOwned && 2 * sent.length > sent.buffer.byteLength ? sent : spares.copyOf(sent);
  placeBatch(bytes, BigInt(log.logEndOffset), leaderEpoch);
  if (timestampType === 'LogAppendTime') {
    bytes.writeInt16BE(header.attributes | logAppendTimeBit, headerAt.attributes);
    bytes.writeBigInt64BE(BigInt(nowMs), headerAt.maxTimestamp);
    writeBatchCrc(bytes, bytes.length);
  } else if (header.timestampType === 'LogAppendTime') {
    // A client can't decide that the broker's clock was used.
    bytes.writeInt16BE(header.attributes & ~logAppendTimeBit, headerAt.attributes);
    writeBatchCrc(bytes, bytes.length);
  }
  return new LogBatch(bytes, nowMs, bytes === sent ? null : spares);
}
