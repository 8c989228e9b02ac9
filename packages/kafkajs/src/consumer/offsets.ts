import { backoffMs, platformRuntime } from '@sendonce/foundation';
import type { OffsetsByTopicPartition } from 'kafkajs-original';
import { consumerEvents as events } from '../original.ts';
import type { Commit } from './connection.ts';
import type { GroupEvents } from './group-events.ts';
import type { RunParts } from './run-parts.ts';

/** How far an assigned partition has been handled. */
export interface Progress {
  readonly topic: string;
  readonly partition: number;
  /** The offset after the last resolved message; -1 if there is none to commit. */
  readonly resolved: number;
  /** Whether a handler is running. */
  readonly isDelivering: boolean;
  /** Whether `eachBatch` is running. */
  readonly isInBatch: boolean;
  /** Records that its handler is not hung. */
  noteActivity(): void;
}

interface OffsetsParts extends RunParts {
  readonly group: GroupEvents;
  readonly workers: ReadonlySet<Progress>;
  readonly isRunning: boolean;
  readonly isLeaving: boolean;
}

/** Retrying these would hold up the other topics. Their offsets go with later commits. */
const topicErrors: readonly unknown[] = ['UNKNOWN_TOPIC_OR_PARTITION', 'TOPIC_AUTHORIZATION_FAILED'];
const attemptsWhenLeaving = 3;
/** How much more work a crash may repeat than with kafkajs. */
const longestUnawaitedMs = 100;
const backoff = { retryBackoffMs: 100, retryBackoffMaxMs: 1_000 };

const nameOf = ({ topic, partition }: Commit | Progress): string => `${topic}-${partition}`;

/** Commits a run's offsets, with kafkajs's timing. */
export class Offsets {
  readonly #run: OffsetsParts;
  /** By topic and partition. Shared with the client's producers, whose `sendOffsets` updates it. */
  readonly #committed: Record<string, Record<number, string | undefined>>;
  #committedAtMs = Date.now();
  #current: Promise<void> = Promise.resolve();
  /** Shared by the callers that arrive while another automatic commit is under way. */
  #next: Promise<void> | null = null;
  /** Background commits that have not ended, and when each was first wanted. */
  readonly #unawaited = new Map<Promise<void>, number>();
  /** The partitions that the application has committed since the last automatic commit. */
  readonly #committedByHand = new Set<string>();
  /** The application's commits that have not ended. */
  readonly #pending = new Set<Promise<void>>();
  /** The partitions whose `eachBatch` was running when the stop began. */
  readonly #interrupted = new Set<string>();
  #lastRequest: Promise<unknown> | null = null;

  constructor(run: OffsetsParts, committed: Record<string, Record<number, string>>) {
    this.#run = run;
    this.#committed = committed;
  }

