import { fieldOf, SendonceError } from '@sendonce/foundation';
import { isForbidden } from '../../../cluster/forbidden.ts';
import { haveOneTopicId } from '../../../cluster/topic-tag.ts';
import { Coordinator } from '../../../group/coordinator.ts';
import type { GroupMetadata } from '../../../model/handler.ts';
import type { ConsumerMessage } from '../../../model/message.ts';
import type { MovedRecord } from '../../../model/moved-record.ts';
import { encodeMetadata } from '../../../partition/commit-metadata.ts';
import { committedOffsets } from '../../../partition/start-offsets.ts';
import { Condition } from '../../../time/condition.ts';
import { notRead } from '../fetch-page.ts';
import { type KafkaAccess, TopicReader } from '../topic-reader.ts';
import { Resolutions, resolutionsTopicOf } from './resolutions.ts';

/**
 * A run that records resolutions appends this to the metadata of its offset commits. It shows that dead letters before the offset may still
 * be open, and that only the resolutions topic says which.
 */
const recordedMark = '; sendonce resolutions';
const longestPauseMs = 512;

/** Reads a dead-letter topic, its resolutions topic, and the offsets of its replay group. resolutions.ts explains these terms. */
export class DeadLetterTopic {
  readonly letters: TopicReader;
  /** The reader of the resolutions topic, which this class calls the log. */
  readonly log: TopicReader;
  readonly #access: KafkaAccess;
  readonly #groupId: string;
  readonly #coordinator: Coordinator;
  #resolutions: Resolutions | undefined;
  #logReadTo = 0;
  #hasLog = false;
  /** Whether the replay group's offsets were committed by a run that records resolutions, so that dead letters before them may be open. */
  #isMarked = false;
  /** Whether a mirror has copied all the marked commits, so that no run has recorded resolutions here yet. */
  #isMirrored = false;
  /** Whether the resolutions topic is known to hold records that this user may not read. */
  #isLogForbidden = false;

  constructor(access: KafkaAccess, topic: string, groupId = `${topic}.return`) {
    this.letters = new TopicReader(access, topic);
    this.log = new TopicReader(access, resolutionsTopicOf(topic));
    this.#access = access;
    this.#groupId = groupId;
    this.#coordinator = new Coordinator(access.transport, groupId, access.runtime);
  }

  /** Whether the resolutions topic could be read. */
  get hasLog(): boolean {
    return this.#hasLog;
  }

