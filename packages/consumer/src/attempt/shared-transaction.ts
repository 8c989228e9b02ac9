/**
 * The option `messagesPerTransaction`: several messages share one database transaction, which saves a commit for each. Calling the handler
 * in a loop would bypass the steps that hooks, tracing and the failure policy need per message. So each message still makes its own attempt
 * through the pipeline, and is suspended in the deduplication step:
 *
 * 1. `share` takes one handler slot, and has the deduplicator begin a transaction and claim the keys of the leading messages.
 * 2. The first message's attempt runs until its handler has ended, and then waits for the commit, while the next attempt starts.
 * 3. The transaction commits all messages that have started, or none.
 * 4. `work/in-order.ts` finishes the waiting attempts in order. After a commit, each just returns. After a rollback, each
 *    runs its handler again in a transaction of its own.
 *
 * A message that the decoder skips claims no key, and its attempt ends at once in step 2 (`decode-ahead.ts`).
 *
 * A failure of the shared transaction counts against no message, since it may be caused by the sharing, like a deadlock, or by any of the
 * messages, like a deferred constraint. `sharing-limits.ts` decides how many messages share a transaction, and when sharing stops.
 */

import type { SharedCall, SharedTransaction, SharingHazard } from '@sendonce/foundation';
import type { DedupOutcome } from '../model/deduplicator.ts';
import { type ConsumerMessage, copyWithDecodedValue } from '../model/message.ts';
import type { CancelToken } from '../partition/cancel-token.ts';
import { decodeAhead, isStillSkipped } from './decode-ahead.ts';
import { type DedupCalls, isDone } from './dedup-calls.ts';
import type { Delivery, Step } from './delivery.ts';
import type { HandlerLimit } from './handler-limit.ts';
import type { AttemptParts } from './parts.ts';
import { type ClaimSize, longestSharingMs, SharingStop } from './sharing-limits.ts';

/**
 * Ends a message's first attempt, which has run in a shared transaction, and resolves or rejects as a pipeline step does. If that transaction
 * did not commit, the message first runs again in its own, unless `isWanted` is false. Call it once, after the earlier messages have their
 * outcomes.
 */
export type PendingAttempt = (isWanted: boolean) => Promise<unknown>;

export interface SharedResult {
  readonly isCommitted: boolean;
  /** The attempts of the messages that have started, in log order. */
  readonly attempts: PendingAttempt[];
}

/** The leading messages of a delivery that can pass through one transaction. */
interface Leading {
  /** The messages for the handler, in log order. */
  readonly messages: readonly ConsumerMessage[];
  readonly skipped: ReadonlySet<ConsumerMessage>;
}

export class TransactionSharing {
  readonly #run: Step;
  readonly #deps: AttemptParts;
  readonly #limit: HandlerLimit;
  readonly #calls: DedupCalls;
  readonly #stop = new SharingStop();

  constructor(run: Step, calls: DedupCalls, deps: AttemptParts, limit: HandlerLimit) {
    this.#run = run;
    this.#deps = deps;
    this.#limit = limit;
    this.#calls = calls;
  }

