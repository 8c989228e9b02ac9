import type { ConsumedMessage, LogPosition, MessageSource, TopicPartition } from '../model/message.ts';
import { type Failed, isCommittable, type Outcome } from '../model/outcome.ts';
import type { NextOffset } from '../model/store.ts';
import type { Compared } from './repeats.ts';

/** A message together with the key, fingerprint and note that were read from it. */
export interface Entry<M> extends Compared {
  readonly message: M & ConsumedMessage;
  /** The message's index in the batch that the caller submitted. */
  readonly index: number;
  /** The batch's later messages with the same key, in their order. Only {@link groupByKey} finds any. */
  readonly repeats: readonly Entry<M>[];
}

/** The result of reading a submitted message: its entry, or the failed outcome if its key could not be read. */
export type Read<M> = Entry<M> | Failed;

/** The first message with a given key in a batch. */
export type KeyGroup<M> = Entry<M>;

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
  const entries = reads.filter(isEntry);
  if (entries.length === 1) return entries;
  const byKey = Map.groupBy(entries, ({ key }) => key.toString('latin1'));
  // Latin-1 strings sort in the same order as the keys' bytes.
  const names = order === 'by-key' ? [...byKey.keys()].sort() : [...byKey.keys()];
  return names.map((name) => {
    const same = byKey.get(name)!;
    return same.length === 1 ? same[0]! : { ...same[0]!, repeats: same.slice(1) };
  });
}

/** Sorts groups into the order of their messages. Handlers see messages in that order, whatever order the keys were claimed in. */
export function inMessageOrder<M>(groups: readonly KeyGroup<M>[]): readonly KeyGroup<M>[] {
  return groups.length < 2 ? groups : groups.toSorted((a, b) => a.index - b.index);
}

/**
 * Returns the offset from which each partition would resume: the one after the last message that precedes the first without a committable outcome.
 * Ignores messages without a topic, partition and offset.
 */
export function nextOffsets(
  sources: readonly (MessageSource | Failed)[],
  outcomes: readonly (Outcome | undefined)[],
  at: TopicPartition | undefined,
): NextOffset[] {
  const inOrder: { source: LogPosition; outcome: Outcome | undefined }[] = [];
  sources.forEach((source, index) => {
    if (!('status' in source) && source.topic !== null && source.partition !== null && source.offset !== null)
      inOrder.push({ source: source as LogPosition, outcome: outcomes[index] });
  });
  // Partitions are sorted, as keys are, so that transactions that update the same offset rows cannot deadlock.
  if (inOrder.length > 1)
    inOrder.sort((a, b) => comparePartitions(a.source, b.source) || Number(a.source.offset - b.source.offset));
  const offsets: NextOffset[] = [];
  let stoppedAt: LogPosition | undefined;
  for (const { source, outcome } of inOrder) {
    if (outcome === undefined || !isCommittable(outcome)) stoppedAt = source;
    if (stoppedAt !== undefined && comparePartitions(stoppedAt, source) === 0) continue;
    const { topic, partition, offset } = source;
    const earlier = offsets.length > 0 && comparePartitions(offsets.at(-1)!, source) === 0 ? offsets.pop() : undefined;
    offsets.push({
      topic,
      topicId: (topic === at?.topic ? at.topicId : null) ?? null,
      partition,
      nextOffset: offset + 1n,
      reader: at?.reader ?? null,
      processedFrom: earlier?.processedFrom ?? (outcome?.status === 'processed' ? offset : null),
      expectedOffset: topic === at?.topic && partition === at.partition ? at.expectedOffset : undefined,
    });
  }
  return offsets;
}

function comparePartitions(a: Pick<LogPosition, 'topic' | 'partition'>, b: LogPosition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1;
}
