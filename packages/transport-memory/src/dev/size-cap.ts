/**
 * Bounds the development broker's memory without losing an event.
 *
 * Beyond `keptBytes`, it deletes events that all of their topic's groups have read. The others stay, so they can reach `maxBytes`. Sends to
 * the largest topics are then refused. The smaller topics still take events, so that consumers can work off the backlog.
 */
import type { BrokerContext } from '../broker/broker.ts';
import { isInternal } from '../config/internal-topics.ts';
import type { LogBatch } from '../log/log-batch.ts';
import type { Partition } from '../replication/partition.ts';
import { type Reader, readersOf, readTo } from './readers.ts';

export interface SizeLimits {
  readonly keptBytes: number;
  readonly maxBytes: number;
}

/** The objects that describe a batch take about this much memory, which is more than a small batch itself. */
export const batchOverheadBytes = 512;

function weightOf(partition: Partition): number {
  const { log } = partition.shown.replica;
  return log.sizeBytes + log.batchCount * batchOverheadBytes;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/** Returns the largest share such that the sizes add up to at most `total` if each is cut to it, or `Infinity` if they already do. */
export function shareOf(sizes: readonly number[], total: number): number {
  let left = total;
  for (const [index, size] of [...sizes].sort((one, other) => one - other).entries()) {
    const share = left / (sizes.length - index);
    if (size > share) return share;
    left -= size;
  }
  return Number.POSITIVE_INFINITY;
}

export class SizeCap {
  readonly #context: BrokerContext;
  readonly #limits: SizeLimits;

  constructor(context: BrokerContext, limits: SizeLimits) {
    this.#context = context;
    this.#limits = limits;
  }

  /** Deletes the oldest read batches of the largest partitions. So a load test on one topic deletes no history in another. */
  trim(): void {
    const { controller } = this.#context;
    const partitions = this.#topics.flatMap((topic) => controller.partitionsOf(topic));
    const share = shareOf(partitions.map(weightOf), this.#limits.keptBytes);
    for (const partition of partitions) {
      const excessBytes = weightOf(partition) - share;
      if (excessBytes <= 0) continue;
      const readers = this.#readersOf(partition.topic);
      if (!this.#keepsAll(partition.topic, readers))
        deleteOldest(partition, excessBytes, readTo(readers, partition.index));
    }
  }

  /** Returns why a send to the topic is refused, or `null` if there is room. Clients cut the text at 300 characters. */
  refusalOf(topic: string): string | null {
    if (!this.#isFullFor(topic)) return null;
    this.trim();
    if (!this.#isFullFor(topic)) return null;
    return `The development broker is full, and deletes no event that is still needed. Run "sendonce dev --reset", or ${this.#remedyFor(topic)}.`;
  }

  #remedyFor(topic: string): string {
    const readers = this.#readersOf(topic);
    if (this.#keepsAll(topic, readers)) return `delete topic "${topic}", which keeps all of its events`;
    const progressOf = ({ offsets }: Reader): number => sum([...offsets.values()]);
    const [slowest] = readers.toSorted((one, other) => progressOf(one) - progressOf(other));
    return slowest === undefined
      ? `let a group read topic "${topic}", or set its retention.bytes`
      : `let group "${slowest.groupId}" read topic "${topic}"`;
  }

  #isFullFor(topic: string): boolean {
    const sizeOf = (name: string): number => sum(this.#context.controller.partitionsOf(name).map(weightOf));
    return sizeOf(topic) > shareOf(this.#topics.map(sizeOf), this.#limits.maxBytes);
  }

  /** Whether even read events are still needed, as compacted state and dead letters are. */
  #keepsAll(topic: string, readers: readonly Reader[]): boolean {
    const { controller } = this.#context;
    return (
      !controller.partition(topic, 0)!.shown.replica.config.isDeletable ||
      controller.topic(topic)!.configs.get('retention.ms') === '-1' ||
      readers.some(({ leavesGaps }) => leavesGaps)
    );
  }

  #readersOf(topic: string): Reader[] {
    const { controller, groups } = this.#context;
    return readersOf(groups.shards(), topic, controller.topicId(topic)!);
  }

  get #topics(): string[] {
    return this.#context.controller.topicNames.filter((topic) => !isInternal(topic));
  }
}

function deleteOldest(partition: Partition, excessBytes: number, upTo: number): void {
  const { log } = partition.shown.replica;
  // A log frees only whole segments, so it may still hold batches from before its start.
  const deleted: LogBatch[] = [];
  let left = excessBytes;
  for (const batch of log.batchesFrom(0)) {
    // The newest batch stays, since it holds its producer's sequence number.
    const mayGo = batch.nextOffset <= upTo && batch.nextOffset < log.logEndOffset;
    if (batch.nextOffset > log.logStartOffset && (left <= 0 || !mayGo)) break;
    left -= batch.sizeBytes + batchOverheadBytes;
    deleted.push(batch);
  }
  if (deleted.length === 0) return;
  partition.deleteRecordsBefore(deleted.at(-1)!.nextOffset);
  const unfreed = [...log.batchesFrom(0)].filter(({ nextOffset }) => nextOffset <= log.logStartOffset);
  if (unfreed.length > 0) log.replace(new Map(unfreed.map((batch) => [batch, null])));
}
