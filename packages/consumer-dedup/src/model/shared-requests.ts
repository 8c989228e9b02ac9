import { outsideCallers } from '@sendonce/foundation';
import type { RequestWrapper } from './store.ts';

/**
 * Runs the requests that a store makes for several messages at once, or for none. In a caller's async context, such a request would appear
 * in one message's trace. Outside it, a database's instrumentation would start a trace for each, unless `aroundSharedRequest` prevents that.
 */
export class SharedRequests {
  /** The `aroundSharedRequest` hook of the deduplicator that has opened the store last, among those that have one. */
  wrap: RequestWrapper | null = null;

  readonly run: RequestWrapper = (request) => {
    const { wrap } = this;
    return outsideCallers(wrap === null ? request : () => wrap(request));
  };
}
