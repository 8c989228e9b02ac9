/**
 * Keeps a run from going past a call that may have paid.
 *
 * A call key protects only the repeats of its own call. Another call or a new event gets another key, so a handler that takes another way to
 * the same effect pays twice. It may take that way because the clock, a row or the code has changed since its last run, or because it has
 * caught an error. So two rules guard the steps that cannot be undone: a request, a publish without a transaction, and the commit.
 *
 * 1. None of them happens before the run has reached every call of an earlier run that has a result or is in doubt. history.ts names the
 *    exceptions. The run fails with `CALL_UNSETTLED` instead.
 * 2. No request or publish follows a caught error that leaves its call in doubt, until that call's `maxWaitMs` is used up. The run fails, and
 *    the next one repeats that call. The commit may follow: the handler has seen the error, and the call is reported.
 *
 * Under rule 1, a parallel branch may be about to reach the call, so a request or publish waits for that. Nothing shows whether there is such
 * a branch, and so the wait needs a limit. To keep that limit from failing a slow handler:
 * - It is at least twice as long as any earlier run has taken to reach the call.
 * - It starts again while another call or a statement of the handler is running.
 * - The first time that it ends a run, no run is used, and the next run waits twice as long. If a branch of the failed run reaches the
 *   call later, that counts as an earlier run's time, even for a wait that has already begun.
 */

import type { CallRun } from './call-run.ts';
import { afterEnd, inDoubt, needsStore, unsettled } from './errors.ts';
import type { CallHistory, Step, Unreached } from './history.ts';
import { isDeclined, retriableIn, retryAfterMsOf } from './provider-errors.ts';
import { after, defaultLimitMs } from './request.ts';

const shortestWaitMs = 2_000;

export class CallGate {
  readonly #run: CallRun;
  readonly #history: CallHistory;
  /** Ends the sleep of each waiting step. */
  readonly #wakers = new Set<() => void>();
  /** The latest publish, while it waits. */
  #heldPublish: Promise<void> | null = null;
  #isClosed = false;

  constructor(run: CallRun, history: CallHistory) {
    this.#run = run;
    this.#history = history;
  }