  /** Runs as many of the leading messages as it can in one transaction, which takes one slot of `maxConcurrentHandlers`. Never rejects. */
  async share(given: Delivery, size: ClaimSize): Promise<SharedResult> {
    const { options } = this.#deps;
    const limit = this.#limit;
    const { runtime } = options;
    // A seek while values are decoded or keys are claimed replaces the partition's token, so the messages' own one is saved first.
    const { token } = given.partition;
    const result = { isCommitted: false, attempts: [] };
    if (given.messages.length === 1 || this.#stop.isStopped) return result;
    const { messages, skipped } = await this.#leadingOf(given, size.keys);
    if (messages.length === 0 || token.isCancelled) return result;
    let shared: SharedTransaction<ConsumerMessage, object, DedupOutcome> | undefined;
    let durationMs = 0;
    let started = 0;
    const work = async (transaction: SharedTransaction<ConsumerMessage, object, DedupOutcome>): Promise<void> => {
      shared = transaction;
      const mayContinue = this.#whileWanted(given, token);
      const startMs = runtime.monotonicMs();
      for (const message of given.messages) {
        const isSkipped = skipped.has(message);
        const canJoin = isSkipped ? await isStillSkipped(message, options) : started < transaction.count;
        if (!canJoin || transaction.hazard || !mayContinue()) break;
        if (!isSkipped) started++;
        if (!(await this.#start({ ...given, messages: [message], isSkipped }, transaction, result))) break;
      }
      durationMs = runtime.monotonicMs() - startMs;
    };
    const copies = messages.map(copyWithDecodedValue);
    const share = () =>
      this.#calls.run({ ...given, messages }, (at) => options.dedup!.shareTransaction!(copies, at, work));
    const outcomes = await limit.run(given.partition, share).catch(() => []);
    result.isCommitted = outcomes.length > 0 && outcomes.every(isDone);
    size.note(started, durationMs, result.isCommitted);
    if (shared?.hazard) this.#noteHazard(shared.hazard, given);
    return result;
  }

  #noteHazard(hazard: SharingHazard, { partition: { topic, partition } }: Delivery): void {
    const { options, observer } = this.#deps;
    const warning = this.#stop.note(hazard, options.runtime.monotonicMs());
    if (warning !== null) observer.warn(warning, 'SENDONCE_SHARING_STOPPED', { topic, partition });
  }

  /** Decodes messages until `keysMax` of them are for the handler, or until one needs an attempt of its own. */
  async #leadingOf(delivery: Delivery, keysMax: number): Promise<Leading> {
    const { options } = this.#deps;
    const skipped = new Set<ConsumerMessage>();
    if (options.decode === undefined) return { messages: delivery.messages.slice(0, keysMax), skipped };
    const mayContinue = this.#whileWanted(delivery, delivery.partition.token);
    const messages: ConsumerMessage[] = [];
    for (const message of delivery.messages) {
      // The value is already decoded if the message was prepared for an earlier shared transaction, which ended before this message could
      // run.
      const verdict = 'decodedValue' in message ? 'decoded' : await decodeAhead(message, options);
      if (verdict === 'alone') break;
      if (verdict === 'skipped') skipped.add(message);
      else messages.push(message);
      if (messages.length === keysMax || !mayContinue()) break;
    }
    return { messages, skipped };
  }

  /**
   * Returns a test for whether another message may join the shared transaction: not after a seek, revocation or pause, nor after
   * `longestSharingMs` from now.
   */
  #whileWanted({ partition }: Delivery, token: CancelToken): () => boolean {
    const { runtime } = this.#deps.options;
    const endMs = runtime.monotonicMs() + longestSharingMs;
    return () => !token.isCancelled && !partition.isPaused && runtime.monotonicMs() < endMs;
  }

  /** Starts a message's attempt in the shared transaction. Resolves when its handler has ended, with whether another message may follow. */
  #start(
    delivery: Delivery,
    transaction: SharedTransaction<ConsumerMessage, object, DedupOutcome>,
    result: SharedResult,
  ): Promise<boolean> {
    const ran = Promise.withResolvers<boolean>();
    const resumed = Promise.withResolvers<boolean>();
    const runShared: Delivery['runShared'] = async (handler) => {
      const call = await transaction.run(handler);
      ran.resolve(!call.hasFailed);
      return (await resumed.promise) && !result.isCommitted ? this.#runAlone(delivery, call) : call.finish(null);
    };
    const attempt = new Promise((resolve) => resolve(this.#run({ ...delivery, runShared })));
    // An earlier step of the pipeline may end the attempt before it reaches the transaction. No further message joins then, unless this one
    // was skipped.
    attempt.then(
      () => ran.resolve(delivery.isSkipped === true),
      () => ran.resolve(false),
    );
    result.attempts.push((isWanted) => {
      resumed.resolve(isWanted);
      return attempt;
    });
    return ran.promise;
  }

  /** Runs a message again in a transaction of its own, after the shared one has rolled back. */
  async #runAlone(delivery: Delivery, call: SharedCall<DedupOutcome>): Promise<DedupOutcome> {
    let finishing: Promise<DedupOutcome> | undefined;
    const finish = () =>
      this.#calls.run(delivery, (at) => {
        finishing = call.finish(at);
        return finishing;
      });
    try {
      return (await this.#limit.run(delivery.partition, finish))[0]!;
    } finally {
      // The message did not run: it got no handler slot, or the stored offset could not be checked. The deduplicator's hooks still expect
      // an outcome for it, which `finish(null)` gives them.
      if (finishing === undefined) await call.finish(null);
    }
  }
}
