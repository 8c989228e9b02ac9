import { guarded } from '@sendonce/foundation';
import { Run } from '@sendonce/postgres';
import { LeaseCalls } from '../calls/lease-calls.ts';
import { recordOf } from '../job/found.ts';
import { callInRun, encodeResult, resultsOf } from '../job/handler-call.ts';
import type { Job, RunnerParts } from '../job/job.ts';
import type { Keyed } from '../legacy/name-reader.ts';
import { LeaseLostError, ResultError } from '../model/errors.ts';
import type { AdvanceClaims } from './advance-claims.ts';
import type { LateMarks } from './late-marks.ts';
import { type Context, contextOf } from './lease-contexts.ts';
import { LeaseKeeper } from './lease-keeper.ts';
import { LeaseMarks } from './lease-marks.ts';
import { groupsOf, type LeaseClaim, type LeaseOperations } from './lease-operations.ts';
import { RepeatWarning } from './repeat-warning.ts';
import type { UnusedClaims } from './unused-claims.ts';

export type LeaseJob = Job<unknown, unknown, Context>;

/** What the jobs of one deduplicator share. */
export interface LeaseParts extends RunnerParts {
  readonly operations: LeaseOperations;
  readonly late: LateMarks;
  readonly unused: UnusedClaims;
  readonly advance: AdvanceClaims;
}

interface Failure {
  readonly reason: 'handler' | 'lease-lost' | 'store';
  readonly cause: unknown;
}

/** Runs a job's handler on leased keys, and then marks each key as done or releases it. */
export class LeaseHandler {
  readonly #parts: LeaseParts;
  readonly #repeatWarning: RepeatWarning;

  constructor(parts: LeaseParts) {
    this.#parts = parts;
    this.#repeatWarning = new RepeatWarning(parts.settings);
  }

  /** Gives each claim an outcome. Resolves with the failure that ends the whole job, or `null`. */
  async run(job: LeaseJob, claims: readonly LeaseClaim[], claimSentMs: number): Promise<Failure | null> {
    const { operations, late, unused, settings } = this.#parts;
    const keeper = new LeaseKeeper(operations, settings, claims, claimSentMs);
    try {
      const calls = unused.split(late.keys.isEmpty ? claims : await late.afterClaim(job, claims));
      /** The last failure with `isolate: 'message'`, after which the other messages go on. */
      let isolated: Failure | null = null;
      const reading = calls[0] && this.#attachCalls(job, calls[0][0]!, keeper);
      let failure = reading ? await reading : null;
      for (let index = 0; index < calls.length && failure === null; index++) {
        const call = isolated === null ? calls[index]! : await this.#withoutHeldBack(job, calls[index]!);
        if (call.length === 0) continue;
        if (keeper.isLost) {
          // Renewals stop once one lease is lost, so another consumer may be processing the remaining messages.
          const cause = isolated?.cause ?? keeper.signal.reason;
          const error = new LeaseLostError('a lease was lost before this message could be retried alone', { cause });
          failure = { reason: 'lease-lost', cause: error };
          break;
        }
        failure = await this.#call(job, call, keeper);
        if (failure === null || job.isolate === 'batch') continue;
        if (call.length === 1) await this.#giveUp(job, call, failure);
        else calls.splice(index + 1, 0, ...call.map((claim) => [claim]));
        [isolated, failure] = [failure, null];
      }
      if (failure !== null) await this.#giveUp(job, claims, failure);
      return failure;
    } finally {
      keeper.stop();
    }
  }

  /** Calls the handler once, and marks the finished messages as done. Resolves with the handler's failure if it left a message unfinished. */
  async #call(job: LeaseJob, claims: readonly LeaseClaim[], keeper: LeaseKeeper): Promise<Failure | null> {
    const { operations, advance, late, settings } = this.#parts;
    const first = claims[0]!;
    const marks = job.isBatch ? new LeaseMarks(operations, settings, claims) : null;
    let results: readonly unknown[] = [];
    let failure: Failure | null = null;
    try {
      const context = contextOf(claims, keeper, marks);
      const returned = resultsOf(job, await callInRun(job, groupsOf(claims), context, null, settings, first.calls));
      if (settings.keepResult) {
        for (const [index, kept] of returned.map(encodeResult).entries())
          if (!marks?.results.has(claims[index]!)) claims[index]!.result = kept;
      }
      results = returned;
    } catch (cause) {
      failure = { reason: 'handler', cause };
    }
    // A handler may return early because its signal has aborted, so such a run is not remembered as finished.
    const mayHaveStopped = keeper.isLost;
    if (marks !== null) await marks.end();
    if (marks !== null && failure === null) this.#repeatWarning.noteFinished(claims, marks.results.size);
    // A `ResultError` means that the handler finished and only its return value is unusable. Its effects cannot be rolled back, so all keys
    // are marked as done anyway, or the next delivery would repeat the effects. The exception is a `ResultError` that `markDone` threw: it
    // stopped the handler part-way, so only the messages that the handler had marked are done.
    const hasFinished = failure === null || (failure.cause instanceof ResultError && !marks?.errors.has(failure.cause));
    const unusable = hasFinished ? failure : null;
    if (hasFinished && first.calls !== null) first.settled = first.calls.settled;
    const ending = first.calls?.end(hasFinished);
    if (ending) await ending;

