import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { Runtime, TimerHandle } from '@sendonce/producer-core/transport';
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
  type JoinAnswer,
  type JoinRequest,
  type MemberIdentity,
  noBytes,
  type SyncAnswer,
  type SyncRequest,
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
 * `Empty`: no members. `PreparingRebalance`: waiting for all of them to join again. `CompletingRebalance`: waiting for the leader to deal the
 * partitions. `Stable`: everybody knows theirs.
 */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable';

export interface ClassicGroupSurroundings {
  readonly runtime: Runtime;
  /** An id that no member of the group ever had, which begins with this name. */
  readonly nextMemberId: (name: string) => string;
  /** Picks one of the members when the leader has gone. Anybody will do: in Kafka it is up to a hash table. */
  readonly nextLeader: (memberIds: readonly string[]) => string;
  /** Writes the group into its log. `done` gets an error code. */
  readonly store: (group: StoredClassicGroup, done: (errorCode: number) => void) => void;
}

/**
 * A group of the classic protocol, as its coordinator keeps it. Members deal the partitions among themselves; the group only sees to it that all of
 * them agree on who is in it.
 *
 * Nobody can see that a member's time is over without asking, so that is looked at when somebody asks. Only while a member waits for
 * others is there a timer.
 */
export class ClassicGroup {
  readonly kind = 'classic';
  readonly #surroundings: ClassicGroupSurroundings;
  readonly #members = new ClassicMembers();
  /** Who has not asked for its partitions yet, and until when it has to. */
  readonly #mustSync = new Map<string, number>();
  /** Ids that were given and not used yet, and when they expire. The group waits for them, too. */
  readonly #promisedIds = new Map<string, number>();
  #state: GroupState = 'Empty';
  #generation = 0;
  #protocolType: string | null = null;
  #protocol: string | null = null;
  #leader = '';
  /** When a rebalance goes on without those who did not join again. */
  #rebalanceEndsMs = Number.POSITIVE_INFINITY;
  #timer: TimerHandle | null = null;
  #sinceMs: number;

