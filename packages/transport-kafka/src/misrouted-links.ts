import type { Runtime } from '@sendonce/foundation';
import { protocolErrorCodes } from '@sendonce/kafka-protocol';
import type { PartitionResult } from '@sendonce/kafka-protocol/transport';
import type { BrokerLink } from './connection/broker-link.ts';

// When brokers swap addresses and DNS lags, a new connection can lead to the wrong broker, and stays there after DNS has caught up. No
// response says which broker sent it. That broker only denies being the leader or coordinator, while the metadata keeps sending the client
// back to it.
//
// One such denial is normal: the leader has moved, or the right broker is about to take over. Even one that names the broker itself as leader
// proves nothing, since a broker does that while it creates a partition. So a connection is replaced only when the denials go on. That
// looks the name up again, and fails no request, so it is harmless if the broker was the right one.

const denials: ReadonlySet<unknown> = new Set([
  protocolErrorCodes.NOT_LEADER_OR_FOLLOWER,
  protocolErrorCodes.NOT_COORDINATOR,
  // A broker of another cluster does not know the topic at all.
  protocolErrorCodes.UNKNOWN_TOPIC_ID,
]);

const denialsToReplace = 3;
/** Denials that are closer together count as one, since they may be the responses to requests that were in flight together. */
const leastGapMs = 2_000;
/** A denial after a longer pause starts a new count. */
const greatestGapMs = 35_000;

/** Replaces the connections that seem to lead to another broker than their own. */
export class MisroutedLinks {
  readonly #clock: Runtime;
  readonly #denied = new WeakMap<BrokerLink, { readonly count: number; readonly atMs: number }>();

  constructor(clock: Runtime) {
    this.#clock = clock;
  }

  /** Only a leader accepts a write, so one that succeeds proves that the link leads to the right broker. */
  produced(link: BrokerLink | undefined, results: readonly PartitionResult[]): void {
    if (link === undefined) return;
    if (results.some(({ errorCode }) => errorCode === protocolErrorCodes.NONE)) this.#denied.delete(link);
    else if (results.some(({ errorCode }) => denials.has(errorCode))) this.#count(link);
  }

  /** Takes the response to any other request. Its success proves nothing: a follower serves fetches too. */
  responded(link: BrokerLink | undefined, body: unknown): void {
    if (link !== undefined && hasDenial(body)) this.#count(link);
  }

  #count(link: BrokerLink): void {
    const atMs = this.#clock.monotonicMs();
    const last = this.#denied.get(link);
    const gapMs = atMs - (last?.atMs ?? Number.NEGATIVE_INFINITY);
    if (gapMs < leastGapMs) return;
    const count = gapMs > greatestGapMs ? 1 : last!.count + 1;
    this.#denied.set(link, { count: count % denialsToReplace, atMs });
    if (count === denialsToReplace) link.replaceConnection();
  }
}

/** Whether a decoded response of any API has a denial, for the whole request or for any group, topic or partition in it. */
function hasDenial(part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return false;
  const fields = part as Record<string, unknown>;
  if (denials.has(fields.errorCode) || denials.has(fields.partitionErrorCode)) return true;
  for (const name in fields) {
    const field = fields[name];
    if (Array.isArray(field) && field.some(hasDenial)) return true;
  }
  return false;
}
