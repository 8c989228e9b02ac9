import type { ClusterView } from '../cluster/cluster-view.ts';
import { positionIn, retryPrefix } from '../failure/dead-letter-record.ts';
import type { DedupOutcome, MessageDeduplicator, ReadPosition } from '../model/deduplicator.ts';
import { shallowCopyOf } from '../model/message.ts';
import type { ResolvedOptions } from '../options.ts';
import { readerOf } from '../partition/reading.ts';
import type { StoreWatch } from '../store/store-watch.ts';
import type { Delivery } from './delivery.ts';
import { listOf, OffsetGuard, type Outcomes } from './offset-guard.ts';

type Mutable<T> = { -readonly [Field in keyof T]: T[Field] };
type Call = (at: ReadPosition) => Promise<Outcomes>;

/**
 * Wraps each call of the deduplicator: tells it where the messages were read, records the call for `health()`, and passes it through the
 * {@link OffsetGuard} if the deduplicator stores offsets.
 */
export class DedupCalls {
  readonly #options: ResolvedOptions;
  readonly #cluster: ClusterView;
  readonly #guard: OffsetGuard | null;

  constructor(
    dedup: MessageDeduplicator<object, object>,
    options: ResolvedOptions,
    cluster: ClusterView,
    storeWatch: StoreWatch,
  ) {
    this.#options = options;
    this.#cluster = cluster;
    this.#guard = dedup.commitsOffsets ? new OffsetGuard(dedup, storeWatch, options.runtime) : null;
  }

  run(delivery: Delivery, call: Call): Promise<readonly DedupOutcome[]> {
    return delivery.partition.handling.inStage('dedup', () => this.start(delivery, call)).then(listOf);
  }

  /** As `run`, for a caller that records the stage `dedup` itself, and so saves each event two promises. */
  start(delivery: Delivery, call: Call): Promise<Outcomes> {
    const at = this.#positionOf(delivery);
    return this.#guard === null ? call(at) : this.#guard.run(delivery.partition, delivery.messages, () => call(at));
  }

  #positionOf({ partition: assigned, messages, following, isFollowingDue, givenUp }: Delivery): ReadPosition {
    const options = this.#options;
    const { topic, partition, topicId, commits, fetching } = assigned;
    const { reading, checkpoint, concurrent } = commits;
    // `reader`, the ID that is stored with the offset, contains the leader epoch of the last message. If an earlier message fails, the
    // stored offset stops there, and the epoch may be later than that offset's own. It still serves to detect a truncation, since it
    // belongs to the same log.
    const reader =
      reading === null
        ? undefined
        : readerOf(reading, options.groupId, fetching.epochs.before(Number(messages.at(-1)!.offset) + 1));
    const expectedOffset = reading === null ? undefined : BigInt(concurrent?.expectedOffset ?? reading.storedTo);
    const canCall = options.runHandler !== undefined && options.handle !== undefined;
    const at: ReadPosition = {
      topic,
      partition,
      topicId,
      originalTopic: undefined,
      reader,
      expectedOffset,
      concurrent: concurrent?.keys,
      checkpoint: concurrent === null ? (checkpoint ?? undefined) : undefined,
      assignment: canCall ? assigned : undefined,
      groupId: canCall ? options.groupId : undefined,
      isGiveUp: givenUp === undefined ? undefined : true,
      isCopied: true,
      pass: assigned.pass,
      // With `decode`, the deduplicator gets a copy of the next message. It keeps that object, and later compares its decoded value to
      // decide whether what it computed in advance still applies. The original gets a decoded value in the meantime, so the deduplicator
      // would wrongly conclude that it had already read that value.
      next: following && options.decode ? shallowCopyOf(following) : following,
      isNextDue: isFollowingDue,
    };
    return withOrigin(at, this.#options, this.#cluster);
  }
}

/** For a partition of a retry topic, adds to `at` how to find a message's original topic and position. Returns `at`. */
export function withOrigin(at: Mutable<ReadPosition>, options: ResolvedOptions, cluster: ClusterView): ReadPosition {
  if (options.delays.some((delay) => delay.topic === at.topic)) {
    at.originalTopic = { header: `${retryPrefix}topic` };
    at.originalPosition = (message) => positionIn(message, retryPrefix, (name) => cluster.topicIdOf(name));
  }
  return at;
}