  /** A message that says why it is uncertain which dead letters are resolved, or `null` if there is no such uncertainty. */
  get gap(): string | null {
    if (this.#isLogForbidden && !this.#isMarked)
      return `This user needs READ on topic "${this.log.topic}". Without it, resolved dead letters may count as open.`;
    if (this.#hasLog || !this.#isMarked || this.#isMirrored) return null;
    return `Topic "${this.log.topic}" was deleted, or this user needs READ on it. Without it, dead letters before the last resolved one are left out.`;
  }

  /**
   * The group metadata with which a transaction commits the replay group's offsets without joining the group. Joining is avoided because it
   * takes three seconds for a new group.
   */
  get group(): GroupMetadata {
    const offsetMetadata =
      encodeMetadata({ reading: null, initialCount: null, topicTag: this.#topicTag }) + recordedMark;
    return { groupId: this.#groupId, memberId: '', generationId: -1, groupInstanceId: null, offsetMetadata };
  }

  /**
   * Reads the resolutions that were added since the last call. Returns the same object each time, until the dead-letter topic is recreated.
   * With `isStable`, it first waits for other runs' open transactions.
   * @throws {SendonceError} `TOPIC_UNKNOWN`, or `OFFSETS_UNKNOWN` if this user may not describe the replay group.
   */
  async resolutions({ isStable = false } = {}): Promise<Resolutions> {
    const { cluster, topic } = this.letters;
    const partitions = await this.letters.ranges();
    const topicId = cluster.topicIdOf(topic);
    if (this.#resolutions === undefined || this.#resolutions.topicId !== topicId) {
      this.#resolutions = new Resolutions(topic, topicId, this.#groupId);
      this.#logReadTo = 0;
    }
    const resolutions = this.#resolutions;
    // Another replay or discard may commit meanwhile, so the order of the reads matters: the group's offsets, then the resolutions, then
    // the end offsets. That way no committed offset is newer than the resolutions, and no resolution is newer than the end offsets.
    const lookup = { coordinator: this.#coordinator, groupId: this.#groupId, cluster };
    const committed = await this.letters
      .retried(() => committedOffsets(lookup, partitions, { isStable }))
      .catch((cause: unknown) => {
        if (!isForbidden(cause, 'group')) throw cause;
        const what = `This user needs DESCRIBE on group "${this.#groupId}", whose offsets say which dead letters are resolved.`;
        throw new SendonceError(what, { code: 'OFFSETS_UNKNOWN', cause });
      });
    const offsets = [...committed.values()];
    const marked = offsets.filter(({ metadata }) => metadata?.endsWith(recordedMark));
    const ownTag = this.#topicTag;
    const mirrored = marked.filter(({ topicTag }) => topicTag && ownTag && !haveOneTopicId(topicTag, ownTag));
    this.#isMarked = marked.length > 0;
    this.#isMirrored = this.#isMarked && mirrored.length === marked.length;
    this.#hasLog = await this.#readLog(resolutions, isStable);
    resolutions.update(
      await this.letters.ranges(),
      new Map(offsets.map((each) => [each.partition, each.offset])),
      mirrored.map(({ partition }) => partition),
    );
    return resolutions;
  }

  /** Returns a message that says what a mirror has left uncertain, or `null` once nothing is. Reads nothing unless the topic is a mirror. */
  async mirrorNotice(resolutions: Resolutions): Promise<string | null> {
    const what = `Topic "${this.letters.topic}" is a mirror. Its dead letters may have been replayed or discarded in the other cluster, even some that count as open.`;
    for (const range of resolutions.unknownRanges)
      for await (const page of this.letters.pages([range], { isDeferred: true }))
        if (page.some((letter) => resolutions.isUnknown(letter)))
          return `${what} "sendonce dead-letters" replays or discards those of unknown state only with --unknown.`;
    return this.#isMirrored ? what : null;
  }

  /** Yields the dead letters that are neither replayed nor discarded, a fetch at a time. */
  async *open(resolutions: Resolutions): AsyncGenerator<ConsumerMessage[]> {
    for await (const page of this.letters.pages(resolutions.openRanges, { isDeferred: true }))
      yield page.filter((letter) => resolutions.of(letter) === null);
  }

  /**
   * Whether this record, which our open transaction has just written, directly follows what we have read of the resolutions topic. If it
   * does not, another run has written in between, and may have resolved the same dead letters.
   */
  async isNext({ value }: MovedRecord): Promise<boolean> {
    const rest = { topic: this.log.topic, partition: 0, from: this.#logReadTo, to: Number.POSITIVE_INFINITY };
    for await (const [first] of this.log.pages([rest], { readsUncommitted: true }))
      if (first !== undefined) return first.value?.equals(value!) === true;
    return false;
  }

  get #topicTag(): string | null {
    return this.letters.cluster.incarnationOf(this.letters.topic)?.tag ?? null;
  }

  async #readLog(resolutions: Resolutions, isStable: boolean): Promise<boolean> {
    this.#isLogForbidden = false;
    try {
      const range = (await this.log.ranges(isStable ? 'read_uncommitted' : 'read_committed'))[0]!;
      for (let pauseMs = 2; isStable && (await this.log.ranges())[0]!.to < range.to; pauseMs *= 2) {
        if (pauseMs > longestPauseMs) this.#access.onRetry?.(notRead(range, 'another run has an open transaction'));
        await new Condition(this.#access.runtime).wait(Math.min(pauseMs, longestPauseMs));
      }
      await resolutions.readAll(this.log.pages([{ ...range, from: Math.max(range.from, this.#logReadTo) }]));
      this.#logReadTo = range.to;
      return true;
    } catch (error) {
      this.#isLogForbidden = fieldOf(error, 'code') === 'FETCH' && isForbidden(error);
      if (fieldOf(error, 'code') === 'TOPIC_UNKNOWN' || isForbidden(error)) return false;
      throw error;
    }
  }
}
