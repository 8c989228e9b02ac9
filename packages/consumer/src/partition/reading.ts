import type { Runtime } from '@sendonce/producer-core/transport';
import type { EffectOffset } from '../model/deduplicator.ts';

/**
 * One member's way through a partition, from where it began and without a leap. Where a deduplicator commits offsets, its database and the
 * group's commit both name it: two offsets of one reading have no message between them that lacks its outcome.
 */
export interface Reading {
  readonly id: string;
  /** The offset that the database is known to have reached; 0 for none. With less, it has lost something. */
  storedTo: number;
}

export function newReading(storedTo: number, runtime: Runtime): Reading {
  return { id: Math.floor(runtime.random() * Number.MAX_SAFE_INTEGER).toString(36), storedTo };
}

/** What the database keeps with an offset. */
export function readerOf({ id }: Reading, groupId: string): string {
  return `${id} ${groupId}`;
}

export function isOfGroup({ reader }: EffectOffset, groupId: string): boolean {
  return reader?.slice(reader.indexOf(' ') + 1) === groupId;
}

/** What Kafka keeps with an offset. */
export function metadataOf(reading: Reading | null): string {
  return reading === null ? '' : `sendonce reading ${reading.id} stored ${reading.storedTo}`;
}

/** `null` where somebody else committed: a tool that resets the group, or another client. */
export function readingIn(metadata: string | null): Reading | null {
  const found = /^sendonce reading (\w+) stored (\d{1,16})$/.exec(metadata ?? '');
  return found === null ? null : { id: found[1]!, storedTo: Number(found[2]) };
}
