import { hash } from 'node:crypto';
import type { Runtime } from '@sendonce/producer-core/transport';
import type { EffectOffset } from '../model/deduplicator.ts';

/** What the database of a deduplicator is known to have stored for a partition. It is committed to Kafka, so that the next owner knows it too. */
export interface StoredState {
  /** The offset that the database is known to have reached; 0 for none. With less, it has lost something. */
  storedTo: number;
  /** The database got its first offset so recently that a failover may lose the row altogether. */
  created: Creation | null;
  /** Messages from offset `from` on were processed while the database had the higher offset `to`: losing them raises the stored offset. */
  movedBack: { readonly from: number; readonly to: number } | null;
}

export interface Creation {
  /** The first offset that was processed. */
  readonly offset: number;
  readonly atMs: number;
  /** See {@link namespaceTag}. A renamed namespace has no row either, and has lost nothing. */
  readonly namespace: string;
}

/** A reading as the group's commit names it. */
export interface CommittedReading extends StoredState {
  readonly id: string;
}

/**
 * One member's way through a partition, from where it began and without a leap. Where a deduplicator commits offsets, its database and the
 * group's commit both name it: two offsets of one reading have no message between them that lacks its outcome.
 */
export interface Reading extends CommittedReading {
  readonly startOffset: number;
  /** What the database had from earlier readings. */
  storedBefore: number;
}

export type InheritedState = Pick<StoredState, 'storedTo' | 'created'>;

export function newReading(startOffset: number, before: InheritedState | null, runtime: Runtime): Reading {
  const id = Math.floor(runtime.random() * Number.MAX_SAFE_INTEGER).toString(36);
  const storedTo = before?.storedTo ?? 0;
  return { id, startOffset, storedTo, storedBefore: storedTo, created: before?.created ?? null, movedBack: null };
}

/** A transaction that stored an offset. */
export interface StoredRange {
  readonly firstOffset: number;
  /** The first offset that was not a duplicate. */
  readonly processedFrom: number | null;
  readonly nextOffset: number;
}

/** Follows what the database does with its offset: only a message that is not a duplicate moves it back. */
export function recordStored(
  state: StoredState,
  { firstOffset, processedFrom, nextOffset }: StoredRange,
  namespace: string,
  runtime: Runtime,
): void {
  const { storedTo, movedBack } = state;
  if (storedTo === 0) state.created ??= { offset: firstOffset, atMs: Math.floor(runtime.wallClockMs()), namespace };
  if (processedFrom !== null && processedFrom < storedTo)
    state.movedBack = movedBack ?? { from: processedFrom, to: storedTo };
  state.storedTo = processedFrom === null ? Math.max(storedTo, nextOffset) : nextOffset;
}

/** Short, and safe in commit metadata. */
export function namespaceTag(namespace: string | undefined): string {
  return hash('sha256', namespace ?? '', 'hex').slice(0, 12);
}

/** What the database keeps with an offset. */
export function readerOf({ id }: CommittedReading, groupId: string): string {
  return `${id} ${groupId}`;
}

export function isOfGroup({ reader }: EffectOffset, groupId: string): boolean {
  return reader?.slice(reader.indexOf(' ') + 1) === groupId;
}

/** What Kafka keeps with an offset. Without `created` and `back`, which are rare, this is format 1. */
export function metadataOf(reading: CommittedReading | null): string {
  if (reading === null) return '';
  const { id, storedTo, created, movedBack } = reading;
  const creation = created === null ? '' : ` created ${created.offset} ${created.atMs} ${created.namespace}`;
  const back = movedBack === null ? '' : ` back ${movedBack.from} ${movedBack.to}`;
  return `sendonce reading ${id} stored ${storedTo}${creation}${back}`;
}

const metadataPattern =
  /^sendonce reading (\w+) stored (\d{1,16})(?: created (\d{1,16}) (\d{1,16}) (\w+))?(?: back (\d{1,16}) (\d{1,16}))?$/;

/** `null` where somebody else committed: a tool that resets the group, or another client. */
export function readingIn(metadata: string | null): CommittedReading | null {
  const found = metadataPattern.exec(metadata ?? '');
  if (found === null) return null;
  const [, id, storedTo, offset, atMs, namespace, from, to] = found;
  return {
    id: id!,
    storedTo: Number(storedTo),
    created: namespace === undefined ? null : { offset: Number(offset), atMs: Number(atMs), namespace },
    movedBack: from === undefined ? null : { from: Number(from), to: Number(to) },
  };
}
