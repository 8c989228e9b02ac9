import type { ConsumerMessage } from '@sendonce/consumer';
import { fetchPage, type OffsetRange, type Page, type PageRequest } from '@sendonce/consumer/operations';
import { SendonceError } from '@sendonce/foundation';
import type { PartitionLayout } from '../model/facts.ts';
import { type Cluster, nameOf } from './cluster.ts';
import { offsetsAt, timestamps } from './offsets.ts';

export type LedRange = PartitionLayout & OffsetRange;

/** Reads a range a fetch at a time, across leader changes. It joins no group. */
export async function* pagesOf(cluster: Cluster, range: LedRange, options: PageRequest = {}): AsyncGenerator<Page> {
  let layout: PartitionLayout = range;
  const fetchFrom = async (from: number, isRetry: boolean): Promise<Page> => {
    if (isRetry) layout = (await cluster.withCurrentLeaders([layout]))[0]!;
    const { transport, timeoutMs } = cluster;
    const page = await fetchPage(transport, layout.leader, { ...range, from }, { ...options, timeoutMs });
    if (page !== null) return page;
    // Retention may have removed records meanwhile.
    const start = Number((await offsetsAt(cluster, [layout], timestamps.earliest)).get(nameOf(range)));
    if (start > from) return { messages: [], next: start };
    throw new SendonceError(`Cannot read ${nameOf(range)}: it was truncated or recreated.`, { code: 'FETCH' });
  };
  for (let from = range.from; from < range.to;) {
    const page = await cluster.retried((isRetry) => fetchFrom(from, isRetry));
    from = page.next;
    yield page;
  }
}

/** Yields the messages at these ascending offsets, where they still exist. What lies between two fetches is left out. */
export async function* messagesAt(
  cluster: Cluster,
  layout: PartitionLayout,
  offsets: readonly number[],
): AsyncGenerator<ConsumerMessage> {
  const wanted = new Set(offsets);
  const request: PageRequest = { maxBytes: 65_536, keep: ({ offset }) => wanted.has(Number(offset)) };
  let readTo = 0;
  for (const from of offsets) {
    if (from < readTo) continue;
    for await (const { messages, next } of pagesOf(cluster, { ...layout, from, to: offsets.at(-1)! + 1 }, request)) {
      yield* messages;
      readTo = next;
      break;
    }
  }
}

/** `null` if the range holds only transaction markers. By default, open transactions count, since consumers wait behind them. */
export async function firstMessageOf(
  cluster: Cluster,
  range: LedRange,
  request: PageRequest = { maxBytes: 4_096, readsUncommitted: true },
): Promise<ConsumerMessage | null> {
  for await (const { messages } of pagesOf(cluster, range, request)) if (messages.length > 0) return messages[0]!;
  return null;
}
