import {
  type Api,
  consumerSubscription,
  type Fields,
  type Given,
  heartbeat,
  joinGroup,
  offsetFetch,
  syncGroup,
  type ValueOf,
} from '@sendonce/kafka-protocol';
import type { ConsumerGroupMetadata } from '@sendonce/producer-core';
import { protocolErrorCodes } from '@sendonce/producer-core/transport';
import type { SimulatedProcess } from '../simulated-process.ts';
import type { TransactionWorld } from './transaction-world.ts';

const rebalanceInProgress = 27;
const unstableOffset = 88;
/** These say something of the member; every other error only that another broker is to be asked, or the same one later. */
const ofMembers: ReadonlySet<number> = new Set([
  protocolErrorCodes.NONE,
  protocolErrorCodes.UNKNOWN_MEMBER_ID,
  protocolErrorCodes.ILLEGAL_GENERATION,
  rebalanceInProgress,
]);

const sessionTimeoutMs = 6_000;
const rebalanceTimeoutMs = 500;
const protocols = [{ name: 'range', metadata: consumerSubscription.encode(0, { topics: ['in'] }) }];
const everything = new Uint8Array([1]);

/** What a process knows of its application's group: who it is there, whether it has the partition, and where the group continues. */
export class GroupMember {
  readonly #world: TransactionWorld;
  readonly #process: SimulatedProcess;
  /** As `tx.consumed` wants it. Where the group has no members, anybody may commit. */
  metadata: ConsumerGroupMetadata;
  #isOwner = false;
  /** The broker that responded last. */
  #brokerId = 1;

  constructor(world: TransactionWorld, process: SimulatedProcess, groupId: string) {
    this.#world = world;
    this.#process = process;
    this.metadata = { groupId, memberId: '', generationId: -1 };
  }

  /** Where the group continues, or `null` when another process has the partition. Waits while a transaction holds it, as consumers have to. */
  async position(): Promise<number | null> {
    const { coverage, plan } = this.#world;
    if (plan.hasMembers) {
      while (!(await this.#belongs())) await this.#join();
      if (!this.#isOwner) return null;
    }
    const { groupId } = this.metadata;
    const query = { groupId, topics: [{ name: 'in', partitionIndexes: [0] }], requireStable: true };
    const response = await this.#request(offsetFetch, 7, query, ({ errorCode, topics }) => {
      const found = topics[0]?.partitions[0];
      if (found?.errorCode === unstableOffset) coverage.add('position: held by a transaction');
      return errorCode === 0 && found?.errorCode === 0;
    });
    return Math.max(0, Number(response.topics[0]!.partitions[0]!.committedOffset));
  }

  async #belongs(): Promise<boolean> {
    if (this.metadata.generationId < 0) return false;
    const { errorCode } = await this.#request(heartbeat, 3, this.metadata, (response) =>
      ofMembers.has(response.errorCode),
    );
    if (errorCode !== protocolErrorCodes.NONE) this.#world.coverage.add('group: a member has to join again');
    return errorCode === protocolErrorCodes.NONE;
  }

  /** The leader gives the partition to whoever joined last. */
  async #join(): Promise<void> {
    const { groupId, memberId: before } = this.metadata;
    const request = { groupId, memberId: before, protocolType: 'consumer', protocols };
    const timeouts = { sessionTimeoutMs, rebalanceTimeoutMs };
    const joined = await this.#request(joinGroup, 3, { ...request, ...timeouts }, (each) =>
      ofMembers.has(each.errorCode),
    );
    const isMember = joined.errorCode === protocolErrorCodes.NONE;
    const { generationId, leader, members } = joined;
    this.metadata = { groupId, memberId: isMember ? joined.memberId : '', generationId: isMember ? generationId : -1 };
    if (!isMember) return;
    const { memberId } = joined;
    const assignments = memberId === leader ? [{ memberId: members.at(-1)!.memberId, assignment: everything }] : [];
    const query = { groupId, memberId, generationId, assignments };
    const { assignment, errorCode } = await this.#request(syncGroup, 3, query, (each) => ofMembers.has(each.errorCode));
    this.#isOwner = errorCode === protocolErrorCodes.NONE && assignment.length > 0;
  }

  /** Asks one broker after the other until a response will do. */
  async #request<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: Given<ValueOf<Q>>,
    willDo: (response: ValueOf<R>) => boolean,
  ): Promise<ValueOf<R>> {
    const transport = this.#process.wrapProtocol(this.#world.cluster.transport({ connectTimeoutMs: 1_000 }));
    const options = { timeoutMs: 2_000, connection: 'group', versions: { min: version, max: version } };
    for (;;) {
      const response = await transport.request(this.#brokerId, api, body, options).catch(() => null);
      if (response !== null && willDo(response.body)) {
        await transport.close();
        return response.body;
      }
      this.#brokerId = (this.#brokerId % this.#world.plan.brokers) + 1;
      await new Promise<void>((resolve) => this.#process.runtime.schedule(50, resolve));
    }
  }
}
