import type { BatchNumbers } from '../system/events.ts';
import type { Story, Timeline } from './timeline.ts';
import { batchName } from './words.ts';

/** Stories of batches that are not settled: five for each partition and producer, and those that were split or renumbered. */
const storiesMax = 200;

/** A batch as both sides name it: the producer that sends it, and the broker that is sent it. */
export type NamedBatch = Pick<BatchNumbers, 'partition' | 'producerId' | 'epoch' | 'baseSequence' | 'recordCount'>;

/** Tells of each batch with which something went wrong, and only of those. */
export class BatchStories {
  readonly #timeline: Timeline;
  readonly #stories = new Map<string, Story>();

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  /** Begins the batch's story, or continues with it. */
  tell(batch: NamedBatch, part: string): void {
    const story = this.#stories.get(keyOf(batch));
    if (story !== undefined) {
      story.add(part);
      return;
    }
    const begun = this.#timeline.tell(batchName(batch));
    begun.add(part);
    this.#stories.set(keyOf(batch), begun);
    for (const [key] of this.#stories) {
      if (this.#stories.size <= storiesMax) break;
      this.#stories.delete(key);
    }
  }

  /** Continues with the batch's story, if it has one. */
  extend(batch: NamedBatch, part: string): void {
    this.#stories.get(keyOf(batch))?.add(part);
  }

  end(batch: NamedBatch, part: string): void {
    this.extend(batch, part);
    this.#stories.delete(keyOf(batch));
  }
}

function keyOf({ partition, producerId, epoch, baseSequence }: NamedBatch): string {
  return `${partition}/${producerId}/${epoch}/${baseSequence}`;
}
