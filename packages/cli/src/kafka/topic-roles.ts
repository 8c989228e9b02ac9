import type { ConsumerMessage } from '@sendonce/consumer';
import { partitionsOf, type TopicLayout } from '../model/facts.ts';
import { isDeadLetterName, isRetryName } from '../model/topic-names.ts';
import { moveOf } from '../records/entries.ts';
import { type Cluster, nameOf } from './cluster.ts';
import type { LogBounds } from './offsets.ts';
import { firstMessageOf, type LedRange, pagesOf } from './records.ts';

export type TopicRole = 'events' | 'retry' | 'dead-letters';

const lastRecordsRead = 10;
/** What Spring Kafka and Kafka Connect add to their dead letters. */
const foreignHeader = /^(kafka_dlt-|__connect\.errors\.)/;

/** By topic, so that a repeated report does not fetch the same records again. */
const lastSamples = new WeakMap<Cluster, Map<string, { readonly at: string; readonly role: TopicRole }>>();

/** Decides by the headers of its records. A name only makes it read more of them, and labels a topic that has none to read. */
export async function roleOf(
  cluster: Cluster,
  topic: TopicLayout,
  { starts, ends }: LogBounds,
  readers: readonly string[],
): Promise<TopicRole> {
  const { name, topicId } = topic;
  const ranges = partitionsOf(topic)
    .map((each) => ({ ...each, from: Number(starts.get(nameOf(each))), to: Number(ends.get(nameOf(each))) }))
    .filter(({ from, to }) => from < to);
  const unread = readers.length === 0 && isDeadLetterName(name) ? 'dead-letters' : 'events';
  const [first] = ranges;
  if (first === undefined) return unread;
  const isSuggestive = isDeadLetterName(name) || isRetryName(name);
  const tails = isSuggestive ? ranges : [];
  const known = lastSamples.get(cluster) ?? new Map();
  lastSamples.set(cluster, known);
  const at = [topicId, readers, first.partition, first.from, ...tails.map(({ to }) => to)].join();
  if (known.get(name)?.at === at) return known.get(name).role;
  const role = await sampledRole(cluster, first, tails, readers).catch(() => null);
  if (role !== null) known.set(name, { at, role });
  return role ?? unread;
}

async function sampledRole(
  cluster: Cluster,
  head: LedRange,
  tails: readonly LedRange[],
  readers: readonly string[],
): Promise<TopicRole | null> {
  const first = await firstMessageOf(cluster, head);
  const role = first && roleIn(first, readers);
  if (role !== null && role !== 'events') return role;
  for (const range of tails) {
    const tail = { ...range, from: Math.max(range.from, range.to - lastRecordsRead) };
    for await (const { messages } of pagesOf(cluster, tail, { readsUncommitted: true })) {
      const found = messages.map((each) => roleIn(each, readers)).find((each) => each !== 'events');
      if (found !== undefined) return found;
    }
  }
  return role;
}

function roleIn(message: ConsumerMessage, readers: readonly string[]): TopicRole {
  // A handler that forwards headers copies these too, but the consumer of a retry topic is the group that they name.
  const group = moveOf(message, 'retry')?.group;
  if (group && (readers.length === 0 || readers.includes(group))) return 'retry';
  const isForeign = isDeadLetterName(message.topic) && message.headers.some(([name]) => foreignHeader.test(name));
  return isForeign || moveOf(message, 'dead-letter') !== null ? 'dead-letters' : 'events';
}
