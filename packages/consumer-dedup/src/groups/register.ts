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
 * `SHARED_NAMESPACE`, if the second has a `Date` as `from`, or one uses a KafkaJS adapter. Otherwise the second is refused. If it starts
 * during an outage of the store, or its pattern matches the topic only later, it stops within about five seconds of its first event. No library
 * can tell a rename from a second job, so give each job its own namespace.
 */
import type { Announcement } from '../model/store.ts';

/** An entry of the register, stored as JSON. Other releases read it, so fields may be added but never changed or removed. */
interface Entry {
  readonly groupId: string;
  readonly topics: readonly string[];
  /** Set if the group may read the topics although another one is named for them. */
  readonly takesOver?: true | undefined;
}

export interface Registered extends Entry {
  /** When the entry was written, by the store's clock. */
  readonly atMs: number;
}

export const registerOf = (namespace: string): string => `sendonce groups ${namespace}`;

/** An entry expires, so that throwaway groups do not add up for ever. A consumer that starts after half of this time writes it again. */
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
 * Returns the groups that keep `groupId` from reading one of `topics`. Two groups that start together can both get into the register.
 * The earlier entry then counts.
 */
export function rivalsOf(groupId: string, topics: readonly string[], register: readonly Registered[]): string[] {
  return topics.flatMap((topic) => {
    const named = register.filter((entry) => entry.topics.includes(topic));
    const own = named.filter((entry) => entry.groupId === groupId);
    if (own.some(({ takesOver }) => takesOver)) return [];
    const precedes = (other: Registered): boolean =>
      own.every(
        ({ atMs }) => !other.takesOver && (other.atMs - atMs || other.groupId.localeCompare(groupId, 'en')) < 0,
      );
    return named.filter((other) => other.groupId !== groupId && precedes(other)).map((other) => other.groupId);
  });
}

/** Returns those of `topics` for which the group has no entry that will last for another half of `keepEntryMs`. */
export function unregistered(groupId: string, topics: readonly string[], register: readonly Registered[]): string[] {
  const lasting = register.filter((entry) => entry.groupId === groupId && Date.now() - entry.atMs < keepEntryMs / 2);
  const listed = new Set(lasting.flatMap((entry) => entry.topics));
  return topics.filter((topic) => !listed.has(topic));
}
