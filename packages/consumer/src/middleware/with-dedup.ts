import type { ClusterView } from '../cluster/cluster-view.ts';
import { delayedFrom, retryPrefix } from '../failure/dead-letter-record.ts';
import { Waits } from '../failure/waits.ts';
import type { DedupOutcome, MessageDeduplicator, ReadPosition } from '../model/deduplicator.ts';
import type { BatchHandler, MessageContext, MessageHandler } from '../model/handler.ts';
import { type ConsumerMessage, copyWithDecodedValue } from '../model/message.ts';
import type { RetryTopic } from '../model/retry-topic.ts';
import { fieldOf, messageOf } from '../model/thrown.ts';
import { UnprocessableError } from '../model/unprocessable-error.ts';
import type { AttemptPreview } from '../model/watch.ts';
import { Observer } from '../observe/observer.ts';
import type { ResolvedOptions } from '../options.ts';
import type { Partition } from '../partition/partition.ts';
import { readerOf } from '../partition/reading.ts';
import type { StoreWatch } from '../partition/store-watch.ts';
import { changedContext, partitionOf, withEither } from '../work/context.ts';
import { OffsetGuard } from './offset-guard.ts';

/**
 * Wraps the handler in a deduplicator (rules H1, H4). A duplicate is skipped and reported. A
 * message with a conflicting or missing key is a poison message: the failure policy dead-letters
 * it, or it blocks its partition. While the store is unavailable or another consumer holds the key,
 * the message waits, which is not an attempt and does not reach the policy.
 */
export function withDedup(options: ResolvedOptions, cluster: ClusterView, storeWatch: StoreWatch): ResolvedOptions {
  const { dedup, handle, handleBatch, onFailure } = options;
  if (dedup === undefined) return options;
  const deduplication = new Deduplication(dedup, options, cluster, storeWatch);
  return {
    ...options,
    handle: handle && ((message, context) => deduplication.handle(message, context, handle)),
    handleBatch: handleBatch && ((messages, context) => deduplication.handleBatch(messages, context, handleBatch)),
    previewAttempt: (messages, attempt) => deduplication.preview(messages, attempt),
    onFailure: (failure) => deduplication.waits.judge(failure, onFailure),
  };
}

class Deduplication {
  /** Messages whose keys cannot be looked up, or are claimed by another consumer. */
  readonly waits: Waits;
  readonly #dedup: MessageDeduplicator<object, object>;
  readonly #guard: OffsetGuard | null;
  readonly #delayedFrom: NonNullable<ReadPosition['originalPosition']>;
  readonly #groupId: string;
  readonly #observer: Observer;
  readonly #storeWatch: StoreWatch;
  readonly #delays: readonly RetryTopic[];
  /**
   * Finished messages of failed batches, which need no second lookup when the batch is bisected.
   */
  readonly #passed = new WeakSet<ConsumerMessage>();
  /** Messages that failed in a handler call of their own. That call is their first attempt: halving their batch does not run the handler again. */
  readonly #failedAlone = new WeakMap<ConsumerMessage, { readonly error: unknown }>();

  constructor(
    dedup: MessageDeduplicator<object, object>,
    options: ResolvedOptions,
    cluster: ClusterView,
    storeWatch: StoreWatch,
  ) {
    this.#delayedFrom = (message) => delayedFrom(message, (topic) => cluster.topicIdOf(topic));
    this.#dedup = dedup;
    this.#storeWatch = storeWatch;
    this.#guard = dedup.commitsOffsets ? new OffsetGuard(dedup, storeWatch, options.runtime) : null;
    this.#groupId = options.groupId;
    this.#delays = options.delays;
    this.waits = new Waits(options.runtime);
    this.#observer = new Observer(options);
  }

