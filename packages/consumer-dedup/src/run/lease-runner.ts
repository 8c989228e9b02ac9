import { setTimeout as delay } from 'node:timers/promises';
import { LeaseLostError, ResultError } from '../model/errors.ts';
import type { LeaseBatchContext } from '../model/handler.ts';
import { callHook } from '../model/hooks.ts';
import { inProgress, type Outcome } from '../model/outcome.ts';
import type { LeaseStore } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { type Found, failed, type KeyGroup, repeatOf } from './batch-plan.ts';
import { LeaseCalls } from './lease-calls.ts';
import { type KeptLease, LeaseKeeper } from './lease-keeper.ts';
import { type Held, handled, LeaseMarks } from './lease-marks.ts';
import { encodeResult, type Job, type Runner } from './runner.ts';

const firstPollMs = 10;
const maxPollMs = 500;

/** Claim under a lease, run the handler while renewing it, mark as done (rule D4). */
export class LeaseRunner implements Runner<LeaseBatchContext> {
  readonly #calls: LeaseCalls;
  readonly #marks: LeaseMarks;
  readonly #settings: Settings;

  constructor(store: LeaseStore, settings: Settings) {
    this.#calls = new LeaseCalls(store, settings);
    this.#marks = new LeaseMarks(this.#calls, settings);
    this.#settings = settings;
  }

  async run<M, R>(job: Job<M, R, LeaseBatchContext>): Promise<Found<M, R>> {
    const found: Found<M, R> = new Map();
    const deadlineMs = performance.now() + this.#settings.waitMs;
    let open = job.groups;
    for (let pollMs = firstPollMs; ; pollMs = Math.min(2 * pollMs, maxPollMs)) {
      // What was claimed is processed and completed before anything is waited for, so that two batches can't wait for each other.
      const waiting = await this.#claimAndHandle(job, open, found);
      const leftMs = deadlineMs - performance.now();
      if (waiting.length === 0 || leftMs <= 0) {
        for (const { group } of waiting) found.set(group, { outcome: inProgress(group.businessKey), record: null });
        return found;
      }
      const shortestLeaseMs = Math.min(...waiting.map(({ remainingMs }) => remainingMs));
      await delay(Math.max(1, Math.min(pollMs, shortestLeaseMs, leftMs)));
      open = waiting.map(({ group }) => group);
    }
  }

