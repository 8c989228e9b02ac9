import { messageOf } from '@sendonce/foundation';
import { isForbidden } from '../../../cluster/forbidden.ts';
import { nameOf, type TopicPartition } from '../../../model/topic-partition.ts';
import type { GroupOffset } from '../../../partition/start-offsets.ts';
import { type Members, membersOf, offsetsOfGroup, type Reader, readersByTopic } from '../topic-groups.ts';
import type { KafkaAccess, TopicReader } from '../topic-reader.ts';

/** What Kafka shows of a group that a replay is for. */
export interface TargetGroup {
  readonly members: Members;
  /** The group's committed offsets, by partition name. */
  readonly offsets: ReadonlyMap<string, GroupOffset>;
}

/** Describes the groups that replays are for, and lists the readers of their topics, each once in a run. */
export class TargetGroups {
  readonly #access: KafkaAccess;
  readonly #reader: TopicReader;
  readonly #groups = new Map<string, TargetGroup | string>();
  #readers: Promise<ReadonlyMap<string, readonly Reader[]> | string> | undefined;

  /** `reader` only retries the requests. */
  constructor(access: KafkaAccess, reader: TopicReader) {
    this.#access = access;
    this.#reader = reader;
  }

  /** If the group cannot be described, returns a sentence that says why. */
  async describe(groupId: string): Promise<TargetGroup | string> {
    if (!this.#groups.has(groupId)) this.#groups.set(groupId, await this.#request(groupId));
    return this.#groups.get(groupId)!;
  }

  /** If the groups cannot be listed, returns a sentence that says why. */
  async readersOf(topic: string): Promise<readonly Reader[] | string> {
    this.#readers ??= this.#reader
      .retried(() => readersByTopic(this.#access, topic))
      .catch((error: unknown) => this.#reasonOf(error));
    const readers = await this.#readers;
    return typeof readers === 'string' ? readers : (readers.get(topic) ?? []);
  }

  /** Whether the group was described, and had no offset in this partition then. */
  hadNoOffset(groupId: string, partition: TopicPartition): boolean {
    const group = this.#groups.get(groupId);
    return typeof group === 'object' && !group.offsets.has(nameOf(partition));
  }

  async #request(groupId: string): Promise<TargetGroup | string> {
    try {
      // The members are read first, so that the offsets include the last commit of a member that has just left.
      const members = await this.#reader.retried(() => membersOf(this.#access, groupId));
      return { members, offsets: await this.#reader.retried(() => offsetsOfGroup(this.#access, groupId)) };
    } catch (error) {
      return this.#reasonOf(error);
    }
  }

  #reasonOf(error: unknown): string {
    this.#access.signal?.throwIfAborted();
    return isForbidden(error) ? 'This user needs DESCRIBE on each group and its topics.' : messageOf(error);
  }
}
