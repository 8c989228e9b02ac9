import { outsideCallers } from '@sendonce/kafka-protocol/common';
import type { Connection } from './connection.ts';

/**
 * Returns the connection of a request of ours to its pool. `pg` sends a waiting `pool.query` from within the release, so that query would
 * inherit our async context, in which tracing is suppressed, and lose its span.
 */
export function releaseOwn(connection: Pick<Connection<unknown>, 'release'>): void {
  outsideCallers(() => connection.release(false));
}
