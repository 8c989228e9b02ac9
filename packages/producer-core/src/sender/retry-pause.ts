import { backoffMs } from '@sendonce/foundation';
import type { Partition } from '../partition/partition.ts';
import { markersPauseMs } from '../protocol/reply-table.ts';
import type { SenderPorts } from './sender-ports.ts';

/** A short backoff, since nothing failed: the previous transaction's marker is not written yet. */
export function pauseForMarkers(partition: Partition, { deadlines }: SenderPorts, nowMs: number): void {
  partition.retryAtMs = Math.max(partition.retryAtMs, nowMs + markersPauseMs);
  deadlines.set(partition.retry, partition.retryAtMs);
}

/** The backoff before a partition's next attempt. Attempts that fail together count as one failure. */
export function pauseBeforeRetry(partition: Partition, { deadlines, options }: SenderPorts, nowMs: number): void {
  if (nowMs < partition.retryAtMs) return;
  partition.failures++;
  partition.retryAtMs = nowMs + backoffMs(options, partition.failures, options.runtime.random());
  deadlines.set(partition.retry, partition.retryAtMs);
}
