import type { Runtime, TimerHandle } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import { scheduleQuietly } from '../config/quiet-timer.ts';
import {
  type ClassicMember,
  ClassicMembers,
  isWaiting,
  type LiveMember,
  type StoredClassicGroup,
} from './classic-members.ts';
import {
  areEqual,
  type JoinRequest,
  type JoinResponse,
  type MemberIdentity,
  noBytes,
  type SyncRequest,
  type SyncResponse,
  unjoined,
  unsynced,
} from './classic-messages.ts';

const {
  FENCED_INSTANCE_ID,
  ILLEGAL_GENERATION,
  INCONSISTENT_GROUP_PROTOCOL,
  MEMBER_ID_REQUIRED,
  NONE,
  REBALANCE_IN_PROGRESS,
  UNKNOWN_MEMBER_ID,
} = protocolErrorCodes;

/**
 * `Empty`: no members. `PreparingRebalance`: waiting for members to rejoin. `CompletingRebalance`: waiting for the
 * leader's assignment. `Stable`: the assignment is complete.
 */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable';

export interface ClassicGroupContext {
  readonly runtime: Runtime;
  /** Returns a new unique member ID with this prefix. */
  readonly nextMemberId: (name: string) => string;
  /** Picks a new group leader. Any member will do: Kafka uses hash table order. */
  readonly nextLeader: (memberIds: readonly string[]) => string;
  /** Whether a member is known to be alive, so that its session does not expire. */
  readonly isConnected?: (memberId: string) => boolean;
  /** Persists the group to `__consumer_offsets`. `done` receives an error code. */
  readonly store: (group: StoredClassicGroup, done: (errorCode: number) => void) => void;
}

/**
 * The coordinator's state for a classic-protocol group. The leader computes the assignment; the coordinator only
 * manages membership.
 *
 * Sessions expire lazily, on the next request. A timer runs only while a member waits for others.
 */
export class ClassicGroup {
  readonly kind = 'classic';
  readonly #context: ClassicGroupContext;
  readonly #members = new ClassicMembers();
  /** Members that have not sent SyncGroup yet, with their deadlines. */
  readonly #mustSync = new Map<string, number>();
  /** Pending member IDs, with their expiry times. A rebalance waits for them too. */
  readonly #promisedIds = new Map<string, number>();
  #state: GroupState = 'Empty';
  #generation = 0;
  #protocolType: string | null = null;
  #protocol: string | null = null;
  #leader = '';
  /** When the rebalance proceeds without members that have not rejoined. */
  #rebalanceEndsMs = Number.POSITIVE_INFINITY;
  #timer: TimerHandle | null = null;
  #sinceMs: number;

  /** `stored` is the state persisted by an earlier coordinator. */
  constructor(context: ClassicGroupContext, stored: StoredClassicGroup | null = null) {
    this.#context = context;
    this.#sinceMs = stored?.sinceMs ?? context.runtime.wallClockMs();
    if (stored === null) return;
    this.#generation = stored.generation;
    this.#protocolType = stored.protocolType || null;
    this.#protocol = stored.protocol;
    this.#leader = stored.leader;
    for (const member of stored.members) {
      const live: LiveMember = { ...member, expiresMs: 0, joining: null, syncing: null };
      this.#touch(live);
      this.#members.add(live);
    }
    if (this.#members.size > 0) this.#state = 'Stable';
  }

  get state(): GroupState {
    return this.#state;
  }

  get generation(): number {
    return this.#generation;
  }

  /** Null until a member has joined. */
  get protocolType(): string | null {
    return this.#protocolType;
  }

  get protocol(): string | null {
    return this.#protocol;
  }

  /** The leader's member ID; empty without members. */
  get leader(): string {
    return this.#leader;
  }

  get memberIds(): string[] {
    return this.#members.ids;
  }

  get members(): readonly ClassicMember[] {
    return this.#members.all;
  }

  /** When the group became empty or was last assigned. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** Responds once all members have joined, or immediately if no rebalance is needed. */
  join(request: JoinRequest, done: (response: JoinResponse) => void): void {
    this.removeExpired();
    const { memberId, instanceId } = request;
    const instance = this.#members.findInstance(instanceId);
    if (!this.#canJoin(request)) done(unjoined(INCONSISTENT_GROUP_PROTOCOL, memberId));
    else if (memberId === '' && instance !== undefined) this.#replace(instance, request, done);
    else if (memberId === '' || this.#promisedIds.has(memberId)) this.#joinNew(request, done);
    else {
      const errorCode = this.#members.find(request);
      if (typeof errorCode === 'number') done(unjoined(errorCode, memberId));
      else this.#joinAgain(errorCode, request, done);
    }
  }

  #joinNew(request: JoinRequest, done: (response: JoinResponse) => void): void {
    const { memberId, needsId, instanceId, sessionTimeoutMs, protocolType } = request;
    const id = memberId || this.#nextId(request);
    if (memberId === '' && needsId && instanceId === null) {
      this.#promisedIds.set(id, this.#nowMs + sessionTimeoutMs);
      done(unjoined(MEMBER_ID_REQUIRED, id));
      return;
    }
    this.#promisedIds.delete(id);
    this.#protocolType = protocolType;
    this.#members.add({
      ...timeoutsOf(request),
      memberId: id,
      instanceId,
      clientId: request.clientId,
      protocols: request.protocols,
      assignment: noBytes,
      expiresMs: Number.POSITIVE_INFINITY,
      joining: done,
      syncing: null,
    });
    this.rebalance();
  }

