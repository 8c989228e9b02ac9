import { type ErrorCode, fieldOf } from '@sendonce/foundation';
import { type PartitionResult, resultsAfterCopies } from '@sendonce/kafka-protocol/transport';

/** The ways to one broker for one produce request. */
export interface RetryRoute {
  /** Sends the request on the broker's link, which decides when copies are due. */
  send(onCopyDue: () => void): Promise<PartitionResult[]>;
  /** Sends the request on a new connection, which is closed when the signal aborts. */
  sendCopy(signal: AbortSignal): Promise<PartitionResult[]>;
  isLeader(): Promise<boolean>;
  /** Drops the request's connection, which fails the request and those behind it. */
  giveUp(how: string, hasCopyResponded?: boolean): void;
}

// See rule T4, and request-copies.ts in kafka-protocol.
/** Resolves with the first response to a retried produce request or to one of its copies. */
export async function produceWithCopies(route: RetryRoute): Promise<PartitionResult[]> {
  const ended = new AbortController();
  const { promise, resolve, reject } = Promise.withResolvers<PartitionResult[]>();
  let isCopied = false;
  const giveUp: RetryRoute['giveUp'] = (...why) => {
    if (!ended.signal.aborted) route.giveUp(...why);
  };
  const onCopyResponse = (results: PartitionResult[]): void => {
    resolve(results);
    giveUp('but responded to a copy on another connection', true);
  };
  const onCopyFailure = (error: Error): void => {
    // A copy that `beforeWrite` has refused says nothing about the broker.
    if (fieldOf(error, 'code') !== ('WITHDRAWN' satisfies ErrorCode)) giveUp(`and a copy failed (${error.message})`);
  };
  const onCopyDue = (): void => {
    isCopied = true;
    route.sendCopy(ended.signal).then(onCopyResponse, onCopyFailure);
    route.isLeader().then(
      (isLeader) => isLeader || giveUp('and it no longer leads every partition of the request'),
      // Without metadata, the request goes on waiting.
      () => {},
    );
  };
  route.send(onCopyDue).then(resolve, reject);
  try {
    const results = await promise;
    return isCopied ? resultsAfterCopies(results) : results;
  } finally {
    ended.abort();
  }
}
