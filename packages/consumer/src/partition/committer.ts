import { offsetCommit } from '@sendonce/kafka-protocol';
import { type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { Coordinator } from '../group/coordinator.ts';
import { type GroupAction, groupActionFor, groupErrorText } from '../group/group-errors.ts';
import type { MemberState } from '../group/group-member.ts';
import { groupByTopic, nameOf } from '../model/topic-partition.ts';
import type { Troubles } from '../observe/troubles.ts';
import { Alarm } from '../time/alarm.ts';
import { encodeMetadata } from './commit-metadata.ts';
import type { Partition } from './partition.ts';

/** Who this consumer is in its group. A commit says so, and counts only as long as it is true. */
export interface Identity {
  readonly memberId: string;
  readonly generation: number;
  readonly groupInstanceId: string | null;
  readonly state: MemberState;
}

const place = 'committing';
/** A rebalance takes a moment, and during it the group takes no commits. */
const patienceMs = 10_000;

/**
 * Commits how far each partition is handled (rule H2): at once when nothing was committed for `intervalMs`, and else when that is over. One
 * request at a time, so that an older one never comes after a newer one.
 * With an interval of `null` it commits nothing.
 */
export class Committer {
  readonly #coordinator: Coordinator;
  readonly #groupId: string;
  readonly #identity: Identity;
  readonly #intervalMs: number | null;
  readonly #runtime: Runtime;
  readonly #troubles: Troubles;
  readonly #partitions: ReadonlyMap<string, Partition>;
  readonly #alarm: Alarm;
  #committing: Promise<GroupAction> | null = null;
  #lastMs = Number.NEGATIVE_INFINITY;
  #isScheduled = false;

  constructor(
    coordinator: Coordinator,
    groupId: string,
    identity: Identity,
    intervalMs: number | null,
    runtime: Runtime,
    troubles: Troubles,
    partitions: ReadonlyMap<string, Partition>,
  ) {
    this.#coordinator = coordinator;
    this.#groupId = groupId;
    this.#identity = identity;
    this.#intervalMs = intervalMs;
    this.#runtime = runtime;
    this.#troubles = troubles;
    this.#partitions = partitions;
    this.#alarm = new Alarm(runtime);
  }

  /** There may be something to commit. Called for each message, so it costs nothing while a commit is planned. */
  schedule(): void {
    if (!this.#isScheduled && this.#intervalMs !== null) this.#commitSoon(this.#intervalMs);
  }

  /** Commits what is handled of these now. Resolves with what the group said of it. Never rejects. */
  async commit(partitions: readonly Partition[]): Promise<GroupAction> {
    if (this.#intervalMs === null) return 'fine';
    while (this.#committing !== null) await this.#committing;
    const dirty = partitions.filter(({ isDirty }) => isDirty);
    if (dirty.length === 0) {
      this.#troubles.ended(place);
      return 'fine';
    }
    for (const partition of dirty) partition.isCommitting = true;
    this.#committing = this.#send(dirty);
    const action = await this.#committing;
    this.#committing = null;
    for (const partition of dirty) {
      partition.isCommitting = false;
      if (partition.isInTransactions !== false) partition.alarm.ring();
    }
    this.#lastMs = this.#runtime.monotonicMs();
    return action;
  }

  /** Whoever waits for the next commit goes on. */
  close(): void {
    this.#alarm.ring();
  }

  async #commitSoon(intervalMs: number): Promise<void> {
    this.#isScheduled = true;
    const waitMs = this.#lastMs + intervalMs - this.#runtime.monotonicMs();
    if (waitMs > 0) await this.#alarm.wait(waitMs);
    else await new Promise<void>((resolve) => this.#runtime.endOfTurn(resolve));
    this.#isScheduled = false;
    await this.commit([...this.#partitions.values()]);
    if ([...this.#partitions.values()].some(({ isDirty }) => isDirty)) this.schedule();
  }

  async #send(partitions: readonly Partition[]): Promise<GroupAction> {
    const { memberId, generation, groupInstanceId } = this.#identity;
    // Outside the group it would count as anybody's, as soon as no member is left.
    if (generation < 0) return 'lost';
    const offsets = new Map(
      partitions.map((partition) => [
        partition.name,
        { partition, to: partition.handledTo, reading: partition.reading },
      ]),
    );
    let worst: GroupAction = 'fine';
    try {
      const { body } = await this.#coordinator.ask(
        offsetCommit,
        {
          groupId: this.#groupId,
          memberId,
          groupInstanceId,
          generationIdOrMemberEpoch: generation,
          topics: groupByTopic(partitions).map(({ topic, partitions: members }) => ({
            name: topic,
            partitions: members.map(({ partition, handledTo, epochs, reading, initialCount }) => ({
              partitionIndex: partition,
              committedOffset: BigInt(handledTo),
              committedLeaderEpoch: epochs.before(handledTo),
              committedMetadata: encodeMetadata({ reading, initialCount }),
            })),
          })),
        },
        { versions: { min: 2, max: 9 } },
      );
      for (const { name, partitions: members } of body.topics) {
        for (const { partitionIndex, errorCode } of members) {
          const partitionName = nameOf({ topic: name, partition: partitionIndex });
          const committed = offsets.get(partitionName);
          if (committed === undefined) continue;
          // An answer that goes on about the same partition is listened to once.
          offsets.delete(partitionName);
          const action = groupActionFor(errorCode);
          if (action === 'fine') {
            // After a seek meanwhile the group has yet to hear of the new reading, also where the offset is the same.
            if (committed.partition.reading === committed.reading) committed.partition.committedTo = committed.to;
            continue;
          }
          worst = action;
          if (action === 'move') this.#coordinator.forget();
          this.#troubles.failed(
            place,
            new SendonceError(groupErrorText(errorCode), { code: 'COMMIT', retriable: true }),
            patienceMs,
          );
        }
      }
      if (worst === 'fine') this.#troubles.ended(place);
      // While it joins, the group may be a generation ahead of what this member has heard. Only the answer to that says whether it is still in.
      const isDealtAnew = this.#identity.state !== 'stable' || this.#identity.generation !== generation;
      return worst === 'lost' && isDealtAnew ? 'rejoin' : worst;
    } catch (error) {
      this.#troubles.failed(place, error, patienceMs);
      return 'again';
    }
  }
}