  async handle(message: ConsumerMessage, given: MessageContext, handle: MessageHandler): Promise<void> {
    const context = this.#contextOf(message, given);
    // For the application's key functions, which may assign to it. Each handler call gets its own copy of this one, since the deduplicator may retry.
    const copy = copyWithDecodedValue(message);
    const outcomes = await this.#guarded([message], given, async (at) => [
      await this.#dedup.process(
        copy,
        (_, claim) => withClaim(claim, 1, context, (claimed) => handle(copy, claimed)),
        at,
      ),
    ]);
    const outcome = outcomes[0]!;
    if (this.#passes(message, outcome)) return;
    if (mustWait(outcome)) this.waits.add(message, outcome.error, given.attempt);
    throw errorOf(outcome);
  }

  async handleBatch(messages: readonly ConsumerMessage[], given: MessageContext, handle: BatchHandler): Promise<void> {
    const open = this.#openOf(messages);
    const [first] = open;
    if (first === undefined) return;
    const known = this.#failedAlone.get(first);
    if (known !== undefined) {
      if (messages.length === 1) this.#failedAlone.delete(first);
      throw known.error;
    }
    this.waits.passOn(first, given.attempt);
    let last: readonly ConsumerMessage[] = [];
    const context = this.#contextOf(first, given);
    const copies = open.map(copyWithDecodedValue);
    const outcomes = await this.#guarded(open, given, (at) =>
      this.#dedup.processBatch(
        copies,
        (fresh, claim) => {
          last = fresh;
          return withClaim(claim, fresh.length, context, async (claimed) => void (await handle(fresh, claimed)));
        },
        { at },
      ),
    );
    const refused: Refused[] = [];
    for (const [index, message] of open.entries()) {
      const outcome = outcomes[index]!;
      if (this.#passes(message, outcome)) this.#passed.add(message);
      else refused.push(outcome);
      const isAlone = messages.length > 1 && last.length === 1 && last[0] === copies[index];
      if (isAlone && outcome.status === 'failed' && outcome.reason === 'handler')
        this.#failedAlone.set(message, outcome);
    }
    const waiting = refused.find(mustWait);
    if (waiting !== undefined) this.waits.add(first, waiting.error, given.attempt);
    if (refused.length > 0) throw errorOf(waiting ?? refused[0]!);
  }

  preview(given: readonly ConsumerMessage[], attemptWithWaits: number): ReturnType<AttemptPreview> {
    const messages = this.#openOf(given);
    const [first] = messages;
    if (first === undefined || this.#failedAlone.has(first)) return null;
    const attempt = this.waits.nextTry(first, attemptWithWaits);
    return attempt === null ? null : { messages, attempt };
  }

  /** A stored offset stops at a rejected message, and advances past later ones only if they are submitted again. */
  #openOf(messages: readonly ConsumerMessage[]): readonly ConsumerMessage[] {
    return this.#guard === null ? messages.filter((message) => !this.#passed.has(message)) : messages;
  }

  #guarded(
    messages: readonly ConsumerMessage[],
    context: MessageContext,
    process: (at: ReadPosition) => Promise<readonly DedupOutcome[]>,
  ): Promise<readonly DedupOutcome[]> {
    const partition = partitionOf(context)!;
    const at = this.#placeOf(partition);
    return this.#guard === null ? process(at) : this.#guard.run(partition, messages, () => process(at));
  }

  #contextOf(message: ConsumerMessage, context: MessageContext): MessageContext {
    return changedContext(context, { attempt: this.waits.triesOf(message, context.attempt) });
  }

  #placeOf({ topic, partition, topicId, commits: { reading } }: Partition): ReadPosition {
    const isDelayed = this.#delays.some((delay) => delay.topic === topic);
    const originalTopic = isDelayed ? { header: `${retryPrefix}topic` } : undefined;
    const reader = reading === null ? undefined : readerOf(reading, this.#groupId);
    const expectedOffset = reading === null ? undefined : BigInt(reading.storedTo);
    const place = { topic, partition, topicId, originalTopic, reader, expectedOffset };
    return isDelayed ? { ...place, originalPosition: this.#delayedFrom } : place;
  }

  /** Whether the message's effect was done, now or before. */
  #passes(message: ConsumerMessage, outcome: DedupOutcome): outcome is Exclude<DedupOutcome, Refused> {
    if (outcome.status === 'duplicate' && !this.#passed.has(message)) {
      const { topic, partition, offset } = message;
      this.#observer.event({ type: 'message-duplicate', topic, partition, offset, first: outcome.first.source });
      this.#storeWatch.namespace.skipped();
    }
    return outcome.status === 'processed' || outcome.status === 'duplicate';
  }
}

type Refused = Exclude<DedupOutcome, { readonly status: 'processed' | 'duplicate' }>;

function mustWait(outcome: Refused): boolean {
  if (outcome.status === 'failed') return outcome.reason === 'store' || outcome.reason === 'config';
  return outcome.status === 'in-progress';
}

/** What the failure policy gets: the handler's own error, unchanged, where the handler failed (rule D7). */
function errorOf(outcome: Refused): unknown {
  const { error } = outcome;
  const isUnprocessable =
    outcome.status === 'conflict' || (outcome.status === 'failed' && outcome.reason === 'message');
  if (!isUnprocessable) return error;
  const code = fieldOf(error, 'code');
  return new UnprocessableError(messageOf(error), { code: typeof code === 'string' ? code : undefined, cause: error });
}

/**
 * Adds the claim to the handler's context. The signal aborts when the partition is revoked or the
 * claim is lost.
 */
async function withClaim<T>(
  claim: object,
  count: number,
  context: MessageContext,
  handle: (context: MessageContext) => T | Promise<T>,
): Promise<T> {
  const { signal: claimSignal } = claim as { readonly signal?: AbortSignal };
  const { attempt } = context;
  // The partition may have been revoked while the call waited for a connection, a lease or earlier messages. Under leases, refusing several
  // messages would be reported as repeated effects.
  if (claimSignal === undefined || count === 1) context.signal.throwIfAborted();
  if (claimSignal === undefined) return handle(changedContext(context, { ...claim, attempt }));
  return withEither(context.signal, claimSignal, (signal) =>
    handle(changedContext(context, { ...claim, attempt, signal })),
  );
}
