import { SendonceError } from '@sendonce/foundation';
import { consumerGroupHeartbeat, protocolErrorCodes } from '@sendonce/kafka-protocol';
import { isUnsupportedApi } from '../cluster/unsupported-api.ts';
import { groupByTopic, nameOf, sanitizedPartitions, type TopicPartition } from '../model/topic-partition.ts';
import { GroupError } from './group-errors.ts';
import {
  areSameTopics,
  type GroupMember,
  type MemberDependencies,
  type MemberState,
  nextState,
} from './group-member.ts';

const idBytes = 16;
/** The special member epochs for joining and leaving. */
const joining = 0;
const leaving = -1;
const leavingTemporarily = -2;

type HeartbeatResponse = ReturnType<typeof consumerGroupHeartbeat.decodeResponse>['body'];
type Assignment = NonNullable<HeartbeatResponse['assignment']>;

/**
 * A group member that uses the consumer protocol (KIP-848): the broker assigns partitions, and any
 * heartbeat response may change the assignment.
 */
export class ConsumerMember implements GroupMember {
  readonly groupProtocol = 'consumer';
  readonly isAssignedByBroker = true;
  readonly keepsPartitions = true;
  readonly assignedCounts: ReadonlyMap<string, number> = new Map();
  readonly memberId: string;
  state: MemberState = 'outside';
  readonly #deps: MemberDependencies;
  #epoch = -1;
  #subscribed: readonly string[] = [];
  /** The partitions that the coordinator last assigned to this member. They are kept here because it sends each assignment only once. */
  #target: Assignment = { topicPartitions: [] };
  /** Whether a heartbeat failed whose response may have carried an assignment. If so, the member joins again to get its full assignment. */
  #mayHaveMissed = false;
  /**
   * Whether a heartbeat has ever got no response. It may still arrive at any time, and take the only response that has a new assignment. So
   * from then on each heartbeat is a full request, whose response always has the assignment.
   */
  #mayBeOvertaken = false;
  /** How many requests of `keepAlive` await their responses. */
  #keepAlives = 0;
  /** Whether the last join left out a topic of the assignment, because its ID is unknown. */
  #isPartlyApplied = false;
  /**
   * Whether the coordinator has rejected this member's epoch with FENCED_MEMBER_EPOCH. The coordinator then keeps the member's partitions
   * and rejects its requests until the member leaves or its session expires. So the member leaves the group before it joins again.
   */
  #isEpochRefused = false;
  /**
   * `'asked'` once this member has requested the `range` assignor by its own choice, without a `serverAssignor` option. `'unsupported'` if
   * the broker then turned out not to have that assignor.
   */
  #range: 'unasked' | 'asked' | 'unsupported' = 'unasked';

  constructor(deps: MemberDependencies) {
    this.#deps = deps;
    const bytes = Array.from({ length: idBytes }, () => Math.floor(deps.runtime.random() * 256));
    this.memberId = Buffer.from(bytes).toString('base64url');
  }

  get generation(): number {
    return this.#epoch;
  }

  get mustRejoin(): boolean {
    return this.#isPartlyApplied || !areSameTopics(this.#subscribed, this.#allowedTopics);
  }