  /** `stored`: as an earlier coordinator left it. */
  constructor(surroundings: ClassicGroupSurroundings, stored: StoredClassicGroup | null = null) {
    this.#surroundings = surroundings;
    this.#sinceMs = stored?.sinceMs ?? surroundings.runtime.wallClockMs();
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

  /** Null before anybody has joined. */
  get protocolType(): string | null {
    return this.#protocolType;
  }

  get protocol(): string | null {
    return this.#protocol;
  }

  /** Its id; empty without members. */
  get leader(): string {
    return this.#leader;
  }

  get memberIds(): string[] {
    return this.#members.ids;
  }

  get members(): readonly ClassicMember[] {
    return this.#members.all;
  }

  /** When it became empty, or its partitions were dealt. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  /** Answers when all members have joined, or at once where nothing changes for them. */
  join(request: JoinRequest, done: (answer: JoinAnswer) => void): void {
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

  #joinNew(request: JoinRequest, done: (answer: JoinAnswer) => void): void {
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

  #joinAgain(member: LiveMember, request: JoinRequest, done: (answer: JoinAnswer) => void): void {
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

  /** A static member has restarted, and goes on with what it had: the others need not know. */
  #replace(old: LiveMember, request: JoinRequest, done: (answer: JoinAnswer) => void): void {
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
    this.#surroundings.store(this.stored(), (errorCode) => {
      member.joining = null;
      if (errorCode !== NONE) done(unjoined(errorCode, ''));
      else if (request.canSkipAssignment) done({ ...this.#joined(member), skipAssignment: wasLeader });
      // One that can't be told to leave the partitions alone must not learn that it leads.
      else done({ ...this.#joined(member), leader: wasLeader ? old.memberId : this.#leader, members: [] });
    });
  }

  /** Answers when the leader has dealt the partitions. */
  sync(request: SyncRequest, done: (answer: SyncAnswer) => void): void {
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
      const dealt = new Map(assignments.map((each) => [each.memberId, each.assignment]));
      this.#surroundings.store(this.stored(dealt), (errorCode) => this.#settle(generation, dealt, errorCode));
    }
    this.#arm();
  }

  #settle(generation: number, dealt: ReadonlyMap<string, Uint8Array>, errorCode: number): void {
    if (this.#state !== 'CompletingRebalance' || this.#generation !== generation) return;
    if (errorCode !== NONE) {
      for (const each of this.#members.all) this.#answerSync(each, unsynced(errorCode));
      this.rebalance();
      return;
    }
    for (const each of this.#members.all) Object.assign(each, { assignment: dealt.get(each.memberId) ?? noBytes });
    this.#enter('Stable');
    for (const each of this.#members.all) this.#answerSync(each, this.#synced(each));
    this.#arm();
  }

  /** A sign of life. Its answer tells a member that it has to join again. */
  heartbeat(identity: MemberIdentity, generation: number): number {
    this.removeExpired();
    const member = this.#check(identity, generation);
    if (typeof member === 'number') return member;
    this.#touch(member);
    return this.#state === 'PreparingRebalance' ? REBALANCE_IN_PROGRESS : NONE;
  }

  /** With the instance alone a static member can be removed by others. */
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

  /** Whether a commit counts. Without members anybody may commit who claims to be none, and in a transaction always. */
  checkCommit(identity: MemberIdentity, generation: number, isTransactional = false): number {
    this.removeExpired();
    const isNobody = generation < 0 && identity.memberId === '' && identity.instanceId === null;
    if ((generation < 0 && this.#state === 'Empty') || (isTransactional && isNobody)) return NONE;
    const member = this.#check(identity, generation);
    if (typeof member === 'number') return member;
    this.#touch(member);
    return this.#state === 'CompletingRebalance' && !isTransactional ? REBALANCE_IN_PROGRESS : NONE;
  }

  /** Another coordinates the group now, or it has become one of another kind: who waits is told so. */
  end(errorCode: number): void {
    this.#stopTimer();
    for (const member of this.#members.all) {
      const { joining } = member;
      member.joining = null;
      joining?.(unjoined(errorCode, member.memberId));
      this.#answerSync(member, unsynced(errorCode));
    }
  }

  /** As it goes into the log, with what is dealt now. */
  stored(dealt: ReadonlyMap<string, Uint8Array> | null = null): StoredClassicGroup {
    return {
      kind: 'classic',
      protocolType: this.#protocolType ?? '',
      protocol: this.#protocol,
      generation: this.#generation,
      leader: this.#leader,
      members: this.#members.stored(dealt),
      sinceMs: this.#surroundings.runtime.wallClockMs(),
    };
  }

  // ---- rebalancing

  /** All members have to join again. */
  rebalance(): void {
    if (this.#state !== 'PreparingRebalance') {
      for (const member of this.#members.all) this.#answerSync(member, unsynced(REBALANCE_IN_PROGRESS));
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
      this.#surroundings.store(this.stored(), () => {});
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
      this.#answerSync(member, unsynced(UNKNOWN_MEMBER_ID));
    }
    if (!this.#members.has(this.#leader))
      this.#leader = this.#members.size > 0 ? this.#surroundings.nextLeader(this.memberIds) : '';
    if (gone.length > 0) this.rebalance();
  }

  #enter(state: GroupState): void {
    this.#state = state;
    this.#sinceMs = this.#surroundings.runtime.wallClockMs();
  }

  // ---- time

  get #nowMs(): number {
    return this.#surroundings.runtime.monotonicMs();
  }

  #touch(member: LiveMember): void {
    member.expiresMs = this.#nowMs + member.sessionTimeoutMs;
  }

  /** Members whose time is over go; a rebalance that lasts too long goes on without those who did not join, but for static ones. */
  removeExpired(): void {
    const nowMs = this.#nowMs;
    for (const [id, expiresMs] of this.#promisedIds) if (expiresMs <= nowMs) this.#promisedIds.delete(id);
    const isOver = this.#state === 'PreparingRebalance' && this.#rebalanceEndsMs <= nowMs;
    if (isOver) this.#promisedIds.clear();
    const gone = this.#members.all.filter(
      (member) =>
        !isWaiting(member) &&
        ((isOver && member.instanceId === null) ||
          member.expiresMs <= nowMs ||
          (this.#mustSync.get(member.memberId) ?? nowMs + 1) <= nowMs),
    );
    if (gone.length > 0) this.#remove(gone);
    else this.#completeIfAllJoined();
    if (!isOver || this.#state !== 'PreparingRebalance') return;
    if (this.#members.joined.length > 0) this.#complete();
    else this.#rebalanceEndsMs = nowMs + this.#members.rebalanceTimeoutMs;
    this.#arm();
  }

  /** Wakes up for those who wait, when the next of the others may have died. */
  #arm(): void {
    this.#stopTimer();
    const members = this.#members.all;
    if (!members.some(isWaiting)) return;
    const others = members.filter((member) => !isWaiting(member)).map(({ expiresMs }) => expiresMs);
    const limits = [...this.#promisedIds.values(), ...this.#mustSync.values()];
    const nextMs = Math.min(this.#rebalanceEndsMs, ...others, ...limits);
    if (nextMs === Number.POSITIVE_INFINITY) return;
    this.#timer = scheduleQuietly(this.#surroundings.runtime, nextMs - this.#nowMs, () => this.removeExpired());
  }

  #stopTimer(): void {
    if (this.#timer !== null) this.#surroundings.runtime.cancel(this.#timer);
    this.#timer = null;
  }

  // ---- answers

  #nextId({ clientId, instanceId }: JoinRequest): string {
    return this.#surroundings.nextMemberId(instanceId ?? clientId);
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

  #joined({ memberId }: LiveMember): JoinAnswer {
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

  #synced({ assignment }: LiveMember): SyncAnswer {
    return { errorCode: NONE, protocolType: this.#protocolType, protocol: this.#protocol, assignment };
  }

  #answerSync(member: LiveMember, answer: SyncAnswer): void {
    const { syncing } = member;
    member.syncing = null;
    if (syncing === null) return;
    this.#touch(member);
    syncing(answer);
  }
}

const timeoutsOf = ({ sessionTimeoutMs, rebalanceTimeoutMs }: JoinRequest) => ({
  sessionTimeoutMs,
  // Members of old versions have one time for both.
  rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
});
