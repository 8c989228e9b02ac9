/**
 * Gives a consumer what it needs to tell whether its group and the store belong together. `start/join-check.ts` of the consumer decides.
 *
 * For that, groups of all namespaces must find each other. So they announce themselves under reserved names, such as `sendonce new groups`,
 * and not under their own namespaces.
 */
import { type IdentifiedTopic, newGroups, readersOf, type StoreOwners, type StoreRecords } from '../model/owners.ts';
import type { Announcement, DedupStore } from '../model/store.ts';

type Announce = NonNullable<DedupStore['announce']>;

const newForMs = 600_000;
/** How long a group stays in a topic's list of readers. It adds itself only when it starts. The limit keeps throwaway groups from adding up. */
const keepReaderMs = 365 * 86_400_000;

/** Returns the store's requests that find the groups using it, or `undefined` if it lacks them. `whenReady` opens the store before each. */
export function storeOwners(
  store: DedupStore & { readonly records?: StoreRecords },
  { commitOffsets, namespace }: { readonly commitOffsets: boolean; readonly namespace: string },
  whenReady: <T>(request: () => Promise<T>) => Promise<T>,
): StoreOwners | undefined {
  const announce = store.announce?.bind(store);
  if (announce === undefined) return undefined;
  const records =
    store.kind === 'lease' ? announcedReaders(announce, namespace) : commitOffsets ? store.records : undefined;
  if (records === undefined) return undefined;
  const { readHome, renewHome, readers, addReader } = records;
  const opening =
    <Args extends unknown[], T>(request: (...args: Args) => Promise<T>) =>
    (...args: Args): Promise<T> =>
      whenReady(() => request(...args));
  return {
    ...(readHome && renewHome && { readHome: opening(readHome), renewHome: opening(renewHome) }),
    ...(addReader && { addReader: opening(addReader) }),
    readers: opening(readers),
    announceNew: opening((groupId: string, isFirst?: boolean) => announceNew(announce, groupId, isFirst)),
  };
}

async function announceNew(announce: Announce, groupId: string, isFirst?: boolean): Promise<Map<string, number>> {
  const announced = await announce(newGroups, JSON.stringify({ groupId, isFirst }), newForMs);
  const young = timesByGroup(announced.filter(({ entry }) => JSON.parse(entry).isFirst));
  return new Map([...timesByGroup(announced)].filter(([group]) => young.has(group)));
}

/**
 * Redis has no offsets table in which to find the groups that have read a topic, so each topic has a list of them. `announce` always writes
 * an entry, so a consumer that only wants to read the list sends one without a group.
 */
function announcedReaders(announce: Announce, namespace: string): StoreRecords {
  const announceFor = async (topics: readonly IdentifiedTopic[], entry: object): Promise<string[]> => {
    const lists = topics.map((topic) => announce(readersOf(topic), JSON.stringify(entry), keepReaderMs));
    return [...timesByGroup((await Promise.all(lists)).flat()).keys()];
  };
  return {
    readers: (_, topics) => announceFor(topics, {}),
    // The namespace is stored too, because the `sendonce` command needs it to find the group's idempotency keys.
    addReader: async (groupId, topics) => void (await announceFor(topics, { groupId, namespace })),
  };
}

function timesByGroup(announced: readonly Announcement[]): Map<string, number> {
  const times = new Map<string, number>();
  for (const { entry, atMs } of announced) {
    const { groupId } = JSON.parse(entry) as { groupId?: string };
    if (groupId !== undefined) times.set(groupId, Math.max(atMs, times.get(groupId) ?? atMs));
  }
  return times;
}
