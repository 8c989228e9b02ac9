import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import {
  electProtocol,
  type GroupProtocol,
  type JoinResponse,
  type MemberIdentity,
  noBytes,
  type SyncResponse,
} from './classic-messages.ts';

/** A member's persisted state. */
export interface ClassicMember extends MemberIdentity {
  readonly clientId: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocols: readonly GroupProtocol[];
  readonly assignment: Uint8Array;
}

/** A group's persisted state: as of its last assignment, or when it became empty. */
export interface StoredClassicGroup {
  readonly kind: 'classic';
  /** Empty if offsets were committed but no member ever joined. */
  readonly protocolType: string;
  readonly protocol: string | null;
  readonly generation: number;
  readonly leader: string;
  readonly members: readonly ClassicMember[];
  /** The time of the last state change. */
  readonly sinceMs: number;
}

/** A member with its in-memory state. */
export interface LiveMember extends ClassicMember {
  /** Session deadline. A member that is waiting for a response does not expire. */
  expiresMs: number;
  joining: ((response: JoinResponse) => void) | null;
  syncing: ((response: SyncResponse) => void) | null;
}

export const isWaiting = ({ joining, syncing }: LiveMember): boolean => joining !== null || syncing !== null;

/** The members of a classic group, in join order. */
export class ClassicMembers {
  readonly #byId = new Map<string, LiveMember>();

  get size(): number {
    return this.#byId.size;
  }

  get ids(): string[] {
    return [...this.#byId.keys()];
  }

  get all(): LiveMember[] {
    return [...this.#byId.values()];
  }

  get joined(): LiveMember[] {
    return this.all.filter(({ joining }) => joining !== null);
  }

  /** The largest rebalance timeout among the members. */
  get rebalanceTimeoutMs(): number {
    return Math.max(...this.all.map((member) => member.rebalanceTimeoutMs));
  }

  has(memberId: string): boolean {
    return this.#byId.has(memberId);
  }

  add(member: LiveMember): void {
    this.#byId.set(member.memberId, member);
  }

  remove({ memberId }: LiveMember): void {
    this.#byId.delete(memberId);
  }

  findInstance(instanceId: string | null): LiveMember | undefined {
    return instanceId === null ? undefined : this.all.find((member) => member.instanceId === instanceId);
  }

  /** The member, or an error code. */
  find({ memberId, instanceId }: MemberIdentity): LiveMember | number {
    const instance = this.findInstance(instanceId);
    if (instance !== undefined && instance.memberId !== memberId) return protocolErrorCodes.FENCED_INSTANCE_ID;
    return (instanceId === null ? this.#byId.get(memberId) : instance) ?? protocolErrorCodes.UNKNOWN_MEMBER_ID;
  }

  /** Whether one of the protocols is supported by all members. */
  canAll(protocols: readonly GroupProtocol[]): boolean {
    return protocols.some(({ name }) =>
      this.all.every((member) => member.protocols.some((known) => known.name === name)),
    );
  }

  electProtocol(): string {
    return electProtocol(this.all.map(({ protocols }) => protocols.map(({ name }) => name)));
  }

  /** The members to persist, with new assignments, or with their current ones if null. */
  stored(assignments: ReadonlyMap<string, Uint8Array> | null): ClassicMember[] {
    return this.all.map(({ joining, syncing, expiresMs, ...member }) => ({
      ...member,
      assignment: assignments === null ? member.assignment : (assignments.get(member.memberId) ?? noBytes),
    }));
  }
}