  #joinAgain(member: LiveMember, request: JoinRequest, done: (response: JoinResponse) => void): void {
    const { protocols } = request;
    const isSettled =
      this.#state === 'CompletingRebalance' || (this.#state === 'Stable' && member.memberId !== this.#leader);
    const changesNothing = isSettled && areEqual(member.protocols, protocols);
    Object.assign(member, timeoutsOf(request), { protocols });
    if (changesNothing) {
      this.#touch(member);
      done(this.#joined(member));
      return;
    }
    member.joining = done;
    this.rebalance();
  }

  /** A restarted static member keeps its assignment without a rebalance. */
  #replace(old: LiveMember, request: JoinRequest, done: (response: JoinResponse) => void): void {
    const { joining, syncing } = old;
    Object.assign(old, { joining: null, syncing: null });
    joining?.(unjoined(FENCED_INSTANCE_ID, old.memberId));
    syncing?.(unsynced(FENCED_INSTANCE_ID));
    const memberId = this.#nextId(request);
    const member: LiveMember = {
      ...old,
      ...timeoutsOf(request),
      memberId,
      protocols: request.protocols,
      joining: done,
    };
    this.#members.remove(old);
    this.#mustSync.delete(old.memberId);
    this.#members.add(member);
    const wasLeader = old.memberId === this.#leader;
    if (wasLeader) this.#leader = memberId;
    if (this.#state !== 'Stable' || this.#members.electProtocol() !== this.#protocol) {
      this.rebalance();
      return;
    }
    this.#touch(member);
    this.#context.store(this.stored(), (errorCode) => {
      member.joining = null;
      if (errorCode !== NONE) done(unjoined(errorCode, ''));
      else if (request.canSkipAssignment) done({ ...this.#joined(member), skipAssignment: wasLeader });
      // A client that cannot skip the assignment must not learn that it is the leader.
      else done({ ...this.#joined(member), leader: wasLeader ? old.memberId : this.#leader, members: [] });
    });
  }

  /** Responds once the leader has sent the assignment. */
  sync(request: SyncRequest, done: (response: SyncResponse) => void): void {
    this.removeExpired();
    const { memberId, generation, assignments } = request;
    const member = this.#check(request, generation);
    if (typeof member === 'number') {
      done(unsynced(member));
      return;
    }
    if (!this.#hasProtocol(request) || this.#state === 'PreparingRebalance') {
      done(unsynced(this.#hasProtocol(request) ? REBALANCE_IN_PROGRESS : INCONSISTENT_GROUP_PROTOCOL));
      return;
    }
    this.#touch(member);
    this.#mustSync.delete(memberId);
    if (this.#state === 'Stable') {
      done(this.#synced(member));
      return;
    }
    member.syncing = done;
    if (memberId === this.#leader) {
      const byMember = new Map(assignments.map((each) => [each.memberId, each.assignment]));
      this.#context.store(this.stored(byMember), (errorCode) => this.#settle(generation, byMember, errorCode));
    }
    this.#arm();
  }

  #settle(generation: number, assignments: ReadonlyMap<string, Uint8Array>, errorCode: number): void {
    if (this.#state !== 'CompletingRebalance' || this.#generation !== generation) return;
    if (errorCode !== NONE) {
      for (const each of this.#members.all) this.#respondToSync(each, unsynced(errorCode));
      this.rebalance();
      return;
    }
    for (const each of this.#members.all)
      Object.assign(each, { assignment: assignments.get(each.memberId) ?? noBytes });
    this.#enter('Stable');
    for (const each of this.#members.all) this.#respondToSync(each, this.#synced(each));
    this.#arm();
  }

  /** The returned error code says when the member must rejoin. */
  heartbeat(identity: MemberIdentity, generation: number): number {
    this.removeExpired();
    const member = this.#check(identity, generation);
    if (typeof member === 'number') return member;
    this.#touch(member);
    return this.#state === 'PreparingRebalance' ? REBALANCE_IN_PROGRESS : NONE;
  }

  /** A static member can be removed by instance ID alone. */
  leave(identity: MemberIdentity): number {
    this.removeExpired();
    if (this.#promisedIds.delete(identity.memberId)) {
      this.#completeIfAllJoined();
      return NONE;
    }
    const isByInstance = identity.memberId === '' && identity.instanceId !== null;
    const member = isByInstance
      ? (this.#members.findInstance(identity.instanceId) ?? UNKNOWN_MEMBER_ID)
      : this.#members.find(identity);
    if (typeof member === 'number') return member;
    this.#remove([member]);
    return NONE;
  }

  /** Validates an offset commit. A non-member may commit to an empty group, and always within a transaction. */
  checkCommit(identity: MemberIdentity, generation: number, isTransactional = false): number {
    this.removeExpired();
    const hasNoIdentity = generation < 0 && identity.memberId === '' && identity.instanceId === null;
    if ((generation < 0 && this.#state === 'Empty') || (isTransactional && hasNoIdentity)) return NONE;
    const member = this.#check(identity, generation);
    if (typeof member === 'number') return member;
    this.#touch(member);
    return this.#state === 'CompletingRebalance' && !isTransactional ? REBALANCE_IN_PROGRESS : NONE;
  }

  /** The coordinator moved or the group changed protocol: fails all waiting requests. */
  end(errorCode: number): void {
    this.#stopTimer();
    for (const member of this.#members.all) {
      const { joining } = member;
      member.joining = null;
      joining?.(unjoined(errorCode, member.memberId));
      this.#respondToSync(member, unsynced(errorCode));
    }
  }

  /** The state to persist, with the new assignments. */
  stored(assignments: ReadonlyMap<string, Uint8Array> | null = null): StoredClassicGroup {
    return {
      kind: 'classic',
      protocolType: this.#protocolType ?? '',
      protocol: this.#protocol,
      generation: this.#generation,
      leader: this.#leader,
      members: this.#members.stored(assignments),
      sinceMs: this.#context.runtime.wallClockMs(),
    };
  }

  // ---- rebalancing

  /** Requires all members to rejoin. */
  rebalance(): void {
    if (this.#state !== 'PreparingRebalance') {
      for (const member of this.#members.all) this.#respondToSync(member, unsynced(REBALANCE_IN_PROGRESS));
      this.#enter('PreparingRebalance');
      this.#mustSync.clear();
      this.#rebalanceEndsMs = this.#nowMs + this.#members.rebalanceTimeoutMs;
    }
    this.#completeIfAllJoined();
  }

  #completeIfAllJoined(): void {
    const isMissing = this.#promisedIds.size > 0 || this.#members.joined.length < this.#members.size;
    if (this.#state === 'PreparingRebalance' && !isMissing) this.#complete();
    this.#arm();
  }

  #complete(): void {
    this.#generation++;
    this.#rebalanceEndsMs = Number.POSITIVE_INFINITY;
    if (this.#members.size === 0) {
      this.#enter('Empty');
      this.#protocol = null;
      this.#leader = '';
      this.#context.store(this.stored(), () => {});
      return;
    }
    const { joined, rebalanceTimeoutMs } = this.#members;
    if (!joined.some(({ memberId }) => memberId === this.#leader)) this.#leader = joined[0]!.memberId;
    this.#protocol = this.#members.electProtocol();
    this.#enter('CompletingRebalance');
    for (const member of joined) {
      const { joining } = member;
      member.joining = null;
      this.#touch(member);
      this.#mustSync.set(member.memberId, this.#nowMs + rebalanceTimeoutMs);
      joining!(this.#joined(member));
    }
  }

  #remove(gone: readonly LiveMember[]): void {
    for (const member of gone) {
      this.#members.remove(member);
      this.#mustSync.delete(member.memberId);
      this.#respondToSync(member, unsynced(UNKNOWN_MEMBER_ID));
    }
    if (!this.#members.has(this.#leader))
      this.#leader = this.#members.size > 0 ? this.#context.nextLeader(this.memberIds) : '';
    if (gone.length > 0) this.rebalance();
  }

  #enter(state: GroupState): void {
    this.#state = state;
    this.#sinceMs = this.#context.runtime.wallClockMs();
  }

  // ---- time

  get #nowMs(): number {
    return this.#context.runtime.monotonicMs();
  }

  #touch(member: LiveMember): void {
    member.expiresMs = this.#nowMs + member.sessionTimeoutMs;
  }

  #sessionEndsMs({ memberId, expiresMs }: LiveMember): number {
    return this.#context.isConnected?.(memberId) ? Number.POSITIVE_INFINITY : expiresMs;
  }

  /** Removes expired members. After the rebalance timeout, also removes dynamic members that have not rejoined. */
  removeExpired(): void {
    const nowMs = this.#nowMs;
    for (const [id, expiresMs] of this.#promisedIds) if (expiresMs <= nowMs) this.#promisedIds.delete(id);
    const isOver = this.#state === 'PreparingRebalance' && this.#rebalanceEndsMs <= nowMs;
    if (isOver) this.#promisedIds.clear();
    const gone = this.#members.all.filter(
      (member) =>
        !isWaiting(member) &&
        ((isOver && member.instanceId === null) ||
          this.#sessionEndsMs(member) <= nowMs ||
          (this.#mustSync.get(member.memberId) ?? nowMs + 1) <= nowMs),
    );
    if (gone.length > 0) this.#remove(gone);
    else this.#completeIfAllJoined();
    if (!isOver || this.#state !== 'PreparingRebalance') return;
    if (this.#members.joined.length > 0) this.#complete();
    else this.#rebalanceEndsMs = nowMs + this.#members.rebalanceTimeoutMs;
    this.#arm();
  }

  /** While requests are waiting, sets a timer for the next member's expiry. */
  #arm(): void {
    this.#stopTimer();
    const members = this.#members.all;
    if (!members.some(isWaiting)) return;
    const others = members.filter((member) => !isWaiting(member)).map((member) => this.#sessionEndsMs(member));
    const limits = [...this.#promisedIds.values(), ...this.#mustSync.values()];
    const nextMs = Math.min(this.#rebalanceEndsMs, ...others, ...limits);
    if (nextMs === Number.POSITIVE_INFINITY) return;
    this.#timer = scheduleQuietly(this.#context.runtime, nextMs - this.#nowMs, () => this.removeExpired());
  }

  #stopTimer(): void {
    if (this.#timer !== null) this.#context.runtime.cancel(this.#timer);
    this.#timer = null;
  }

  // ---- responses

  #nextId({ clientId, instanceId }: JoinRequest): string {
    return this.#context.nextMemberId(instanceId ?? clientId);
  }

  #canJoin({ protocolType, protocols }: JoinRequest): boolean {
    if (this.#members.size === 0) return protocolType !== '' && protocols.length > 0;
    return protocolType === this.#protocolType && this.#members.canAll(protocols);
  }

  #hasProtocol({ protocolType, protocol }: SyncRequest): boolean {
    const isSame = (given: string | null, own: string | null) => given === null || own === null || given === own;
    return isSame(protocolType, this.#protocolType) && isSame(protocol, this.#protocol);
  }

  #check(identity: MemberIdentity, generation: number): LiveMember | number {
    const member = this.#members.find(identity);
    return typeof member === 'number' || generation === this.#generation ? member : ILLEGAL_GENERATION;
  }

  #joined({ memberId }: LiveMember): JoinResponse {
    const members = memberId === this.#leader ? this.#members.all : [];
    return {
      errorCode: NONE,
      memberId,
      generation: this.#generation,
      protocolType: this.#protocolType,
      protocol: this.#protocol,
      leader: this.#leader,
      skipAssignment: false,
      members: members.map((each) => ({
        memberId: each.memberId,
        instanceId: each.instanceId,
        metadata: each.protocols.find(({ name }) => name === this.#protocol)!.metadata,
      })),
    };
  }

  #synced({ assignment }: LiveMember): SyncResponse {
    return { errorCode: NONE, protocolType: this.#protocolType, protocol: this.#protocol, assignment };
  }

  #respondToSync(member: LiveMember, response: SyncResponse): void {
    const { syncing } = member;
    member.syncing = null;
    if (syncing === null) return;
    this.#touch(member);
    syncing(response);
  }
}

const timeoutsOf = ({ sessionTimeoutMs, rebalanceTimeoutMs }: JoinRequest) => ({
  sessionTimeoutMs,
  // Old versions have no separate rebalance timeout.
  rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
});
