/**
 * Keeps a second consumer group out of a namespace's topic, in which each would skip the events that the other has handled.
 *
 * The store keeps a register for each namespace, which names the groups that have read each topic. A consumer adds its group before it
 * joins. If another group is named for one of its topics, running or not, it is refused, unless it takes that topic over, as in a rename.
 * The former group stays in the register, so that the rename can be rolled back.
 *
 * @limit Deduplication: If you change `dedup.key`, the tenant or the store without the manual's steps, a duplicate that spans the deploy
 * takes effect again, in silence. Comparing the settings would also refuse the changes that cure repeats. Follow "Changing a running service".
 *
 * @limit Deduplication: Two groups to which you give one namespace and topic skip each other's events. That is only reported, as
 * `SHARED_NAMESPACE` and while both run, if one uses a KafkaJS adapter, if a pattern has matched a topic that is named like a retry or
 * dead-letter topic, or if they may be a rename: the second has a `Date` as `from`, or its process has stopped the first. Otherwise the second
 * is refused, unless the first is down and has not run since release 0.13.0. During an outage of the store, or if its pattern matches only
 * later, it stops about five seconds after its first event. No library can tell a rename from a second job, so give each its own namespace.
 */
import type { Announcement } from '../model/store.ts';

/** Registers a group for topics of a namespace. It is stored as JSON that other releases read, so fields may be added but never changed. */
interface Entry {
  /** A random text, which keeps an equal entry of another member from replacing the time of this one. */
  readonly id?: string;
  readonly groupId: string;
  readonly topics: readonly string[];
  /** Set if no other group's entry may keep this group from the topics, because it has taken them over, or is renewing its own entry. */
  readonly takesOver?: true | undefined;
}

export interface Registered extends Entry {
  /** When the entry was written, by the store's clock. */
  readonly atMs: number;
}

export const registerOf = (namespace: string): string => `sendonce groups ${namespace}`;

/** A register entry expires after this time, so that throwaway groups do not add up. A start after half of it renews the entry. */
export const keepEntryMs: number = 365 * 86_400_000;

/** Parses announcements that have a group and its topics. An entry `{}`, with which a consumer only reads a list, has neither. */
export function entriesIn<T extends Entry = Entry>(announced: readonly Announcement[]): (T & Registered)[] {
  return announced.flatMap(({ entry, atMs }) => {
    try {
      const parsed = JSON.parse(entry) as T;
      return typeof parsed.groupId === 'string' && Array.isArray(parsed.topics) ? { ...parsed, atMs } : [];
    } catch {
      return [];
    }
  });
}

/**
 * Returns the other groups that are registered for one of `topics`, and so keep `groupId` out. If `groupId` has an entry for that topic
 * too, as when two groups start together, the namespace's own group or else the earlier entry wins. `takesOver` neither wins nor loses.
 */
export function rivalsOf(
  groupId: string,
  namespace: string,
  topics: readonly string[],
  register: readonly Registered[],
): string[] {
  return topics.flatMap((topic) => {
    const named = register.filter((entry) => entry.topics.includes(topic));
    const own = named.filter((entry) => entry.groupId === groupId);
    if (own.some(({ takesOver }) => takesOver)) return [];
    const precedes = (other: Registered): boolean =>
      other.groupId === namespace ||
      own.every(
        ({ atMs }) => !other.takesOver && (other.atMs - atMs || other.groupId.localeCompare(groupId, 'en')) < 0,
      );
    return named.filter((other) => other.groupId !== groupId && precedes(other)).map((other) => other.groupId);
  });
}

/** Returns those of `topics` for which the group must write a register entry: it has none, or only ones past half of their lifetime. */
export function unregistered(groupId: string, topics: readonly string[], register: readonly Registered[]): string[] {
  const lasting = register.filter((entry) => entry.groupId === groupId && Date.now() - entry.atMs < keepEntryMs / 2);
  const listed = new Set(lasting.flatMap((entry) => entry.topics));
  return topics.filter((topic) => !listed.has(topic));
}
