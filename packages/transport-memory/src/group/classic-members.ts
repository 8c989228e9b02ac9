import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import {
  electProtocol,
  type GroupProtocol,
  type JoinAnswer,
  type MemberIdentity,
  noBytes,
  type SyncAnswer,
} from './classic-messages.ts';

/** A member, as the group's log has it. */
export interface ClassicMember extends MemberIdentity {
  readonly clientId: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocols: readonly GroupProtocol[];
  readonly assignment: Uint8Array;
}

/** What outlives the coordinator: the group as it was when its partitions were dealt last, or when it became empty. */
export interface StoredClassicGroup {
  readonly kind: 'classic';
  /** Empty: offsets were committed, and nobody ever joined. */
  readonly protocolType: string;
  readonly protocol: string | null;
  readonly generation: number;
  readonly leader: string;
  readonly members: readonly ClassicMember[];
  /** When it became what it is. */
  readonly sinceMs: number;
}

/** A member with what its log does not have. */
export interface LiveMember extends ClassicMember {
  /** Without a sign of life until then it is taken for dead. One that waits for an answer is alive. */
  expiresMs: number;
  joining: ((answer: JoinAnswer) => void) | null;
  syncing: ((answer: SyncAnswer) => void) | null;
}

export const isWaiting = ({ joining, syncing }: LiveMember): boolean => joining !== null || syncing !== null;

/** The members of a classic group, in the order in which they came. */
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

  /** The longest time that one of them wants to have for joining again. */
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

  /** Whether all of them know one of the protocols. */
  canAll(protocols: readonly GroupProtocol[]): boolean {
    return protocols.some(({ name }) =>
      this.all.every((member) => member.protocols.some((known) => known.name === name)),
    );
  }

  electProtocol(): string {
    return electProtocol(this.all.map(({ protocols }) => protocols.map(({ name }) => name)));
  }

  /** As they go into the log, with what is dealt now; null: as it was. */
  stored(dealt: ReadonlyMap<string, Uint8Array> | null): ClassicMember[] {
    return this.all.map(({ joining, syncing, expiresMs, ...member }) => ({
      ...member,
      assignment: dealt === null ? member.assignment : (dealt.get(member.memberId) ?? noBytes),
    }));
  }
}
