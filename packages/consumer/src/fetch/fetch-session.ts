import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { TopicPartition } from '../model/topic-partition.ts';

/** A partition's parameters in a Fetch request. */
export interface FetchTarget extends TopicPartition {
  /**
   * The `Partition` object, which is new each time that the partition is assigned. A different object forces a full request, because what
   * the broker's fetch session cached for an earlier assignment must not be reused.
   */
  readonly owner: { readonly name: string };
  readonly topicId: string | undefined;
  readonly fetchOffset: number;
  readonly leaderEpoch: number;
  readonly maxBytes: number;
}

export interface SessionRequest {
  readonly sessionId: number;
  readonly sessionEpoch: number;
  /** The partitions to list in the request: all in a full request, and only the new or changed ones in an incremental request. */
  readonly sent: readonly FetchTarget[];
  readonly forgotten: readonly FetchTarget[];
}

const { FETCH_SESSION_ID_NOT_FOUND, FETCH_SESSION_TOPIC_ID_ERROR, INVALID_FETCH_SESSION_EPOCH, NONE } =
  protocolErrorCodes;

export const sessionErrors: readonly number[] = [
  FETCH_SESSION_ID_NOT_FOUND,
  INVALID_FETCH_SESSION_EPOCH,
  FETCH_SESSION_TOPIC_ID_ERROR,
];

/** The session epoch of a full request, which closes the session with the given ID, if any, and asks for a new one. */
const initialEpoch = 0;
const int32Max = 0x7fffffff;

export function withoutSession(targets: readonly FetchTarget[]): SessionRequest {
  return { sessionId: 0, sessionEpoch: -1, sent: targets, forgotten: [] };
}

export function isIncremental({ sessionEpoch }: SessionRequest): boolean {
  return sessionEpoch > initialEpoch;
}

/** The client's side of an incremental fetch session (KIP-227). One request is in flight at a time. */
export class FetchSession {
  #id = 0;
  #epoch = initialEpoch;
  #usesTopicIds = false;
  /** The fetch parameters that the broker has cached for this session, by partition name. */
  readonly #cached = new Map<string, FetchTarget>();

  /** Builds the next request, which adds, updates and removes partitions so that the broker's session contains exactly `targets`. */
  next(targets: readonly FetchTarget[], usesTopicIds: boolean): SessionRequest {
    const cached = this.#cached;
    const sent: FetchTarget[] = [];
    let isFull = this.#epoch === initialEpoch || usesTopicIds !== this.#usesTopicIds;
    for (const target of targets) {
      const before = cached.get(target.owner.name);
      if (before !== undefined && (before.owner !== target.owner || before.topicId !== target.topicId)) isFull = true;
      if (before !== undefined && !isFull && isSame(before, target)) continue;
      cached.set(target.owner.name, target);
      sent.push(target);
    }
    let forgotten: FetchTarget[] = [];
    if (cached.size > targets.length) {
      const kept = new Set(targets.map(({ owner }) => owner));
      forgotten = [...cached.values()].filter(({ owner }) => !kept.has(owner));
      for (const { owner } of forgotten) cached.delete(owner.name);
    }
    this.#usesTopicIds = usesTopicIds;
    if (!isFull) return { sessionId: this.#id, sessionEpoch: this.#epoch, sent, forgotten };
    this.#epoch = initialEpoch;
    return { sessionId: this.#id, sessionEpoch: initialEpoch, sent: targets, forgotten: [] };
  }

  responded({ errorCode, sessionId }: { readonly errorCode: number; readonly sessionId: number }): void {
    if (errorCode !== NONE) {
      if (errorCode === FETCH_SESSION_ID_NOT_FOUND) this.#id = 0;
      this.failed();
      return;
    }
    // A session ID of 0 means that the broker has granted no session, or has closed it.
    this.#id = sessionId;
    this.#epoch = sessionId === 0 ? initialEpoch : (this.#epoch % int32Max) + 1;
  }

  /** Records a failed request. The broker may or may not have applied it, so the next request replaces the session. */
  failed(): void {
    this.#epoch = initialEpoch;
  }
}

function isSame(one: FetchTarget, other: FetchTarget): boolean {
  return (
    one.fetchOffset === other.fetchOffset && one.leaderEpoch === other.leaderEpoch && one.maxBytes === other.maxBytes
  );
}
