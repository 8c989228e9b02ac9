import type { OngoingError } from '../observe/ongoing-errors.ts';
import { type Blockage, blockageCodeOf } from '../partition/blockage.ts';
import { isBlocked, type PartitionSample } from './stalls.ts';
import type { StandstillCause } from './standstill.ts';

/**
 * The causes for which no blockage is committed. Kafka itself is slow then, and a further commit would hold up the heartbeats behind it.
 */
const ofKafka = new Set<StandstillCause>(['membership', 'commit', 'throttled', 'slow-link', 'no-response']);

/**
 * Returns what the group's commit should tell `sendonce status` about a partition, or `null` unless the partition is blocked, or is paused
 * with records waiting.
 */
export function blockageOf(
  sample: PartitionSample,
  ongoing: OngoingError | undefined,
  nowMs: number,
  wallClockMs: number,
): Blockage | null {
  const { standstill, position } = sample;
  if (standstill === null || position < 0 || ofKafka.has(standstill.cause)) return null;
  const { cause } = standstill;
  if (cause !== 'paused' && !isBlocked(sample, nowMs)) return null;
  const failure = cause === 'error' ? ongoing : undefined;
  return {
    cause,
    code: failure === undefined ? null : blockageCodeOf(failure.error),
    offset: Math.max(position, Number(failure?.offset ?? 0)),
    sinceMs: Math.max(0, Math.round(wallClockMs - (nowMs - standstill.sinceMs))),
  };
}
