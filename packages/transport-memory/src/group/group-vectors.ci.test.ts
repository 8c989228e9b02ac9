import { readFileSync } from 'node:fs';
import {
  describeGroups,
  heartbeat,
  joinGroup,
  leaveGroup,
  offsetCommit,
  offsetFetch,
  syncGroup,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import { expect, it, vi } from 'vitest';
import type * as classic from './classic-group.ts';
import type { StoredClassicGroup } from './classic-members.ts';
import { requestInVirtualTime, type SendRequest } from './group-scripts.testkit.ts';

type Step = readonly [operation: string, args: readonly unknown[], response: unknown];
type Settle = () => Promise<void>;

const { scripts } = JSON.parse(
  readFileSync(new URL('../../vectors/groups-kafka-4.1.json', import.meta.url), 'utf8'),
) as { scripts: { seed: number; steps: Step[] }[] };

/** When a leader has left, Kafka's next one is up to a hash table. Here the recording says who it was. */
let nextLeader = (memberIds: readonly string[]): string => memberIds[0]!;
vi.mock('./classic-group.ts', async (importOriginal) => {
  const original = await importOriginal<typeof classic>();
  class ClassicGroup extends original.ClassicGroup {
    constructor(context: classic.ClassicGroupContext, stored?: StoredClassicGroup) {
      super({ ...context, nextLeader: (memberIds) => nextLeader(memberIds) }, stored);
    }
  }
  return { ...original, ClassicGroup };
});

const groupId = 'group';
const topic = 't';

/** Plays a script's steps against the broker, each member on a connection of its own, and returns the responses in the format of the recording. */
class Player {
  readonly #request: SendRequest;
  readonly #settle: Settle;
  readonly #ids = new Map<string, string>();
  readonly #protocols = new Map<string, readonly string[]>();
  #leader = '';
  #generation = 0;

  constructor(request: SendRequest, settle: Settle) {
    this.#request = request;
    this.#settle = settle;
  }

  async play([operation, args]: Step): Promise<unknown> {
    if (operation === 'join') return this.#join(args as [string, string[], string | string[]]);
    if (operation === 'sync') return this.#sync(args[0] as string[]);
    if (operation === 'offsets') return this.#offsets();
    if (operation === 'state') return this.#state();
    if (operation === 'leave') return this.#leave(args[0] as string);
    const [connection, generation, member] = args as [string, number, string];
    const identity = { groupId, memberId: this.#idOf(member) };
    if (operation === 'heartbeat') {
      const { errorCode } = await this.#request(connection, heartbeat, 4, { ...identity, generationId: generation });
      return { error: errorCode };
    }
    const [partitionIndex, offset] = args.slice(3) as [number, number];
    const { topics } = await this.#request(connection, offsetCommit, 8, {
      ...identity,
      generationIdOrMemberEpoch: generation,
      topics: [{ name: topic, partitions: [{ partitionIndex, committedOffset: BigInt(offset) }] }],
    });
    return { error: topics[0]!.partitions[0]!.errorCode };
  }

  /** Which of these members the recording's later responses name as their leader. */
  leaderAmong(memberIds: readonly string[], later: readonly Step[]): string {
    const responses = later.flatMap(([, , response]) => (Array.isArray(response) ? response : [])) as {
      leader?: string;
    }[];
    const id = this.#idOf(responses.find(({ leader }) => leader)?.leader ?? '');
    return memberIds.includes(id) ? id : memberIds[0]!;
  }

  #idOf(member: string): string {
    return member === '' ? '' : (this.#ids.get(member) ?? 'nobody');
  }

  #nameOf(id: string): string {
    return [...this.#ids].find(([, known]) => known === id)?.[0] ?? '';
  }

  async #join([member, protocols, others]: [string, string[], string | string[]]): Promise<unknown> {
    const before = this.#protocols.get(member);
    this.#protocols.set(member, protocols);
    if (typeof others === 'string') {
      const { errorCode, memberId } = await this.#joinOne(member, '');
      if (errorCode === memberIdRequired) this.#ids.set(member, memberId);
      return { error: errorCode };
    }
    const joins: Promise<ValueOf<(typeof joinGroup)['response']>>[] = [];
    const names = [member, ...others];
    for (const name of names) {
      joins.push(this.#joinOne(name, this.#idOf(name)));
      await this.#settle();
    }
    const responses = await Promise.all(joins);
    if (responses[0]!.errorCode !== 0 && before) this.#protocols.set(member, before);
    for (const { errorCode, leader, generationId } of responses) {
      if (errorCode !== 0) continue;
      this.#leader = this.#nameOf(leader);
      this.#generation = generationId;
    }
    const reported = responses.map((response, index) => ({
      member: names[index]!,
      error: response.errorCode,
      generation: response.generationId,
      protocol: response.protocolName,
      leader: this.#nameOf(response.leader),
      members: response.members.map(({ memberId }) => this.#nameOf(memberId)).sort(),
    }));
    return reported.toSorted(byMember);
  }

  #joinOne(member: string, memberId: string) {
    const protocols = this.#protocols.get(member)!.map((name) => ({ name, metadata: Buffer.from(member) }));
    return this.#request(member, joinGroup, 7, {
      groupId,
      memberId,
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 30_000,
      protocolType: 'consumer',
      protocols,
    });
  }

  async #sync(members: string[]): Promise<unknown> {
    const isLeader = (name: string): number => Number(name === this.#leader);
    const leaderLast = members.toSorted((some, others) => isLeader(some) - isLeader(others));
    const allAssignments = members.map((member) => ({
      memberId: this.#idOf(member),
      assignment: Buffer.from(`for ${member}`),
    }));
    const syncs = leaderLast.map(async (member) => {
      const { errorCode, assignment } = await this.#request(member, syncGroup, 4, {
        groupId,
        memberId: this.#idOf(member),
        generationId: this.#generation,
        assignments: isLeader(member) ? allAssignments : [],
      });
      return { member, error: errorCode, assignment: assignment.toString() };
    });
    return (await Promise.all(syncs)).toSorted(byMember);
  }

  async #leave(member: string): Promise<unknown> {
    const members = [{ memberId: this.#idOf(member) }];
    const { errorCode } = await this.#request(member, leaveGroup, 4, { groupId, members });
    this.#ids.delete(member);
    return { error: errorCode };
  }

  async #offsets(): Promise<unknown> {
    const { groups } = await this.#request('', offsetFetch, 8, {
      groups: [{ groupId, topics: null }],
      requireStable: true,
    });
    const partitions = groups[0]!.topics.flatMap((each) => each.partitions);
    return Object.fromEntries(partitions.map((each) => [each.partitionIndex, Number(each.committedOffset)]));
  }

  async #state(): Promise<unknown> {
    const { groups } = await this.#request('', describeGroups, 5, { groups: [groupId] });
    const { errorCode, groupState, protocolData, members } = groups[0]!;
    return {
      error: errorCode,
      state: groupState,
      protocol: protocolData,
      members: members.map(({ memberId }) => this.#nameOf(memberId)).sort(),
    };
  }
}

const memberIdRequired = 79;

const byMember = (one: { readonly member: string }, other: { readonly member: string }): number =>
  one.member < other.member ? -1 : 1;

/** Responses to several connections come in no order. */
const inOrder = (response: unknown): unknown => (Array.isArray(response) ? response.toSorted(byMember) : response);

it.each(scripts)('script $seed gets the responses of Kafka 4.1', async ({ steps }) => {
  const { runtime, request, settle } = requestInVirtualTime({ [topic]: { partitions: 2 } });
  const player = new Player(request, settle);
  for (const [index, step] of steps.entries()) {
    nextLeader = (memberIds) => player.leaderAmong(memberIds, steps.slice(index + 1));
    const played = await runtime.runUntilSettled(player.play(step));
    expect(played, `step ${index}: ${JSON.stringify(step)}`).toEqual(inOrder(step[2]));
  }
});