  async join(owned: readonly TopicPartition[]): Promise<readonly TopicPartition[]> {
    this.state = nextState(this.state, 'joining');
    if (this.#isEpochRefused) {
      await this.#sendLeave(this.#deps.sessionTimeoutMs);
      this.#isEpochRefused = false;
    }
    const serverAssignor = this.#deps.serverAssignor ?? (await this.#chooseAssignor());
    // The member may have left the group during the waits above.
    if (this.state === 'outside') return [];
    this.#subscribed = this.#allowedTopics;
    this.#mayHaveMissed = false;
    try {
      const memberEpoch = this.#epoch < 0 ? joining : this.#epoch;
      await this.#send({ ...this.#fullRequest(owned), memberEpoch, serverAssignor });
    } catch (error) {
      const isUnsupported = error instanceof GroupError && error.errorCode === protocolErrorCodes.UNSUPPORTED_ASSIGNOR;
      if (!isUnsupported || this.#range !== 'asked') throw error;
      this.#range = 'unsupported';
      return this.join(owned);
    }
    const named = await this.#named(this.#target, owned);
    this.state = nextState(this.state, 'stable');
    return named;
  }

  async heartbeat(owned: readonly TopicPartition[]): Promise<boolean> {
    const isChanged = await (this.#mayBeOvertaken ? this.#askForAssignment(owned) : this.#askForChange(owned));
    return isChanged || this.#mayHaveMissed || this.mustRejoin;
  }

  async keepAlive(owned: readonly TopicPartition[], isDelayed: () => boolean): Promise<void> {
    const { coordinator, groupId, groupInstanceId: instanceId } = this.#deps;
    const { memberId, generation: memberEpoch } = this;
    const request = { groupId, memberId, instanceId, memberEpoch, topicPartitions: this.#byIds(owned) };
    this.#keepAlives++;
    const response = await coordinator.follow(consumerGroupHeartbeat, request, { isDelayed }).catch(() => null);
    this.#keepAlives--;
    this.#mayBeOvertaken ||= response === null;
    if (response?.body.memberEpoch !== memberEpoch || response.body.assignment !== null) this.#mayHaveMissed = true;
  }

  async leave(timeoutMs: number): Promise<void> {
    // Even if no response has arrived yet, the coordinator may have admitted this member and assigned partitions to it.
    const mayBeMember = this.state !== 'outside' || this.#isEpochRefused;
    this.#lose();
    if (mayBeMember) await this.#sendLeave(timeoutMs);
  }

  /**
   * The subscribed topics that the user may read, since one unauthorized topic fails the whole heartbeat. If none is authorized, all are
   * returned, so that the request fails and the error is reported.
   */
  get #allowedTopics(): readonly string[] {
    const { topics } = this.#deps.subscription;
    const allowed = topics.filter((topic) => !this.#deps.cluster.isForbidden(topic));
    return allowed.length > 0 ? allowed : topics;
  }

  /**
   * Chooses the server-side assignor, or returns `null` to leave the choice as it is. The broker's default, `uniform`, balances only the
   * totals, so one member may get a whole topic and another only its idle retry topic. `range` balances each topic, so it is chosen for
   * several topics. The exception is if several topics have a single partition, because `range` gives all of those to one member.
   */
  async #chooseAssignor(): Promise<string | null> {
    if (this.#range === 'unsupported') return null;
    const { topics, mainTopics } = this.#deps.subscription;
    const isUnknown = (counts: ReadonlyMap<string, number>) => mainTopics.some((topic) => !counts.has(topic));
    if (mainTopics.length > 1 && isUnknown(this.#deps.cluster.partitionCounts)) await this.#deps.cluster.refresh();
    const counts = this.#deps.cluster.partitionCounts;
    if (topics.length < 2 || mainTopics.filter((topic) => counts.get(topic) === 1).length > 1)
      return this.#range === 'asked' ? 'uniform' : null;
    this.#range = 'asked';
    return 'range';
  }

  async #sendLeave(timeoutMs: number): Promise<void> {
    const { coordinator, groupId, groupInstanceId: instanceId } = this.#deps;
    const { memberId } = this;
    const memberEpoch = instanceId === null ? leaving : leavingTemporarily;
    await coordinator.deliver(timeoutMs, (options) =>
      coordinator.request(consumerGroupHeartbeat, { groupId, memberId, instanceId, memberEpoch }, options),
    );
  }

  #fullRequest(owned: readonly TopicPartition[]) {
    return {
      rebalanceTimeoutMs: this.#deps.rebalanceTimeoutMs,
      subscribedTopicNames: this.#subscribed,
      topicPartitions: this.#byIds(owned),
    };
  }

  #askForChange(owned: readonly TopicPartition[]): Promise<boolean> {
    // After a lost response, or behind a pending one, this member's epoch may be outdated. The coordinator accepts an outdated epoch only
    // if the request also lists the member's partitions, so they are sent in that case.
    const topicPartitions = this.#mayHaveMissed || this.#keepAlives > 0 ? this.#byIds(owned) : null;
    return this.#send({ memberEpoch: this.#epoch, topicPartitions });
  }

  /** Sends a full heartbeat, and resolves with whether the assignment in its response is a new one. */
  async #askForAssignment(owned: readonly TopicPartition[]): Promise<boolean> {
    const known = textOf(this.#target);
    await this.#send({ ...this.#fullRequest(owned), memberEpoch: this.#epoch });
    return textOf(this.#target) !== known;
  }

  /** Sends a heartbeat, and resolves with whether the response changed the target assignment. */
  async #send(request: Parameters<typeof consumerGroupHeartbeat.encodeRequest>[2]): Promise<boolean> {
    const { coordinator, groupId, groupInstanceId: instanceId } = this.#deps;
    const { memberId } = this;
    const checkAfterMs = coordinator.heartbeatTimeoutMs(this.#deps.sessionTimeoutMs);
    const { body } = await coordinator
      .request(consumerGroupHeartbeat, { ...request, groupId, memberId, instanceId }, { checkAfterMs })
      .catch((error) => {
        this.#mayHaveMissed = true;
        this.#mayBeOvertaken = true;
        if (!isUnsupportedApi(error)) throw error;
        throw new GroupError(protocolErrorCodes.UNSUPPORTED_VERSION, 'ConsumerGroupHeartbeat');
      });
    // The response does not say which topic is unauthorized. Fresh metadata does, so that the next join can leave it out.
    if (body.errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED) await this.#deps.cluster.refresh();
    this.#check(body);
    this.#epoch = body.memberEpoch;
    if (body.assignment === null) return false;
    this.#target = body.assignment;
    return true;
  }

  /** @throws {GroupError} */
  #check({ errorCode }: HeartbeatResponse): void {
    const action = this.#deps.coordinator.actionFor(errorCode);
    if (action === 'none') return;
    // Even an error may hide a new assignment: a coordinator that timed out waiting for its replicas may still have written it.
    this.#mayHaveMissed = true;
    if (errorCode === protocolErrorCodes.FENCED_MEMBER_EPOCH) this.#isEpochRefused = true;
    if (action === 'lost' || action === 'fenced') this.#lose();
    throw new GroupError(errorCode, 'ConsumerGroupHeartbeat');
  }

  #lose(): void {
    if (this.state !== 'outside') this.state = nextState(this.state, 'outside');
    this.#epoch = -1;
    this.#target = { topicPartitions: [] };
  }

  #byIds(owned: readonly TopicPartition[]) {
    return groupByTopic(owned).map(({ topic, partitions }) => ({
      topicId: this.#deps.cluster.topicIdOf(topic),
      partitions: partitions.map(({ partition }) => partition),
    }));
  }