  /** Records the offset that needs no commit; `undefined` if any does. */
  setCommitted({ topic, partition }: Pick<Progress, 'topic' | 'partition'>, offset: string | undefined): void {
    // Object.prototype has properties that are valid topic names.
    if (!Object.hasOwn(this.#committed, topic))
      Object.defineProperty(this.#committed, topic, {
        value: {},
        enumerable: true,
        writable: true,
        configurable: true,
      });
    this.#committed[topic]![partition] = offset;
  }

  uncommitted(): OffsetsByTopicPartition {
    return { topics: byTopic(this.#uncommitted()) };
  }

  /** Whether `autoCommitInterval` or `autoCommitThreshold` has been reached. */
  get isDue(): boolean {
    const { autoCommitInterval, autoCommitThreshold } = this.#run.config;
    if (autoCommitInterval != null && Date.now() - this.#committedAtMs >= autoCommitInterval) return true;
    if (autoCommitThreshold == null) return false;
    let count = 0;
    for (const each of this.#run.workers) count += Math.max(0, each.resolved - Number(this.#committedOf(each) ?? 0));
    return count >= autoCommitThreshold;
  }

  /** Called when a stop begins. */
  stopping(): void {
    for (const each of this.#run.workers) if (each.isInBatch) this.#interrupted.add(nameOf(each));
  }

  /** For `commitOffsets`. kafkajs ignores it during a stop, so handlers that leave their batch then may go on to commit its end. */
  commitUnlessInterrupted(commits: readonly Commit[]): Promise<void> {
    return this.commit(commits.filter((each) => !this.#interrupted.has(nameOf(each))));
  }

  /** For the application's own commits; by default of all resolved offsets. Before the first join it does nothing, as in kafkajs. */
  async commit(commits?: readonly Commit[]): Promise<void> {
    const { connection, logger, settings, workers } = this.#run;
    const names = new Set(commits?.map(nameOf));
    for (const name of names) this.#committedByHand.add(name);
    // A commit renews the session of kafkajs's member.
    for (const each of workers) if (names.has(nameOf(each))) each.noteActivity();
    const committing = connection.retrying(settings.retry, () =>
      this.#send(commits ?? this.#uncommitted()).catch((error: Error) => {
        if (this.#run.isRunning) throw error;
        // In kafkajs it never rejects during a shutdown.
        logger.warn('Cannot commit offsets while stopping', { groupId: settings.groupId, error: error.message });
      }),
    );
    this.#pending.add(committing);
    await committing.finally(() => this.#pending.delete(committing));
  }

  /** Resolves once none of the application's commits is under way. */
  async settled(): Promise<void> {
    while (this.#pending.size > 0) await Promise.allSettled(this.#pending);
  }

  /** Resolves once the commit requests made so far have ended, without their retries. They share a connection, so they end in order. */
  async requestsEnded(): Promise<void> {
    await Promise.allSettled([this.#lastRequest]);
  }

  /** Commits all resolved offsets. It keeps trying while they are this member's, and never rejects. */
  autoCommit(): Promise<void> {
    this.#committedByHand.clear();
    return this.finalCommit();
  }

  /** As {@link autoCommit}, before partitions are given up. kafkajs makes no such commit, so it leaves the application's own in place. */
  finalCommit(): Promise<void> {
    this.#next ??= this.#current.then(() => {
      this.#next = null;
      this.#current = this.#commitResolved();
      return this.#current;
    });
    return this.#next;
  }

  /** As {@link autoCommit}, but waits only if commits have fallen behind. */
  async autoCommitInBackground(): Promise<void> {
    const nowMs = performance.now();
    const committing = this.autoCommit();
    if (!this.#unawaited.has(committing)) this.#unawaited.set(committing, nowMs);
    void committing.then(() => this.#unawaited.delete(committing));
    const [oldestMs = nowMs] = this.#unawaited.values();
    if (nowMs - oldestMs > longestUnawaitedMs) await committing;
  }

  async #commitResolved(): Promise<void> {
    const run = this.#run;
    for (let failures = 1; ; failures++) {
      try {
        return await this.#send(this.#uncommitted().filter((each) => !this.#committedByHand.has(nameOf(each))));
      } catch (error) {
        const { message, type } = error as Error & { readonly type?: string };
        const givesUp = topicErrors.includes(type) || (run.isLeaving && failures >= attemptsWhenLeaving);
        const outcome = givesUp ? 'Their messages may be delivered again' : 'Retrying';
        if (givesUp || failures === attemptsWhenLeaving)
          run.logger.warn(`Cannot commit offsets. ${outcome}`, { groupId: run.settings.groupId, error: message });
        if (givesUp) return;
        const pauseMs = backoffMs(backoff, failures, platformRuntime.random());
        await new Promise<void>((resolve) => platformRuntime.schedule(pauseMs, resolve));
      }
    }
  }

  async #send(commits: readonly Commit[]): Promise<void> {
    const { connection, emitter, settings, group } = this.#run;
    const { membership } = group;
    if (commits.length > 0 && membership !== null) {
      const request = connection.commit(membership, commits);
      this.#lastRequest = request;
      const refused = await request;
      for (const commit of commits) if (!refused.has(commit)) this.setCommitted(commit, commit.offset);
      for (const error of refused.values()) throw error;
      const { memberId, generationId: groupGenerationId } = membership;
      const { groupId } = settings;
      emitter.emit(events.COMMIT_OFFSETS, { groupId, memberId, groupGenerationId, topics: byTopic(commits) });
    }
    this.#committedAtMs = Date.now();
  }

  #committedOf({ topic, partition }: Progress): string | undefined {
    return this.#committed[topic]?.[partition];
  }

  /** Whether the running handler has committed a later offset, as with `sendOffsets`. Another partition's commit must not undo that. */
  #isOvertaken(each: Progress): boolean {
    return each.isDelivering && Number(this.#committedOf(each)) > each.resolved;
  }

  #uncommitted(): Commit[] {
    return [...this.#run.workers]
      .filter((each) => each.resolved >= 0 && String(each.resolved) !== this.#committedOf(each))
      .filter((each) => !this.#isOvertaken(each))
      .map(({ topic, partition, resolved }) => ({ topic, partition, offset: String(resolved) }));
  }
}

/** kafkajs gives the partitions of resolved offsets as text, despite its declarations, and those of `commitOffsets` as numbers. */
function byTopic(commits: readonly Commit[]): OffsetsByTopicPartition['topics'] {
  return Array.from(
    Map.groupBy(commits, ({ topic }) => topic),
    ([topic, ofTopic]) => ({
      topic,
      partitions: ofTopic.map(({ partition, offset, metadata }) =>
        metadata === undefined ? { partition: String(partition) as never, offset } : { partition, offset, metadata },
      ),
    }),
  );
}
