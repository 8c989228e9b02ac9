import { setTimeout as delay } from 'node:timers/promises';
import { LeaseLostError, ResultError } from '../model/errors.ts';
import type { BatchMarks, LeaseBatchContext } from '../model/handler.ts';
import { callHook } from '../model/hooks.ts';
import { reasonOf, warn } from '../model/logger.ts';
import { inProgress, type Outcome } from '../model/outcome.ts';
import type { LeaseStore } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { type Found, failed, type KeyGroup, repeatOf } from './batch-plan.ts';
import { callHandler } from './handler-call.ts';
import { LeaseCalls } from './lease-calls.ts';
import { type KeptLease, LeaseKeeper } from './lease-keeper.ts';
import { type Held, handled, LeaseMarks } from './lease-marks.ts';
import { callsOf, HeldBack } from './lease-order.ts';
import { LeaseProgress } from './lease-progress.ts';
import { encodeResult, type Job, type Runner } from './runner.ts';

const firstPollMs = 10;
const maxPollMs = 500;

type LeaseJob<M, R> = Job<M, R, LeaseBatchContext & BatchMarks>;

/** A job's state so far. */
interface Run<M, R> {
  readonly job: LeaseJob<M, R>;
  readonly found: Found<M, R>;
  /** Claims that were released without reaching the handler, which the store counts as attempts too. */
  readonly unused: Map<KeyGroup<M>, number>;
  /** With `isolate: 'batch'`, the failure after which no other message is handled. */
  failure: Failure | null;
}

interface Failure {
  readonly reason: 'handler' | 'lease-lost';
  readonly cause: unknown;
}

/** Claim under a lease, run the handler while renewing it, mark as done (rule D4). */
export class LeaseRunner implements Runner<LeaseBatchContext & BatchMarks> {
  readonly #calls: LeaseCalls;
  readonly #marks: LeaseMarks;
  readonly #settings: Settings;
  #hasWarnedOfRepeats = false;

  constructor(store: LeaseStore, settings: Settings) {
    this.#calls = new LeaseCalls(store, settings);
    this.#marks = new LeaseMarks(this.#calls, settings);
    this.#settings = settings;
  }

  async run<M, R>(job: LeaseJob<M, R>): Promise<Found<M, R>> {
    const found: Found<M, R> = new Map();
    const run: Run<M, R> = { job, found, unused: new Map(), failure: null };
    const deadlineMs = performance.now() + this.#settings.waitMs;
    let open = job.groups;
    let requested = open;
    for (let pollMs = firstPollMs; ; pollMs = Math.min(2 * pollMs, maxPollMs)) {
      // No lease is held while waiting, so two batches cannot deadlock.
      const waiting = await this.#claimAndHandle(run, open, requested);
      open = open.filter((group) => !found.has(group));
      if (open.length === 0) return found;
      const leftMs = deadlineMs - performance.now();
      if (run.failure !== null || (waiting.size > 0 && leftMs <= 0)) {
        for (const group of open) {
          if (run.failure !== null && !waiting.has(group))
            found.set(group, failed(group, run.failure.reason, run.failure.cause));
          else found.set(group, { outcome: inProgress(group.businessKey), record: null });
        }
        return found;
      }
      if (waiting.size > 0) await delay(Math.max(1, Math.min(pollMs, leftMs, ...waiting.values())));
      // What is held back is not claimed again until its turn has come.
      const heldBack = new HeldBack<M>(job.isolate);
      requested = open.filter((group) => {
        if (waiting.has(group)) heldBack.add(group);
        return waiting.has(group) || !heldBack.has(group);
      });
    }
  }

