/**
 * Notices a topic whose events keep waiting behind another topic's in a consumer's queue for connections.
 *
 * With a high `concurrency`, a topic that has a backlog queues hundreds of handlers. That queue moves quickly, so its waits are not long ones
 * (see `long-waits.ts`). But a topic beside it that has only a few events under way gets a connection once for each pass through the whole queue.
 * Topics that have queues of their own share the connections, and are not reported.
 */
import type { Crowded } from '../session/connection.ts';
import { LongWaits } from './long-waits.ts';

/** A topic crowds out others once it has queued this many events for each connection. */
const crowdPerConnection = 8;

interface TopicQueue {
  waiting: number;
  /** The topic's waits behind a crowd, and that crowd's topic. This is `null` until there has been one. */
  crowded: { readonly waits: LongWaits; by: string } | null;
}

export class Crowding {
  readonly #lanes = new Map<string, Map<string, TopicQueue>>();

  /** Starts an event's wait in a lane, in which `inLane` others wait. Returns the function that ends it. */
  begin(lane: string, topic: string, inLane: number, connections: number): () => void {
    if (!this.#lanes.has(lane)) this.#lanes.set(lane, new Map());
    const topics = this.#lanes.get(lane)!;
    if (!topics.has(topic)) topics.set(topic, { waiting: 0, crowded: null });
    const own = topics.get(topic)!;
    const crowd = crowdPerConnection * connections;
    const mayBeCrowded = own.waiting < connections && inLane >= crowd;
    const by = mayBeCrowded ? topics.entries().find(([, { waiting }]) => waiting >= crowd)?.[0] : undefined;
    if (by !== undefined) own.crowded = { waits: own.crowded?.waits ?? new LongWaits(), by };
    const endWait = by === undefined ? null : own.crowded!.waits.begin(() => 0, connections);
    own.waiting++;
    return () => {
      own.waiting--;
      endWait?.();
    };
  }

  /** The topic that has been crowded out for longest, or `null` if none is now. */
  get longest(): Crowded | null {
    let longest: Crowded | null = null;
    for (const [topic, { crowded }] of this.#lanes.values().flatMap((topics) => topics.entries())) {
      const periodMs = crowded?.waits.periodMs ?? 0;
      if (periodMs > (longest?.periodMs ?? 0)) longest = { topic, by: crowded!.by, periodMs };
    }
    return longest;
  }
}
