import type { LegacyNamesOf } from '../legacy/legacy-name.ts';
import type { Keyed } from '../legacy/name-reader.ts';
import { DedupConfigError } from '../model/errors.ts';
import type { Isolation } from '../model/handler.ts';
import type { ConsumedMessage, MessageSource, TopicPartition } from '../model/message.ts';
import { snapshotOf } from '../model/message-snapshot.ts';
import type { Failed, Outcome } from '../model/outcome.ts';
import type { NextOffset } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { Blockers, groupsBehind, noGroups } from './batch-order.ts';
import { groupByKey, isEntry, type KeyGroup, nextOffsets, type Read } from './batch-plan.ts';
import { Found } from './found.ts';
import type { JobHandler } from './handler-call.ts';
import type { MessageReader } from './message-reader.ts';

/** One call of `process` or `processBatch`. A single message is a batch of one. */
export interface Call<M, R, Context> {
  readonly messages: readonly M[];
  readonly at: TopicPartition | undefined;
  readonly isolate: Isolation;
  readonly isBatch: boolean;
  readonly invoke: (messages: readonly M[], context: Context) => Promise<R | readonly R[]>;
}

/** What the deduplicator has read from a call's messages, such as their keys and positions, before it asks the store. */
interface Plan<M> {
  readonly reads: readonly Read<M>[];
  readonly sources: readonly (MessageSource | Failed)[];
  readonly at: TopicPartition | undefined;
  readonly settings: Settings;
  readonly isLeased: boolean;
  /** Whether the call has a single message, and the `onMessage` hook has returned callbacks for it. */
  readonly isWatched: boolean;
  /** Set if this call may store offsets only while no other call runs in its partitions (see `offset-permits.ts`). */
  readonly permit: { mayStore(): boolean } | undefined;
}

/** The work that a store's runner does for a call: to claim its keys, run its handler, and give each key an outcome. */
export class Job<M, R, Context> implements JobHandler<M, R, Context> {
  /** The keys to claim, in the order of claiming: sorted by key for a transaction store, in message order for a lease store. */
  readonly groups: readonly KeyGroup<M>[];
  /** The outcomes so far. At first those are of the messages without a readable key, and of the later ones that must wait for them. */
  readonly found: Found<R>;
  readonly at: TopicPartition | undefined;
  readonly isolate: Isolation;
  readonly isBatch: boolean;
  readonly #call: Call<M, R, Context>;
  readonly #plan: Plan<M>;
  readonly #restores: (() => void)[] = [];
  #refusal: DedupConfigError | undefined;

  constructor(call: Call<M, R, Context>, plan: Plan<M>) {
    this.at = plan.at;
    this.isolate = call.isolate;
    this.isBatch = call.isBatch;
    this.#call = call;
    this.#plan = plan;
    this.found = new Found<R>(plan.reads.map((read) => (isEntry(read) ? undefined : read)));
    this.groups = groupByKey(plan.reads, plan.isLeased ? 'by-message' : 'by-key');
    if (plan.reads.every(isEntry)) return;
    this.found.holdBack(this.behind(this.found));
    this.groups = this.groups.filter((group) => this.found.isOpen(group));
  }

  /**
   * Whether the key of `at.next` may be claimed in advance. A claim stores the note that the `onMessage` hook returns, but the hook has
   * not seen the next message yet. So with that hook, only a lease store claims in advance, since it can add the note afterwards.
   */
  get claimsAhead(): boolean {
    return !this.isBatch && (this.#plan.isLeased || !this.#plan.isWatched);
  }

  /** Returns the groups without an outcome that must not reach the handler, because they follow a message that cannot be committed. */
  behind(found: Found<R>): ReadonlySet<KeyGroup<M>> {
    const messages = this.#call.messages as readonly ConsumedMessage[];
    return messages.length === 1
      ? noGroups
      : groupsBehind(messages, this.groups, found, new Blockers(this.isolate, this.at));
  }

  /**
   * A message without its topic could be mistaken for another topic's event, so its handler never runs. Its key is still looked up, since
   * earlier releases have handled such messages, and their repeats must stay duplicates.
   */
  invoke(groups: readonly KeyGroup<M>[], context: Context): Promise<R | readonly R[]> {
    if (this.#plan.settings.scope.scope === 'topic' && groups.some(({ source }) => source.topic === null)) {
      this.#refusal ??= new DedupConfigError(
        "scope: is 'topic', but the message was passed without its topic, so it could be mistaken for another topic's event. Pass { topic, partition } with the message, or set scope: 'namespace' if keys are unique across topics",
        ['scope'],
      );
      return Promise.reject(this.#refusal);
    }
    // An earlier run of the handler may have changed a message, so it is restored from the snapshot taken before the first run.
    for (const { message, index } of this.at?.isCopied ? [] : groups) {
      this.#restores[index]?.();
      this.#restores[index] ??= snapshotOf(message);
    }
    return this.#call.invoke(
      groups.map(({ message }) => message),
      context,
    );
  }

  /** Returns the offsets that a transaction must store, given the outcomes so far. With `at.concurrent`, a checkpoint stores them instead. */
  offsetsAfter({ outcomes }: Found<R>): readonly NextOffset[] {
    const { settings, sources, permit, at } = this.#plan;
    return settings.commitOffsets && !at?.concurrent && permit?.mayStore() !== false
      ? nextOffsets(sources, outcomes, at)
      : [];
  }

  /** Returns the final outcomes. If `invoke` has refused a message without a topic, its `reason` becomes `config` instead of `handler`. */
  outcomesIn(found: Found<R>): Outcome<R>[] {
    const outcomes = found.outcomes as Outcome<R>[];
    if (this.#refusal === undefined) return outcomes;
    return outcomes.map((each) =>
      each.status === 'failed' && each.error === this.#refusal ? { ...each, reason: 'config' } : each,
    );
  }
}

/** What either kind of runner uses of its deduplicator. */
export interface RunnerParts {
  readonly settings: Settings;
  readonly reader: MessageReader;
  readonly legacyNamesOf: LegacyNamesOf<Keyed>;
}

/** Runs a job on one kind of store. Never rejects: errors are outcomes. */
export interface Runner<Context> {
  run<M, R>(job: Job<M, R, Context>): Promise<Found<R>>;
}
