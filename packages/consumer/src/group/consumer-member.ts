import { consumerGroupHeartbeat } from '@sendonce/kafka-protocol';
import { ProtocolError, protocolErrorCodes, type Runtime, SendonceError } from '@sendonce/producer-core/transport';
import type { ClusterView } from '../cluster/cluster-view.ts';
import { groupByTopic, sanitizedPartitions, type TopicPartition } from '../model/topic-partition.ts';
import type { Coordinator } from './coordinator.ts';
import { groupActionFor } from './group-errors.ts';
import { GroupError, type GroupMember, type MemberOptions, type MemberState, nextState } from './group-member.ts';

const idBytes = 16;
/** The epochs by which a member says that it comes, and that it goes. */
const joining = 0;
const leaving = -1;
const leavingTemporarily = -2;

type HeartbeatResponse = ReturnType<typeof consumerGroupHeartbeat.decodeResponse>['body'];
type Assignment = NonNullable<HeartbeatResponse['assignment']>;

/** A member of a group by KIP-848: the broker deals the partitions, and every answer to a heartbeat may change what this member shall have. */
export class ConsumerMember implements GroupMember {
  readonly groupProtocol = 'consumer';
  readonly keepsPartitions = true;
  readonly confirms = true;
  readonly assignedCounts: ReadonlyMap<string, number> = new Map();
  readonly memberId: string;
  readonly #coordinator: Coordinator;
  readonly #options: MemberOptions;
  readonly #cluster: ClusterView;
  #state: MemberState = 'outside';
  #epoch = -1;
  #subscribed: readonly string[] = [];
  /** What it shall have, as the group last said: it says so once. */
  #target: Assignment = { topicPartitions: [] };
  /** An answer got lost that may have said so. Another round asks for all of it. */
  #mayHaveMissed = false;
  /** The group knows it under another epoch, and keeps its partitions and refuses it until it leaves or its session ends. */
  #isEpochRefused = false;

  constructor(coordinator: Coordinator, options: MemberOptions, cluster: ClusterView, runtime: Runtime) {
    this.#coordinator = coordinator;
    this.#options = options;
    this.#cluster = cluster;
    this.memberId = Buffer.from(Array.from({ length: idBytes }, () => Math.floor(runtime.random() * 256))).toString(
      'base64url',
    );
  }

  get groupId(): string {
    return this.#options.groupId;
  }

  get groupInstanceId(): string | null {
    return this.#options.groupInstanceId;
  }

  get state(): MemberState {
    return this.#state;
  }

  get generation(): number {
    return this.#epoch;
  }