  /** Returns the groups that another consumer holds. */
  async #claimAndHandle<M, R>(
    job: Job<M, R, LeaseBatchContext>,
    groups: readonly KeyGroup<M>[],
    found: Found<M, R>,
  ): Promise<{ group: KeyGroup<M>; remainingMs: number }[]> {
    const sentMs = performance.now();
    const answers = await this.#calls.claim(groups).catch((error: unknown) => {
      for (const group of groups) found.set(group, failed(group, 'store', error));
      return null;
    });
    if (answers === null) return [];
    const held: Held<M>[] = [];
    const waiting: { group: KeyGroup<M>; remainingMs: number }[] = [];
    for (const [index, group] of groups.entries()) {
      const answer = answers[index]!;
      if (answer.state === 'leased') held.push({ group, lease: answer });
      else if (answer.state === 'held') waiting.push({ group, remainingMs: answer.remainingMs });
      else found.set(group, { outcome: repeatOf(group, answer.record), record: answer.record });
    }
    this.#reportTakeovers(held);
    if (held.length > 0) await this.#handle(job, held, sentMs, found);
    return waiting;
  }

  async #handle<M, R>(
    job: Job<M, R, LeaseBatchContext>,
    held: readonly Held<M>[],
    claimSentMs: number,
    found: Found<M, R>,
  ): Promise<void> {
    const { namespace, hooks, leaseMs } = this.#settings;
    const leases = held.map(leaseOf);
    const keeper = new LeaseKeeper(this.#calls, leases, leaseMs, claimSentMs, (lost) =>
      callHook(hooks, hooks.onLeaseLost, () => ({ namespace, keys: lost.map(({ businessKey }) => businessKey) })),
    );
    try {
      const error = await this.#invoke(job, held, keeper, found);
      if (error === null) return;
      if (job.isolate === 'batch' || held.length === 1) await this.#giveUp(held, keeper, error.cause, found);
      else await this.#handleEach(job, held, keeper, error.cause, found);
    } finally {
      keeper.stop();
    }
  }

  async #handleEach<M, R>(
    job: Job<M, R, LeaseBatchContext>,
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
    cause: unknown,
    found: Found<M, R>,
  ): Promise<void> {
    for (const [index, one] of held.entries()) {
      if (keeper.signal.aborted) {
        // Nobody renews them any more: another consumer may be processing them by now.
        const error = new LeaseLostError('a lease was lost before this message could be tried alone', { cause });
        await this.#giveUp(held.slice(index), keeper, error, found, 'lease-lost');
        return;
      }
      const alone = await this.#invoke(job, [one], keeper, found);
      if (alone !== null) await this.#giveUp([one], keeper, alone.cause, found);
    }
  }

  /** Runs the handler and completes. Returns what the handler threw; what comes after it is in `found`. */
  async #invoke<M, R>(
    job: Job<M, R, LeaseBatchContext>,
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
    found: Found<M, R>,
  ): Promise<{ cause: unknown } | null> {
    const { signal } = keeper;
    let results: readonly R[];
    let kept: readonly (string | null)[];
    try {
      results = await job.invoke(
        held.map(({ group }) => group),
        { fences: held.map(({ lease }) => lease.fence), attempts: held.map(({ lease }) => lease.attempt), signal },
      );
      kept = results.map((result) => (this.#settings.keepResult ? encodeResult(result) : null));
    } catch (cause) {
      if (!(cause instanceof ResultError)) return { cause };
      // The handler did its work, outside of any transaction: its keys are done, or the next delivery would do it again.
      await this.#complete(
        held,
        keeper,
        [],
        held.map(() => null),
        found,
      );
      for (const { group } of held) {
        if (found.get(group)?.outcome.status === 'processed') found.set(group, failed(group, 'handler', cause));
      }
      return null;
    }
    await this.#complete(held, keeper, results, kept, found);
    return null;
  }

  async #complete<M, R>(
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
    results: readonly R[],
    kept: readonly (string | null)[],
    found: Found<M, R>,
  ): Promise<void> {
    const done = held.map((one, index) => handled(one, kept[index]!));
    keeper.handled(done);
    let taken: ReadonlyMap<KeyGroup<M>, LeaseLostError>;
    try {
      taken = await this.#marks.mark(done);
    } catch (error) {
      for (const { group } of held) found.set(group, failed(group, 'store', error));
      return;
    }
    for (const [index, { group, lease }] of held.entries()) {
      const error = taken.get(group);
      if (error !== undefined) {
        found.set(group, failed(group, 'lease-lost', error));
        continue;
      }
      const { businessKey: key, source, fingerprint, note } = group;
      const outcome: Outcome<R> = { status: 'processed', key, result: results[index] as R, attempt: lease.attempt };
      found.set(group, {
        outcome,
        record: { processedAtMs: lease.claimedAtMs, source, fingerprint, note, result: kept[index]! },
      });
    }
  }

  async #giveUp<M, R>(
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
    error: unknown,
    found: Found<M, R>,
    reason: 'handler' | 'lease-lost' = 'handler',
  ): Promise<void> {
    for (const { group } of held) found.set(group, failed(group, reason, error));
    const leases = held.map(leaseOf);
    keeper.handled(leases);
    // When the store can't be told, the lease ends by itself; the handler's error is what the caller must see.
    await this.#calls.release(leases).catch(() => undefined);
  }

  #reportTakeovers<M>(held: readonly Held<M>[]): void {
    const { namespace, hooks } = this.#settings;
    for (const { group, lease } of held) {
      if (!lease.takeover) continue;
      const { fence, attempt } = lease;
      callHook(hooks, hooks.onLeaseTakeover, () => ({ namespace, key: group.businessKey, fence, attempt }));
    }
  }
}

function leaseOf<M>({ group, lease }: Held<M>): KeptLease {
  return { key: group.key, businessKey: group.businessKey, fence: lease.fence, handle: lease.handle };
}