  /** Has the waiting steps look again, since the run has reached a call or has failed. */
  wake(): void {
    for (const wake of this.#wakers) wake();
  }

  /** Ends the waits of a handler that has failed, without replacing its error. */
  close(): void {
    this.#isClosed = true;
    this.wake();
  }

  /** Notes that a branch has reached a call after its run had failed. */
  noteLateCall(name: string): void {
    const { calls, group, elapsedMs } = this.#run;
    if (this.#history.has(name) && !calls.has(name)) group.noteReachTime(this.#run.keyOf(name), elapsedMs);
  }

  holds(step: Step): boolean {
    return this.#unreached(step) !== undefined;
  }

  refuseCommit(): void {
    const { name } = this.#unreached({ kind: 'commit' }) ?? {};
    if (name !== undefined) throw unsettled(name, this.#run.keyOf(name), 'this run has ended without it');
  }

  /** Resolves when rule 1 lets `step` go on. Otherwise rejects, with the run's fault unless the handler has failed already. */
  async awaitEarlierCalls(step: Step): Promise<void> {
    const { fault, group, host } = this.#run;
    const { runtime } = group.settings;
    const endMs = runtime.monotonicMs() + defaultLimitMs;
    for (let missing = this.#unreached(step); missing !== undefined; missing = this.#unreached(step)) {
      fault.throwIfAny();
      if (this.#isClosed) throw afterEnd();
      if (host.abandoned.aborted) throw fault.note(missing.name, host.abandoned.reason);
      const waitMs = this.#waitMsFor(missing);
      if ((await this.#sleep(waitMs)) === 'woken' || host.abandoned.aborted) continue;
      const mayBeComing = this.#isBusy || this.#waitMsFor(missing) > waitMs;
      if (!mayBeComing || runtime.monotonicMs() >= endMs) throw this.#giveUp(step, missing.name, waitMs);
    }
  }

  /** Applies rule 2 to a request or publish that is about to leave. */
  refuseWhileInDoubt(step: Step): void {
    const { fault, records } = this.#run;
    // Without a store, no refusal shows what a process has sent before a restart, and a restart would forget the fallback.
    const distrustsRefusals = records === null && step.kind === 'request';
    for (const { name, error, startedAtMs, isInDoubt } of this.#history.caught()) {
      if (!(isInDoubt || distrustsRefusals) || isDeclined(error)) continue;
      if (!this.#run.mayFollow(step, name) || !this.#run.mayWait(name, startedAtMs, retryAfterMsOf(error))) continue;
      this.#history.retryCaught((each, failure) => each === name || retriableIn(failure) !== null);
      throw fault.noteDoubt(name, error, () =>
        isInDoubt ? inDoubt(name, this.#run.keyOf(name), deedOf(step), error) : needsStore(name, deedOf(step), error),
      );
    }
  }

  /** Returns what a publish without a transaction must wait for, or `null` if it may leave at once. */
  beforePublish(step: Step): Promise<void> | null {
    const isFree = this.#run.fault.first === null && this.#history.caught().length === 0 && !this.holds(step);
    if (isFree && this.#heldPublish === null) return null;
    const held = Promise.resolve(this.#heldPublish).then(() => this.#admitPublish(step));
    const release = (): void => {
      if (this.#heldPublish === last) this.#heldPublish = null;
    };
    const last: Promise<void> = held.then(release, release);
    this.#heldPublish = last;
    return held;
  }

  async #admitPublish(step: Step): Promise<void> {
    const { fault, host, records } = this.#run;
    await this.awaitEarlierCalls(step);
    fault.throwIfAny();
    if (this.#isClosed) return;
    this.refuseWhileInDoubt(step);
    // The event may announce a caught failure. A rerun that sent the request again could then contradict it.
    if (!this.#history.storeCaught((name) => this.#run.mayFollow(step, name))) return;
    const states = this.#history.changedStates();
    const [name = ''] = states.keys();

    await records?.write(states, host.longestDelayMs).catch((error) => Promise.reject(fault.note(name, error)));
  }

  #unreached(step: Step): Unreached | undefined {
    return this.#history.unreached(step, this.#run.calls);
  }

  get #isBusy(): boolean {
    return this.#run.handlerRun.session?.busy === true || this.#run.isSending;
  }

  #waitMsFor({ name, reachedAfterMs }: Unreached): number {
    const seenMs = this.#run.group.reachTimeMs(this.#run.keyOf(name)) ?? 0;
    return Math.min(Math.max(shortestWaitMs, 2 * reachedAfterMs, 2 * seenMs), defaultLimitMs);
  }

  async #sleep(waitMs: number): Promise<'woken' | 'over'> {
    const { promise, resolve } = Promise.withResolvers<'woken' | 'over'>();
    const wake = (): void => resolve('woken');
    const stop = after(waitMs, this.#run.host.abandoned, this.#run.group.settings.runtime, () => resolve('over'));
    this.#wakers.add(wake);
    try {
      return await promise;
    } finally {
      stop();
      this.#wakers.delete(wake);
    }
  }

  #giveUp(step: Step, name: string, waitedMs: number): unknown {
    const { fault, group, host } = this.#run;
    const key = this.#run.keyOf(name);
    const error = unsettled(name, key, `this run ${deedOf(step)} without it`);
    if (group.reachTimeMs(key) === undefined) {
      group.noteReachTime(key, waitedMs);
      host.markAsOutage(error, 0);
    }
    return fault.note(name, error);
  }
}

function deedOf(step: Step): string {
  return step.kind === 'request' ? `makes the call "${step.name}"` : 'publishes';
}