  async join(owned: readonly TopicPartition[]): Promise<readonly TopicPartition[]> {
    this.#state = nextState(this.#state, 'joining');
    if (this.#isEpochRefused) {
      await this.#sendLeave();
      this.#isEpochRefused = false;
      // It was closed meanwhile.
      if (this.#state === 'outside') return [];
    }
    const { rebalanceTimeoutMs } = this.#options;
    this.#subscribed = this.#allowedTopics;
    this.#mayHaveMissed = false;
    await this.#send({
      memberEpoch: this.#epoch < 0 ? joining : this.#epoch,
      rebalanceTimeoutMs,
      subscribedTopicNames: this.#subscribed,
      topicPartitions: this.#byIds(owned),
    });
    const named = await this.#named(this.#target);
    this.#state = nextState(this.#state, 'stable');
    return named;
  }

  async heartbeat(owned: readonly TopicPartition[]): Promise<boolean> {
    // The group forgives the epoch before the present one only to who says what it has.
    const topicPartitions = this.#mayHaveMissed ? this.#byIds(owned) : null;
    const isChanged = await this.#send({ memberEpoch: this.#epoch, topicPartitions });
    return isChanged || this.#mayHaveMissed || this.#allowedTopics.some((topic) => !this.#subscribed.includes(topic));
  }

  async leave(): Promise<void> {
    // The group may have taken it in, with partitions, though its answer has not come.
    const mayBeMember = this.#state !== 'outside' || this.#isEpochRefused;
    this.#lose();
    if (mayBeMember) await this.#sendLeave();
  }

  /** One topic without rights has the whole request refused. Where none is left, that refusal is what people should hear. */
  get #allowedTopics(): readonly string[] {
    const { topics } = this.#options;
    const allowed = topics.filter((topic) => !this.#cluster.isForbidden(topic));
    return allowed.length > 0 ? allowed : topics;
  }

  async #sendLeave(): Promise<void> {
    const { groupId, memberId, groupInstanceId: instanceId } = this;
    const memberEpoch = instanceId === null ? leaving : leavingTemporarily;
    await this.#coordinator.follow(() =>
      this.#coordinator.request(consumerGroupHeartbeat, { groupId, memberId, instanceId, memberEpoch }),
    );
  }

  /** Resolves with whether the answer changed what this member shall have. */
  async #send(request: Parameters<typeof consumerGroupHeartbeat.encodeRequest>[2]): Promise<boolean> {
    const { groupId, memberId, groupInstanceId: instanceId } = this;
    const { body } = await this.#coordinator
      .request(consumerGroupHeartbeat, { ...request, groupId, memberId, instanceId })
      .catch((error) => {
        this.#mayHaveMissed = true;
        return rethrowUnsupported(error);
      });
    // It doesn't say which.
    if (body.errorCode === protocolErrorCodes.TOPIC_AUTHORIZATION_FAILED) await this.#cluster.refresh();
    this.#check(body);
    this.#epoch = body.memberEpoch;
    if (body.assignment === null) return false;
    this.#target = body.assignment;
    return true;
  }

  /** @throws {GroupError} */
  #check({ errorCode }: HeartbeatResponse): void {
    const action = groupActionFor(errorCode);
    if (action === 'fine') return;
    // A coordinator that gives up waiting for its replicas may have written the change all the same.
    this.#mayHaveMissed = true;
    if (errorCode === protocolErrorCodes.FENCED_MEMBER_EPOCH) this.#isEpochRefused = true;
    if (action === 'move') this.#coordinator.forget();
    if (action === 'lost' || action === 'fenced') this.#lose();
    throw new GroupError(errorCode, 'ConsumerGroupHeartbeat');
  }

  #lose(): void {
    if (this.#state !== 'outside') this.#state = nextState(this.#state, 'outside');
    this.#epoch = -1;
    this.#target = { topicPartitions: [] };
  }

  #byIds(owned: readonly TopicPartition[]) {
    return groupByTopic(owned).map(({ topic, partitions }) => ({
      topicId: this.#cluster.topicIdOf(topic),
      partitions: partitions.map(({ partition }) => partition),
    }));
  }

  /** The group names topics by their ids. One that was just made may not be known here. */
  async #named({ topicPartitions }: Assignment): Promise<readonly TopicPartition[]> {
    if (topicPartitions.some(({ topicId }) => this.#cluster.topicNameOf(topicId) === undefined))
      await this.#cluster.refresh();
    const named = topicPartitions.map(({ topicId, partitions }) => {
      const topic = this.#cluster.topicNameOf(topicId);
      if (topic === undefined)
        throw new SendonceError(`The group gave a topic whose name isn't known yet (${topicId}).`, {
          code: 'TOPIC_UNKNOWN',
          retriable: true,
        });
      return { topic, partitions };
    });
    return sanitizedPartitions(named.filter(({ topic }) => this.#options.topics.includes(topic)));
  }
}

/** A broker that doesn't know the request says so before it is asked. */
function rethrowUnsupported(error: unknown): never {
  const { UNSUPPORTED_VERSION } = protocolErrorCodes;
  const isUnknown = error instanceof ProtocolError && error.errorCode === UNSUPPORTED_VERSION;
  throw isUnknown ? new GroupError(UNSUPPORTED_VERSION, 'ConsumerGroupHeartbeat') : error;
}
