import type { ClusterView } from '../cluster/cluster-view.ts';
import { positionBeforeRetryTopic, retryPrefix } from '../failure/dead-letter-record.ts';
import type { DedupOutcome, MessageDeduplicator, ReadPosition } from '../model/deduplicator.ts';
import { readerOf } from '../partition/reading.ts';
import type { StoreWatch } from '../store/store-watch.ts';
import type { Delivery, MiddlewareParts } from './delivery.ts';
import { OffsetGuard } from './offset-guard.ts';

export interface DedupParts extends MiddlewareParts {
  readonly cluster: ClusterView;
  readonly storeWatch: StoreWatch;
}

type Outcomes = Promise<readonly DedupOutcome[]>;

/** Surrounds each call of a deduplicator: says where the messages were read, shows the call to health, and guards stored offsets. */
export class DedupCalls {
  readonly #parts: DedupParts;
  readonly #guard: OffsetGuard | null;

  constructor(dedup: MessageDeduplicator<object, object>, parts: DedupParts) {
    this.#parts = parts;
    this.#guard = dedup.commitsOffsets ? new OffsetGuard(dedup, parts.storeWatch, parts.options.runtime) : null;
  }

  async run(delivery: Delivery, call: (at: ReadPosition) => Outcomes): Outcomes {
    const { partition, messages } = delivery;
    const at = this.#positionOf(delivery);
    partition.handling.enter('dedup');
    try {
      return await (this.#guard === null ? call(at) : this.#guard.run(partition, messages, () => call(at)));
    } finally {
      partition.handling.leave('dedup');
    }
  }

  #positionOf({ partition: { topic, partition, topicId, commits } }: Delivery): ReadPosition {
    const { options, cluster } = this.#parts;
    const { reading } = commits;
    const reader = reading === null ? undefined : readerOf(reading, options.groupId);
    const expectedOffset = reading === null ? undefined : BigInt(reading.storedTo);
    const at = { topic, partition, topicId, originalTopic: undefined, reader, expectedOffset };
    if (!options.delays.some((delay) => delay.topic === topic)) return at;
    return {
      ...at,
      originalTopic: { header: `${retryPrefix}topic` },
      originalPosition: (message) => positionBeforeRetryTopic(message, (name) => cluster.topicIdOf(name)),
    };
  }
}
