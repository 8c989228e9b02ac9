import {
  type Api,
  consumerAssignment,
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  consumerSubscription,
  createTopics,
  deleteGroups,
  deleteTopics,
  describeGroups,
  type Fields,
  type Given,
  heartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  metadata,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  syncGroup,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import { createSimulatedRuntime } from '@sendonce/producer-core/testing';
import { createMemoryCluster, type TopicOptions } from '../index.ts';

/** Partitions by topic name. */
export type Assignment = Readonly<Record<string, readonly number[]>>;

/** What a member of KIP-848 says; what is left out is not said. */
export interface HeartbeatFields {
  readonly epoch: number;
  readonly timeoutMs?: number;
  readonly topics?: readonly string[];
  readonly regex?: string;
  readonly assignor?: string;
  readonly instance?: string;
  readonly owned?: Assignment;
}

/** What a member of the classic protocol joins with. */
export interface Joining {
  readonly member: string;
  readonly topics: readonly string[];
  readonly protocols?: readonly string[];
  readonly owned?: Assignment;
  readonly instance?: string;
  /** It does not know the id that it had. */
  readonly hasRestarted?: boolean;
}

/** Each operation with its arguments. */
export type GroupStep =
  | readonly ['heartbeat', readonly [member: string, fields: HeartbeatFields]]
  | readonly ['describe', readonly []]
  | readonly ['state', readonly []]
  | readonly ['join', readonly Joining[]]
  | readonly ['sync', readonly string[]]
  | readonly ['beat', readonly [member: string, generation: number]]
  | readonly ['quit', readonly [member: string]]
  | readonly ['commit', readonly [member: string, epoch: number, partition: number, offset: number, version?: number]]
  | readonly ['offsets', readonly [member: string | null, epoch: number]]
  | readonly ['deleteOffsets', readonly number[]]
  | readonly ['deleteGroup', readonly []]
  | readonly ['createTopic', readonly [topic: string, partitions: number]]
  | readonly ['deleteTopic', readonly [topic: string]];

/** Sends a request on a connection of its own for each name, and brings the response's body. */
export type SendRequest = <Q extends Fields, R extends Fields>(
  connection: string,
  api: Api<Q, R>,
  version: number,
  body: Given<ValueOf<Q>>,
) => Promise<ValueOf<R>>;

/** Waits until the broker has done what it does after it responded; a real one needs about so long. */
export type Settle = (realMs: number) => Promise<void>;

/** A cluster of one broker in virtual time, and how to ask it. */
export function requestInVirtualTime(topics: Readonly<Record<string, TopicOptions>>) {
  const runtime = createSimulatedRuntime({ seed: 1 });
  const transport = createMemoryCluster({ topics, runtime }).transport();
  const request: SendRequest = async (connection, api, version, body) => {
    const options = { timeoutMs: 60_000, connection, versions: { min: version, max: version } };
    return (await transport.request(1, api, body, options)).body;
  };
  const settle = () => new Promise<void>((resolve) => void runtime.schedule(1, resolve));
  return { runtime, request, settle };
}

const inOrderMs = 15;
const patternMs = 50;
const topicsMs = 400;

/** The topic whose offsets are committed. */
const offsetsTopic = 't';

/**
 * Plays the steps of a script against a broker, a real one or ours, and returns its responses in the format of the recordings. Members of KIP-848
 * choose their ids, and have their names for it; those that a broker gives to classic members are shown as the members' names.
 */
export class GroupScriptPlayer {
  readonly #request: SendRequest;
  readonly #groupId: string;
  readonly #settle: Settle;
  readonly #classicIds = new Map<string, string>();
  readonly #joined = new Map<string, Joining>();
  readonly #topicIds = new Map<string, string>();
  #leader = '';
  readonly #generations = new Map<string, number>();

  constructor(groupId: string, request: SendRequest, settle: Settle) {
    this.#groupId = groupId;
    this.#request = request;
    this.#settle = settle;
  }

  async play([operation, args]: GroupStep): Promise<unknown> {
    switch (operation) {
      case 'heartbeat':
        return this.#heartbeat(...args);
      case 'describe':
        return this.#describe();
      case 'state':
        return this.#state();
      case 'join':
        return this.#join(args);
      case 'sync':
        return this.#sync(args);
      case 'beat': {
        const [member, generationId] = args;
        const { errorCode } = await this.#request(member, heartbeat, 4, { ...this.#identity(member), generationId });
        return { error: errorCode };
      }
      case 'quit':
        return this.#quit(...args);
      case 'commit':
        return this.#commit(...args);
      case 'offsets':
        return this.#offsets(...args);
      case 'deleteOffsets':
        return this.#deleteOffsets(args);
      case 'deleteGroup': {
        const { results } = await this.#request('', deleteGroups, 2, { groupsNames: [this.#groupId] });
        return { error: results[0]!.errorCode };
      }
      case 'createTopic': {
        const [name, numPartitions] = args;
        const requested = { topics: [{ name, numPartitions, replicationFactor: 1 }], timeoutMs: 10_000 };
        const { topics } = await this.#request('', createTopics, 7, requested);
        await this.#settle(topicsMs);
        return { error: topics[0]!.errorCode };
      }
      case 'deleteTopic': {
        const { responses } = await this.#request('', deleteTopics, 6, {
          topics: [{ name: args[0] }],
          timeoutMs: 10_000,
        });
        await this.#settle(topicsMs);
        return { error: responses[0]!.errorCode };
      }
    }
  }

  // ---- KIP-848

  async #heartbeat(memberId: string, fields: HeartbeatFields): Promise<unknown> {
    if (fields.epoch === 0 || fields.owned !== undefined) await this.#learnTopics();
    const response = await this.#request(memberId, consumerGroupHeartbeat, 1, {
      groupId: this.#groupId,
      memberId,
      memberEpoch: fields.epoch,
      instanceId: fields.instance ?? null,
      rebalanceTimeoutMs: fields.timeoutMs ?? -1,
      subscribedTopicNames: fields.topics ?? null,
      subscribedTopicRegex: fields.regex ?? null,
      serverAssignor: fields.assignor ?? null,
      topicPartitions:
        fields.owned === undefined
          ? null
          : Object.entries(fields.owned).map(([topic, partitions]) => ({
              topicId: this.#topicIds.get(topic)!,
              partitions,
            })),
    });
    if (fields.regex !== undefined) await this.#settle(patternMs);
    if (response.errorCode !== 0) return { error: response.errorCode };
    const { memberEpoch, assignment } = response;
    const reported = assignment === null ? {} : { assignment: this.#byName(assignment.topicPartitions) };
    return { error: 0, epoch: memberEpoch, ...reported };
  }

  async #describe(): Promise<unknown> {
    const { groups } = await this.#request('', consumerGroupDescribe, 1, { groupIds: [this.#groupId] });
    const group = groups[0]!;
    if (group.errorCode !== 0) return { error: group.errorCode };
    const named = (parts: readonly { readonly topicName: string; readonly partitions: readonly number[] }[]) =>
      sorted(parts.map(({ topicName, partitions }) => [topicName, partitions]));
    return {
      error: 0,
      state: group.groupState,
      epoch: group.groupEpoch,
      assignmentEpoch: group.assignmentEpoch,
      assignor: group.assignorName,
      members: group.members
        .map((member) => ({
          member: this.#nameOf(member.memberId),
          instance: member.instanceId,
          epoch: member.memberEpoch,
          topics: member.subscribedTopicNames.toSorted(),
          regex: member.subscribedTopicRegex,
          assignment: named(member.assignment.topicPartitions),
          target: named(member.targetAssignment.topicPartitions),
          type: member.memberType,
        }))
        .toSorted(byMember),
    };
  }

  /** As tools for classic groups see it, and in the list of all groups. */
  async #state(): Promise<unknown> {
    const { groups } = await this.#request('', describeGroups, 6, { groups: [this.#groupId] });
    const { errorCode, groupState, protocolData, members } = groups[0]!;
    const listed = (await this.#request('', listGroups, 5, {})).groups.find(({ groupId }) => groupId === this.#groupId);
    return {
      error: errorCode,
      state: groupState,
      protocol: protocolData,
      members: members.map(({ memberId }) => this.#nameOf(memberId)).toSorted(),
      listed: listed === undefined ? null : [listed.groupType, listed.groupState, listed.protocolType],
    };
  }

  // ---- the classic protocol

  async #join(joining: readonly Joining[]): Promise<unknown> {
    const joins: Promise<ValueOf<(typeof joinGroup)['response']>>[] = [];
    for (const each of joining) {
      joins.push(this.#joinOne(each));
      // The order in which they come decides who leads.
      await this.#settle(inOrderMs);
    }
    const replies = await Promise.all(joins);
    for (const [index, { leader, generationId, errorCode, skipAssignment }] of replies.entries()) {
      if (errorCode !== 0) continue;
      this.#leader = skipAssignment ? '' : leader;
      this.#generations.set(joining[index]!.member, generationId);
    }
    return replies.map((response, index) => ({
      member: joining[index]!.member,
      error: response.errorCode,
      generation: response.generationId,
      protocol: response.protocolName,
      leader: this.#nameOf(response.leader),
      skipAssignment: response.skipAssignment,
      members: response.members.map(({ memberId }) => this.#nameOf(memberId)).toSorted(),
    }));
  }

  async #joinOne(joining: Joining): Promise<ValueOf<(typeof joinGroup)['response']>> {
    const { member, topics, protocols = ['range'], owned = {}, instance = null } = joining;
    const ownedPartitions = Object.entries(owned).map(([topic, partitions]) => ({ topic, partitions }));
    const body = {
      groupId: this.#groupId,
      groupInstanceId: instance,
      sessionTimeoutMs: 45_000,
      rebalanceTimeoutMs: 45_000,
      protocolType: 'consumer',
      protocols: protocols.map((name) => ({
        name,
        metadata: consumerSubscription.encode(3, { topics, ownedPartitions }),
      })),
    };
    this.#joined.set(member, joining);
    if (joining.hasRestarted) this.#classicIds.delete(member);
    const join = () => this.#request(member, joinGroup, 9, { ...body, memberId: this.#classicIds.get(member) ?? '' });
    const response = await join();
    const { errorCode, memberId } = response;
    if (errorCode === 0 || errorCode === memberIdRequired) this.#classicIds.set(member, memberId);
    return errorCode === memberIdRequired ? join() : response;
  }

  /** The leader, where there is one, gives each partition to the next of those who sync. */
  async #sync(members: readonly string[]): Promise<unknown> {
    await this.#learnTopics();
    const leader = this.#nameOf(this.#leader);
    const leaderLast = members.toSorted((some, others) => Number(some === leader) - Number(others === leader));
    const replies = await Promise.all(
      leaderLast.map(async (member) => {
        const response = await this.#request(member, syncGroup, 5, {
          ...this.#identity(member),
          generationId: this.#generations.get(member) ?? -1,
          protocolType: 'consumer',
          protocolName: this.#joined.get(member)?.protocols?.[0] ?? 'range',
          assignments: member === leader ? this.#deal(members) : [],
        });
        if (response.errorCode !== 0) return { member, error: response.errorCode };
        const { assignedPartitions } =
          response.assignment.length === 0
            ? { assignedPartitions: [] }
            : consumerAssignment.decode(response.assignment);
        return {
          member,
          error: 0,
          assignment: sorted(assignedPartitions.map(({ topic, partitions }) => [topic, partitions])),
        };
      }),
    );
    return replies.toSorted(byMember);
  }

  #deal(members: readonly string[]) {
    return members.map((member, turn) => ({
      memberId: this.#classicIds.get(member)!,
      assignment: consumerAssignment.encode(3, {
        assignedPartitions: [
          { topic: offsetsTopic, partitions: [0, 1, 2, 3, 4].filter((p) => p % members.length === turn) },
        ],
      }),
    }));
  }

  async #quit(member: string): Promise<unknown> {
    const { memberId, groupInstanceId } = this.#identity(member);
    const response = await this.#request(member, leaveGroup, 5, {
      groupId: this.#groupId,
      members: [{ memberId, groupInstanceId }],
    });
    this.#classicIds.delete(member);
    return { error: response.errorCode || (response.members[0]?.errorCode ?? 0) };
  }

  // ---- offsets

  async #commit(member: string, epoch: number, partition: number, offset: number, version = 9): Promise<unknown> {
    const { topics } = await this.#request(member, offsetCommit, version, {
      groupId: this.#groupId,
      memberId: this.#idOf(member),
      generationIdOrMemberEpoch: epoch,
      topics: [
        {
          name: offsetsTopic,
          partitions: [{ partitionIndex: partition, committedOffset: BigInt(offset), committedMetadata: member }],
        },
      ],
    });
    return { error: topics[0]!.partitions[0]!.errorCode };
  }

  async #offsets(member: string | null, memberEpoch: number): Promise<unknown> {
    const memberId = member === null ? null : this.#idOf(member);
    const requested = { groupId: this.#groupId, memberId, memberEpoch, topics: null };
    const { groups } = await this.#request(member ?? '', offsetFetch, 9, { groups: [requested], requireStable: true });
    const { errorCode, topics } = groups[0]!;
    if (errorCode !== 0) return { error: errorCode };
    const offsets = topics.flatMap(({ partitions }) => partitions);
    return sorted(offsets.map((each) => [each.partitionIndex, [Number(each.committedOffset), each.metadata]]));
  }

  async #deleteOffsets(partitions: readonly number[]): Promise<unknown> {
    const { errorCode, topics } = await this.#request('', offsetDelete, 0, {
      groupId: this.#groupId,
      topics: [{ name: offsetsTopic, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }],
    });
    return { error: errorCode, partitions: topics.flatMap((topic) => topic.partitions.map((each) => each.errorCode)) };
  }

  // ---- names

  #identity(member: string) {
    return {
      groupId: this.#groupId,
      memberId: this.#idOf(member),
      groupInstanceId: this.#joined.get(member)?.instance ?? null,
    };
  }

  #idOf(member: string): string {
    return this.#classicIds.get(member) ?? member;
  }

  #nameOf(id: string): string {
    return [...this.#classicIds].find(([, known]) => known === id)?.[0] ?? id;
  }

  async #learnTopics(): Promise<void> {
    const { topics } = await this.#request('', metadata, 12, { topics: null });
    for (const { name, topicId } of topics) this.#topicIds.set(name!, topicId);
  }

  #byName(parts: readonly { readonly topicId: string; readonly partitions: readonly number[] }[]): Assignment {
    const names = new Map([...this.#topicIds].map(([name, id]) => [id, name]));
    return sorted(parts.map(({ topicId, partitions }) => [names.get(topicId) ?? '?', partitions])) as Assignment;
  }
}

const memberIdRequired = 79;

const byMember = (one: { readonly member: string }, other: { readonly member: string }): number =>
  one.member < other.member ? -1 : 1;

/** Brokers name topics and partitions in any order. */
function sorted(
  entries: readonly (readonly [string | number, readonly unknown[]])[],
): Record<string, readonly unknown[]> {
  const inOrder = entries.toSorted(([one], [other]) => (one < other ? -1 : 1));
  return Object.fromEntries(
    inOrder.map(([name, values]) => [
      name,
      values.every((value) => typeof value === 'number') ? (values as number[]).toSorted((a, b) => a - b) : values,
    ]),
  );
}
