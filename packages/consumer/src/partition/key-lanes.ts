import type { CommitCount } from '../model/deduplicator.ts';
import type { ConsumerMessage } from '../model/message.ts';
import { type HeldKeys, heldKeyFinder, keyHashOf } from './held-keys.ts';
import { detached, sizeOf } from './pinned-memory.ts';

/** The unfinished messages of one key, in order. Each message without a key has a lane of its own. */
export interface Lane {
  readonly id: string | bigint;
  readonly messages: ConsumerMessage[];
  /** The code or class of the first message's error, or `null` unless that message waits for a retry. */
  code: string | null;
}

/** About what a message's objects take beside its bytes. */
const messageOverheadBytes = 400;
/** Revisions differ also between the lanes of two starts. */
let lastRevision = 0;

/**
 * The unfinished messages of a partition with `holdKeys`, from one start or seek. Finished ones leave no trace. Once a lane's message has failed,
 * the lane is *held* until it is empty: its messages are copies, so that they keep no fetched batch in memory.
 */
export class KeyLanes {
  /** It changes whenever {@link heldKeys} may have. */
  revision: number = ++lastRevision;
  /** The offset after the last message that was added or passed over. */
  readTo: number;
  heldBytes = 0;
  /** How many lanes wait for a retry. */
  waitingCount = 0;
  readonly #lanes = new Map<Lane['id'], Lane>();
  readonly #held = new Set<Lane>();
  /** The messages of the other lanes, in log order. */
  readonly #flowing = new Set<ConsumerMessage>();
  /** What the previous owner committed, until the partition is read that far. */
  #inherited: (HeldKeys & { readonly find: ReturnType<typeof heldKeyFinder> }) | null;
  #commitCount: (() => CommitCount | null) | null = null;

  constructor(startOffset: number, inherited: HeldKeys | null) {
    this.readTo = startOffset;
    this.#inherited = inherited && { ...inherited, find: heldKeyFinder(inherited) };
  }

  get inherited(): HeldKeys | null {
    return this.#inherited;
  }

  get isConfirmed(): boolean {
    return this.#commitCount !== null;
  }

  get isEmpty(): boolean {
    return this.#lanes.size === 0;
  }

  get flowing(): ReadonlySet<ConsumerMessage> {
    return this.#flowing;
  }

  /** The oldest first. */
  get waiting(): Lane[] {
    return [...this.#held].filter(({ code }) => code !== null).sort((one, other) => firstOf(one) - firstOf(other));
  }

  /** Each message before this offset has finished or is held. */
  get passedTo(): number {
    return Number(this.#flowing.values().next().value?.offset ?? this.readTo);
  }

  /** Each message before this offset has finished. */
  get handledTo(): number {
    let offset = this.passedTo;
    for (const lane of this.#held) offset = Math.min(offset, firstOf(lane));
    return offset;
  }

  /** Called before the first message, with whether the database still has what the previous owner had finished. */
  confirm(isInheritedValid: boolean, commitCount: () => CommitCount | null): void {
    if (!isInheritedValid) this.#inherited = null;
    this.#commitCount = commitCount;
    this.revision = ++lastRevision;
  }

  /** Returns the message's lane if that is new, so that the caller runs it. */
  add(message: ConsumerMessage): Lane | null {
    const offset = Number(message.offset);
    const inherited = this.#inheritedAt(message);
    const known = inherited?.find(message);
    this.readTo = offset + 1;
    if (inherited !== null && known === undefined) return null;
    const id = message.key === null ? message.offset : message.key.toString('latin1');
    const existing = this.#lanes.get(id);
    const lane = existing ?? { id, messages: [], code: null };
    lane.messages.push(message);
    if (this.#held.has(lane)) this.#copy([message]);
    else this.#flowing.add(message);
    if (existing !== undefined) return null;
    this.#lanes.set(id, lane);
    if (known?.offset === offset && known.code !== null) this.hold(lane, known.code);
    return lane;
  }

  /** The lane's first message has failed. */
  hold(lane: Lane, code: string): void {
    if (lane.code === code) return;
    if (lane.code === null) this.waitingCount++;
    lane.code = code;
    this.revision = ++lastRevision;
    if (this.#held.has(lane)) return;
    this.#held.add(lane);
    for (const message of lane.messages) this.#flowing.delete(message);
    this.#copy(lane.messages);
  }

  /** The lane's first message has its outcome. */
  finish(lane: Lane): void {
    const message = lane.messages.shift()!;
    if (!this.#flowing.delete(message)) this.heldBytes -= bytesOf([message]);
    if (lane.code !== null) this.waitingCount--;
    lane.code = null;
    this.revision = ++lastRevision;
    if (lane.messages.length > 0) return;
    this.#lanes.delete(lane.id);
    this.#held.delete(lane);
  }

  /** What to commit with {@link handledTo}; `null` if that offset says all. `epochBefore` gives the leader epoch of a fetched record. */
  heldKeys(epochBefore: (offset: number) => number): HeldKeys | null {
    const inherited = this.#inherited !== null && this.#inherited.readTo > this.readTo ? this.#inherited : null;
    if (inherited === null && this.isEmpty) return null;
    const own = Array.from(this.#lanes.values(), (lane) => ({
      hash: keyHashOf(lane.messages[0]!.key),
      offset: firstOf(lane),
      code: lane.code,
    }));
    const hashes = new Set(own.map(({ hash }) => hash));
    const unread = (inherited?.keys ?? []).flatMap((key) => {
      if (key.offset >= this.readTo) return key;
      // The key's messages so far have finished, but more may follow.
      return key.hash === 0 || hashes.has(key.hash) ? [] : { ...key, offset: this.readTo, code: null };
    });
    return {
      readTo: inherited?.readTo ?? this.readTo,
      leaderEpoch: inherited?.leaderEpoch ?? epochBefore(this.readTo),
      commitCount: this.#commitCount === null ? (inherited?.commitCount ?? null) : this.#commitCount(),
      keys: [...own, ...unread].sort((one, other) => one.offset - other.offset),
    };
  }

  /** What the previous owner knew of this message, or `null`. */
  #inheritedAt({
    offset,
    leaderEpoch = -1,
  }: ConsumerMessage): { readonly find: ReturnType<typeof heldKeyFinder> } | null {
    const inherited = this.#inherited;
    if (inherited === null) return null;
    if (offset >= inherited.readTo || (inherited.leaderEpoch >= 0 && leaderEpoch > inherited.leaderEpoch))
      this.#inherited = null;
    return this.#inherited;
  }

  /** The messages stay the same objects, since a running attempt knows its message by identity. */
  #copy(messages: readonly ConsumerMessage[]): void {
    // Each gets memory of its own, so that it is freed when it finishes.
    for (const message of messages) Object.assign(message, detached([message])?.[0]);
    this.heldBytes += bytesOf(messages);
  }
}

function firstOf({ messages }: Lane): number {
  return Number(messages[0]!.offset);
}

function bytesOf(messages: readonly ConsumerMessage[]): number {
  return sizeOf(messages) + messages.length * messageOverheadBytes;
}
