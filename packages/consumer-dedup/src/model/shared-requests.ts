import { outsideCallers } from '@sendonce/kafka-protocol/common';
import type { Upkeep } from './store.ts';

/**
 * Runs the requests that a store makes for several messages at once, or for none. In a caller's async context, such a request would appear
 * in one message's trace. Outside it, a database's instrumentation would start a trace for each, unless `aroundUpkeep` prevents that.
 */
export class SharedRequests {
  /** The `aroundUpkeep` hook of the deduplicator that has opened the store last, among those that have one. */
  upkeep: Upkeep | null = null;

  readonly run: Upkeep = (request) => {
    const { upkeep } = this;
    return outsideCallers(upkeep === null ? request : () => upkeep(request));
  };
}
