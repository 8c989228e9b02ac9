import type { BatchNumbers } from '../system/events.ts';
import type { Timeline, TimelineEntry } from './timeline.ts';
import { batchName } from './words.ts';

/** Entries of batches that are not settled: five for each partition and producer, and those that were split or renumbered. */
const entriesMax = 200;

/** A batch as both sides name it: the producer that sends it, and the broker that is sent it. */
export type NamedBatch = Pick<BatchNumbers, 'partition' | 'producerId' | 'epoch' | 'baseSequence' | 'recordCount'>;

/** Keeps a timeline entry for each batch with which something went wrong. */
export class BatchHistory {
  readonly #timeline: Timeline;
  readonly #entries = new Map<string, TimelineEntry>();

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  /** Begins the batch's entry, or continues with it. */
  record(batch: NamedBatch, part: string): void {
    const entry = this.#entries.get(keyOf(batch));
    if (entry !== undefined) {
      entry.add(part);
      return;
    }
    const started = this.#timeline.record(batchName(batch));
    started.add(part);
    this.#entries.set(keyOf(batch), started);
    for (const [key] of this.#entries) {
      if (this.#entries.size <= entriesMax) break;
      this.#entries.delete(key);
    }
  }

  /** Continues with the batch's entry, if it has one. */
  extend(batch: NamedBatch, part: string): void {
    this.#entries.get(keyOf(batch))?.add(part);
  }

  end(batch: NamedBatch, part: string): void {
    this.extend(batch, part);
    this.#entries.delete(keyOf(batch));
  }
}

function keyOf({ partition, producerId, epoch, baseSequence }: NamedBatch): string {
  return `${partition}/${producerId}/${epoch}/${baseSequence}`;
}