    const done = hasFinished ? claims : claims.filter((claim) => marks?.results.has(claim));
    const unsent = done.filter(({ mark }) => mark === 'unconfirmed');
    const next = failure === null ? this.#nextToClaim(job) : null;
    const marking = unsent.length > 0 ? operations.complete(unsent) : null;
    if (next !== null) advance.start(job.at!, next);
    let storeError: unknown;
    try {
      await marking;
    } catch (error) {
      storeError = error;
    }
    if (next !== null && first.mark === 'stored' && isNextDue(job)) advance.keep(job.at!);
    else if (next !== null) void advance.release(job.at);

    done.forEach((claim, index) => {
      const { group, lease, mark } = claim;
      const marked = marks?.results.get(claim);
      const value = marked === undefined ? results[index] : marked;
      if (mark === 'stored') late.keys.delete(group.key);
      else if (!mayHaveStopped || marks?.results.has(claim)) late.keys.add(claim, job.at, unusable ? null : { value });
      if (mark === 'unconfirmed') job.found.fail([group], 'store', storeError);
      else if (mark !== 'stored') job.found.fail([group], 'lease-lost', mark);
      else if (unusable) job.found.fail([group], 'handler', unusable.cause);
      else job.found.processed(group, recordOf(group, lease.claimedAtMs, claim.result), value, lease.attempt);
    });
    if (!hasFinished) this.#repeatWarning.noteThrown(claims, done.length, failure!.cause);
    return done.length < claims.length ? failure : null;
  }

  /**
   * Gives a claim the records of its event's calls, if its handler can make any. Only the client offers `call`, to the handlers of sendonce's
   * own consumer. Returns a promise if the records must be read first, which is only if the key was claimed before.
   */
  #attachCalls({ isBatch, at }: LeaseJob, claim: LeaseClaim, keeper: LeaseKeeper): Promise<Failure | null> | null {
    const { operations, settings } = this.#parts;
    if (!operations.store.callLogs || isBatch || at?.assignment === undefined || !Run.isAlwaysNeeded) return null;
    claim.calls = new LeaseCalls(operations.store.callLogs, claim, at, keeper, settings);
    if (claim.lease.attempt === 1) return null;
    return claim.calls.lookUp().then(
      () => null,
      (cause: unknown) => ({ reason: 'store', cause }),
    );
  }

  /** Returns the partition's next message, if its key may be claimed together with the job's mark. */
  #nextToClaim(job: LeaseJob): Keyed | null {
    const { operations, late, reader, legacyNamesOf } = this.#parts;
    const { store } = operations;
    if (!job.claimsAhead || !store.releaseUnused || !store.replaceNote || !isNextDue(job)) return null;
    const current = job.groups[0]!;
    // A faulty hint must not keep a finished handler's key from being marked.
    const next = guarded(() => reader.readAhead(current.message, job.at));
    if (!next || next.key.equals(current.key) || legacyNamesOf(next).length > 0) return null;
    // A new claim would supersede the lease under which an unmarked key is to be marked.
    return late.keys.has(next.key) ? null : next;
  }

  /** Gives up those of the claims that must wait behind a message that has failed, and resolves with the others that have no outcome. */
  async #withoutHeldBack(job: LeaseJob, claims: readonly LeaseClaim[]): Promise<readonly LeaseClaim[]> {
    const behind = job.behind(job.found);
    const held = claims.filter(({ group }) => behind.has(group));
    job.found.holdBack(groupsOf(held));
    if (held.length > 0) await this.#parts.operations.release(held);
    return claims.filter(({ group }) => job.found.isOpen(group));
  }

  /** Fails and releases the claims that have no outcome yet. */
  #giveUp({ found }: LeaseJob, claims: readonly LeaseClaim[], { reason, cause }: Failure): Promise<void> {
    const open = claims.filter(({ group }) => found.isOpen(group));
    found.fail(groupsOf(open), reason, cause);
    return this.#parts.operations.release(open);
  }
}

function isNextDue({ at }: LeaseJob): boolean {
  return at?.next !== undefined && (at.isNextDue === undefined || guarded(at.isNextDue) === true);
}