  /**
   * Claims `requested`, a subset of `open`. Returns the groups that another consumer holds, with
   * their remaining lease time in milliseconds.
   */
  async #claimAndHandle<M, R>(
    run: Run<M, R>,
    open: readonly KeyGroup<M>[],
    requested: readonly KeyGroup<M>[],
  ): Promise<ReadonlyMap<KeyGroup<M>, number>> {
    const { job, found, unused } = run;
    const waiting = new Map<KeyGroup<M>, number>();
    const sentMs = performance.now();
    const responses = await this.#calls.claim(requested).catch((error: unknown) => {
      for (const group of open) found.set(group, failed(group, 'store', error));
      return null;
    });
    if (responses === null) return waiting;
    const heldBack = new HeldBack<M>(job.isolate);
    const held: Held<M>[] = [];
    const early: Held<M>[] = [];
    let next = 0;
    for (const group of open) {
      const response = requested[next] === group ? responses[next++]! : null;
      if (response?.state === 'leased') (heldBack.has(group) ? early : held).push({ group, lease: response });
      else if (response?.state === 'done')
        found.set(group, { outcome: repeatOf(group, response.record), record: response.record });
      else {
        heldBack.add(group);
        if (response !== null) waiting.set(group, response.remainingMs);
      }
    }
    this.#reportTakeovers(held);
    if (early.length > 0) {
      this.#reportTakeovers(early);
      for (const { group } of early) unused.set(group, (unused.get(group) ?? 0) + 1);
      await this.#release(early);
    }
    if (held.length > 0) await this.#handle(run, held, sentMs);
    return waiting;
  }

  async #handle<M, R>(run: Run<M, R>, held: readonly Held<M>[], claimSentMs: number): Promise<void> {
    const { namespace, hooks, leaseMs } = this.#settings;
    const keeper = new LeaseKeeper(this.#calls, held.map(leaseOf), leaseMs, claimSentMs, (lost) =>
      callHook(hooks, hooks.onLeaseLost, () => ({ namespace, keys: lost.map(({ businessKey }) => businessKey) })),
    );
    try {
      const calls = callsOf(held, ({ group, lease }) => lease.attempt > 1 + (run.unused.get(group) ?? 0));
      const failure = await this.#invokeEach(run, calls, keeper);
      if (failure === null) return;
      if (run.job.isolate === 'batch' || failure.reason === 'lease-lost') run.failure = failure;
      await this.#giveUp(run, held, keeper, failure);
    } finally {
      keeper.stop();
    }
  }

  /** Returns the failure that ended the calls early. */
  async #invokeEach<M, R>(
    run: Run<M, R>,
    calls: readonly (readonly Held<M>[])[],
    keeper: LeaseKeeper,
    before?: Failure,
  ): Promise<Failure | null> {
    for (const call of calls) {
      if (keeper.signal.aborted) {
        // These leases are no longer renewed, so another consumer may be processing them.
        const cause = before?.cause ?? keeper.signal.reason;
        const error = new LeaseLostError('a lease was lost before this message could be retried alone', { cause });
        return { reason: 'lease-lost', cause: error };
      }
      const failure = await this.#invoke(run, call, keeper);
      if (failure === null) continue;
      if (run.job.isolate === 'batch') return failure;
      if (call.length === 1) {
        await this.#giveUp(run, call, keeper, failure);
        continue;
      }
      const alone = call.filter(({ group }) => !run.found.has(group)).map((one) => [one]);
      const lost = await this.#invokeEach(run, alone, keeper, failure);
      if (lost !== null) return lost;
    }
    return null;
  }

  /** Runs the handler and completes what is done. Returns what it threw, unless all is done. */
  async #invoke<M, R>(
    { job, found }: Run<M, R>,
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
  ): Promise<Failure | null> {
    const { namespace, keepResult } = this.#settings;
    const progress = new LeaseProgress(held, this.#marks, keeper, keepResult);
    let results: readonly R[];
    let kept: readonly (string | null)[];
    try {
      results = await callHandler(
        job,
        held.map(({ group }) => group),
        {
          fences: held.map(({ lease }) => lease.fence),
          attempts: held.map(({ lease }) => lease.attempt),
          signal: keeper.signal,
          markDone: progress.markDone,
        },
        null,
        this.#settings,
      );
      kept = results.map((result) => (keepResult ? encodeResult(result) : null));
    } catch (cause) {
      await progress.end();
      const marked = held.filter(({ group }) => progress.marked.has(group));
      if (cause instanceof ResultError && !progress.threw(cause)) {
        // The handler did its work, outside of any transaction: its keys are done, or the next delivery would do it again.
        await this.#complete(held, keeper, progress, [], [], found);
        for (const { group } of held) {
          if (found.get(group)?.outcome.status === 'processed') found.set(group, failed(group, 'handler', cause));
        }
        return null;
      }
      if (marked.length > 0) await this.#complete(marked, keeper, progress, [], [], found);
      else if (held.length > 1) this.#reportRepeats(held, cause);
      if (marked.length < held.length) return { reason: 'handler', cause };
      const what = `${namespace}: the handler threw after it had marked all its messages as done, so they count as processed`;
      warn(this.#settings, 'SENDONCE_FAILED_AFTER_DONE', `${what}: ${reasonOf(cause)}`, {
        ...held[0]?.group.source,
        err: cause,
      });
      return null;
    }
    await this.#complete(held, keeper, progress, results, kept, found);
    return null;
  }

  async #complete<M, R>(
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
    progress: LeaseProgress<M>,
    results: readonly R[],
    kept: readonly (string | null)[],
    found: Found<M, R>,
  ): Promise<void> {
    const { marked } = progress;
    await progress.end();
    const done = held.map((one, index) => {
      const mark = marked.get(one.group);
      return handled(one, mark === undefined ? (kept[index] ?? null) : mark.kept);
    });
    const unsent = marked.size === 0 ? done : done.filter(({ group }) => marked.get(group)?.refusal === undefined);
    keeper.handled(unsent);
    let taken: ReadonlyMap<KeyGroup<M>, LeaseLostError> = new Map();
    try {
      if (unsent.length > 0) taken = await this.#marks.mark(unsent);
    } catch (error) {
      for (const { group } of unsent) found.set(group, failed(group, 'store', error));
    }
    for (const [index, { group, lease, result: text }] of done.entries()) {
      if (found.has(group)) continue;
      const mark = marked.get(group);
      const error = mark?.refusal ?? taken.get(group);
      if (error !== undefined) {
        found.set(group, failed(group, 'lease-lost', error));
        continue;
      }
      const { businessKey: key, source, fingerprint, note } = group;
      const result = (mark?.result === undefined ? results[index] : mark.result) as R;
      const outcome: Outcome<R> = { status: 'processed', key, result, attempt: lease.attempt };
      found.set(group, {
        outcome,
        record: { processedAtMs: lease.claimedAtMs, source, fingerprint, note, result: text },
      });
    }
  }

  /** Fails and releases those of `held` that have no outcome yet. */
  async #giveUp<M, R>(
    { found }: Run<M, R>,
    held: readonly Held<M>[],
    keeper: LeaseKeeper,
    { reason, cause }: Failure,
  ): Promise<void> {
    const open = held.filter(({ group }) => !found.has(group));
    for (const { group } of open) found.set(group, failed(group, reason, cause));
    keeper.handled(open.map(({ group }) => group));
    await this.#release(open);
  }

  /**
   * If the release fails, the leases simply expire. The caller must see the handler's error, not
   * this one.
   */
  async #release<M>(held: readonly Held<M>[]): Promise<void> {
    await this.#calls.release(held.map(leaseOf)).catch(() => undefined);
  }

  #reportRepeats<M>(held: readonly Held<M>[], error: unknown): void {
    const { namespace, hooks } = this.#settings;
    callHook(hooks, hooks.onBatchRepeated, () => ({
      namespace,
      keys: held.map(({ group }) => group.businessKey),
      error,
    }));
    if (this.#hasWarnedOfRepeats) return;
    this.#hasWarnedOfRepeats = true;
    warn(
      this.#settings,
      'SENDONCE_BATCH_REPEATED',
      `${namespace}: the handler of ${held.length} messages threw and had marked none as done. They are tried again one at a time, so effects that it had finished happen a second time. Call context.markDone(message) after each effect`,
      { ...held[0]!.group.source, err: error },
    );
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
