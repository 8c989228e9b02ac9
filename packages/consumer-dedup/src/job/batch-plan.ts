import type { ConsumedMessage, LogPosition, MessageSource, TopicPartition } from '../model/message.ts';
import { type Failed, type FailureReason, isCommittable, type Outcome } from '../model/outcome.ts';
import type { NextOffset, StoredRecord } from '../model/store.ts';
import { type Compared, repeatOf } from './repeats.ts';

/** A message together with the key, fingerprint and note that were read from it. */
export interface Entry<M> extends Compared {
  readonly message: M & ConsumedMessage;
  /** The message's index in the batch that the caller submitted. */
  readonly index: number;
}

/** The result of reading a submitted message: its entry, or the failed outcome if its key could not be read. */
export type Read<M> = Entry<M> | Failed;

/** The first message with a given key in a batch, together with the later messages that have the same key, in their order. */
export interface KeyGroup<M> extends Entry<M> {
  readonly repeats: readonly Entry<M>[];
}

export function isEntry<M>(read: Read<M>): read is Entry<M> {
  return !('status' in read);
}

// See rule D5, and the regression cases R5 and R6.
/**
 * Returns one group per distinct key, so that each key is claimed once. `by-key` sorts the groups, for transactions, whose claims wait for
 * a key while they hold others: if all transactions lock keys in the same order, they cannot deadlock. The regression cases are in
 * `testing/lease-cases.ts`.
 */
export function groupByKey<M>(reads: readonly Read<M>[], order: 'by-message' | 'by-key'): KeyGroup<M>[] {
  if (reads.length === 1) return reads.filter(isEntry).map(groupOf);
  const groups = new Map<string, GrowingGroup<M>>();
  for (const read of reads) {
    if (!isEntry(read)) continue;
    const name = read.key.toString('latin1');
    const group = groups.get(name);
    if (group === undefined) groups.set(name, groupOf(read));
    else group.repeats.push(read);
  }
  if (order === 'by-message') return Array.from(groups.values());
  // Latin-1 strings sort in the same order as the keys' bytes.
  return Array.from(groups.keys())
    .sort()
    .map((name) => groups.get(name)!);
}

interface GrowingGroup<M> extends Entry<M> {
  readonly repeats: Entry<M>[];
}

function groupOf<M>(entry: Entry<M>): GrowingGroup<M> {
  // The fields are copied one by one, because an object spread would cost more than all the rest of the grouping.
  const { message, index, key, businessKey, formerKey, fingerprint, source, note, compared, sharedKeys } = entry;
  return { message, index, key, businessKey, formerKey, fingerprint, source, note, compared, sharedKeys, repeats: [] };
}

/** What has become of the first message with a key. The outcomes of later messages with that key are derived from it. */
export interface GroupOutcome<R> {
  readonly outcome: Outcome<R>;
  /**
   * The record that later messages with the same key are compared with; `null` if the key was not
   * processed.
   */
  readonly record: StoredRecord | null;
}

/** The outcomes that are known so far in one `process` or `processBatch` call, by key group. */
export type Found<M, R> = Map<KeyGroup<M>, GroupOutcome<R>>;

export function failed<M>(
  { businessKey: key }: KeyGroup<M>,
  reason: FailureReason,
  error: unknown,
): GroupOutcome<never> {
  return { outcome: { status: 'failed', key, reason, error }, record: null };
}

/** Sorts groups into the order of their messages. Handlers see messages in that order, whatever order the keys were claimed in. */
export function inMessageOrder<M>(groups: readonly KeyGroup<M>[]): readonly KeyGroup<M>[] {
  return groups.length < 2 ? groups : groups.toSorted((a, b) => a.index - b.index);
}

// See rule D5 (sorted claims, one for each idempotency key).
/**
 * Returns one outcome per submitted message, in order. A message with the same key as an earlier one in the batch is a duplicate or a
 * conflict, depending on the key's stored record. If the key was not processed, all its messages share the first one's outcome.
 */
export function spread<M, R>(
  reads: readonly Read<M>[],
  groups: readonly KeyGroup<M>[],
  found: ReadonlyMap<KeyGroup<M>, GroupOutcome<R>>,
): Outcome<R>[] {
  const outcomes = reads.map((read) => (isEntry(read) ? null : read)) as Outcome<R>[];
  for (const group of groups) {
    const { outcome, record } = found.get(group)!;
    outcomes[group.index] = outcome;
    for (const repeat of group.repeats) {
      outcomes[repeat.index] = record === null ? outcome : repeatOf(repeat, record);
    }
  }
  return outcomes;
}

/**
 * Returns the offset from which each partition would resume: the one after the last message that precedes the first uncommittable outcome.
 * Ignores messages without a topic, partition and offset.
 */
export function nextOffsets(
  sources: readonly (MessageSource | Failed)[],
  outcomes: readonly Outcome[],
  at: TopicPartition | undefined,
): NextOffset[] {
  const inOrder: { source: LogPosition; outcome: Outcome }[] = [];
  sources.forEach((source, index) => {
    if (!('status' in source) && source.topic !== null && source.partition !== null && source.offset !== null)
      inOrder.push({ source: source as LogPosition, outcome: outcomes[index]! });
  });
  // Partitions are sorted, as keys are, so that transactions that update the same offset rows cannot deadlock.
  if (inOrder.length > 1)
    inOrder.sort((a, b) => comparePartitions(a.source, b.source) || Number(a.source.offset - b.source.offset));
  const offsets: NextOffset[] = [];
  let stoppedAt: LogPosition | undefined;
  for (const { source, outcome } of inOrder) {
    if (!isCommittable(outcome)) stoppedAt = source;
    if (stoppedAt !== undefined && comparePartitions(stoppedAt, source) === 0) continue;
    const { topic, partition, offset } = source;
    const earlier = offsets.length > 0 && comparePartitions(offsets.at(-1)!, source) === 0 ? offsets.pop() : undefined;
    offsets.push({
      topic,
      topicId: (topic === at?.topic ? at.topicId : null) ?? null,
      partition,
      nextOffset: offset + 1n,
      reader: at?.reader ?? null,
      processedFrom: earlier?.processedFrom ?? (outcome.status === 'processed' ? offset : null),
      expectedOffset: topic === at?.topic && partition === at.partition ? at.expectedOffset : undefined,
    });
  }
  return offsets;
}

function comparePartitions(a: Pick<LogPosition, 'topic' | 'partition'>, b: LogPosition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1;
}
