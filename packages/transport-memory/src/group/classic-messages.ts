/** An assignment protocol that a member supports, with the member's metadata for it. */
export interface GroupProtocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}

/** A coordinator-assigned member ID and, for a static member, its instance ID (KIP-345). */
export interface MemberIdentity {
  /** Empty: a new member, or one that has restarted. */
  readonly memberId: string;
  readonly instanceId: string | null;
}

export interface JoinRequest extends MemberIdentity {
  readonly clientId: string;
  /** Whether a new member must first obtain its ID, so that a lost response leaves no orphaned member (KIP-394). */
  readonly needsId: boolean;
  /** Whether a restarted leader supports skipping the assignment (KIP-814). */
  readonly canSkipAssignment: boolean;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocolType: string;
  /** The preferred one first. */
  readonly protocols: readonly GroupProtocol[];
}

export interface JoinResponse {
  readonly errorCode: number;
  readonly memberId: string;
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly leader: string;
  /** Whether the leader must keep the current assignment. */
  readonly skipAssignment: boolean;
  /** Sent only to the leader, which computes the assignment. */
  readonly members: readonly (MemberIdentity & { readonly metadata: Uint8Array })[];
}

export interface SyncRequest extends MemberIdentity {
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  /** Empty except from the leader. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[];
}

export interface SyncResponse {
  readonly errorCode: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly assignment: Uint8Array;
}

export const noBytes = new Uint8Array();

export const unjoined = (errorCode: number, memberId: string): JoinResponse => ({
  errorCode,
  memberId,
  generation: -1,
  protocolType: null,
  protocol: null,
  leader: '',
  skipAssignment: false,
  members: [],
});

export const unsynced = (errorCode: number): SyncResponse => ({
  errorCode,
  protocolType: null,
  protocol: null,
  assignment: noBytes,
});

export function areEqual(some: readonly GroupProtocol[], others: readonly GroupProtocol[]): boolean {
  return (
    some.length === others.length &&
    some.every(({ name, metadata }, index) => {
      const other = others[index]!;
      return name === other.name && Buffer.compare(metadata, other.metadata) === 0;
    })
  );
}

/**
 * Each member votes for its first protocol that all members support. Kafka breaks ties by hash table order; ordering by
 * name gives the same result for `range` and `roundrobin`.
 */
export function electProtocol(preferences: readonly (readonly string[])[]): string {
  const votes = new Map<string, number>();
  for (const names of preferences) {
    const vote = names.find((name) => preferences.every((others) => others.includes(name)))!;
    votes.set(vote, (votes.get(vote) ?? 0) + 1);
  }
  const [[elected]] = [...votes].sort(([name, some], [other, others]) => others - some || (name < other ? -1 : 1)) as [
    [string, number],
  ];
  return elected;
}