  /**
   * Translates an assignment's topic IDs into names. Refreshes metadata first if an ID is unknown, as a new topic's may be.
   *
   * An unknown ID may also be a deleted topic's, and the coordinator sends no newer assignment until this member has released what the
   * present one revokes. So if it revokes any of `owned`, its known part is returned. The rest follows with the join after the release.
   */
  async #named({ topicPartitions }: Assignment, owned: readonly TopicPartition[]): Promise<readonly TopicPartition[]> {
    const { cluster, subscription } = this.#deps;
    const unknownId = (): string | undefined =>
      topicPartitions.find(({ topicId }) => cluster.topicNameOf(topicId) === undefined)?.topicId;
    if (unknownId() !== undefined) await cluster.refresh();
    const subscribed = new Set(subscription.topics);
    const known = topicPartitions.flatMap(({ topicId, partitions }) => {
      const topic = cluster.topicNameOf(topicId);
      return topic !== undefined && subscribed.has(topic) ? [{ topic, partitions }] : [];
    });
    const named = sanitizedPartitions(known);
    const topicId = unknownId();
    this.#isPartlyApplied = topicId !== undefined;
    if (topicId === undefined || this.#revokesAny(named, owned)) return named;
    throw new SendonceError(`The assignment contains topic ID ${topicId}, which is not in the metadata yet.`, {
      code: 'TOPIC_UNKNOWN',
      retriable: true,
    });
  }

  /** Whether the known part of an assignment proves a revocation. It cannot while a metadata error hides an owned topic's ID. */
  #revokesAny(known: readonly TopicPartition[], owned: readonly TopicPartition[]): boolean {
    const { cluster } = this.#deps;
    const kept = new Set(known.map(nameOf));
    const others = owned.filter((partition) => !kept.has(nameOf(partition)));
    const isCertain = ({ topic }: TopicPartition): boolean =>
      cluster.topicIdOf(topic) !== undefined || cluster.isMissing(topic) || !cluster.isSubscribed(topic);
    return others.length > 0 && others.every(isCertain);
  }
}

function textOf({ topicPartitions }: Assignment): string {
  return topicPartitions
    .flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId}-${partition}`))
    .sort()
    .join();
}
