import { recordOf } from '../job/found.ts';
import type { Job } from '../job/job.ts';
import { LeaseLostError } from '../model/errors.ts';
import { asUpkeep } from '../model/hooks.ts';
import type { TopicPartition } from '../model/message.ts';
import type { Settings } from '../options.ts';
import { claimOf, groupsOf, type LeaseClaim, type LeaseOperations } from './lease-operations.ts';
import { type UnmarkedKey, UnmarkedKeys } from './unmarked-keys.ts';

type AnyJob = Pick<Job<unknown, unknown, unknown>, 'groups' | 'found' | 'at'>;
/** The claim of a key whose handler has finished in an earlier job. */
type FinishedClaim = LeaseClaim & { readonly run: UnmarkedKey };

/** The longest wait for the last try of missing marks, which must not hold up a shutdown. A slower store can still apply them. */
const lastTryMs = 1_000;

/** Sends the marks that have failed in earlier jobs. `unmarked-keys.ts` has the rules. */
export class LateMarks {
  readonly keys: UnmarkedKeys;
  readonly #operations: LeaseOperations;
  readonly #settings: Settings;

  constructor(operations: LeaseOperations, settings: Settings) {
    this.keys = new UnmarkedKeys(settings.retentionMs);
    this.#operations = operations;
    this.#settings = settings;
  }

  /** Repeats the marks under their old leases. Resolves with the job's groups that still have no outcome. */
  async beforeClaim(job: AnyJob): Promise<AnyJob['groups']> {
    const claims = job.groups.flatMap((group) => {
      const run = this.keys.find(group, job.at);
      return run === null ? [] : { ...claimOf(group, run.lease, run), run };
    });
    const { retries = [], others = [] } = Object.groupBy(claims, ({ run }) => (run.isRetry ? 'retries' : 'others'));
    try {
      if (others.length > 0) await this.#operations.completeIfHeld(others);
      if (retries.length > 0) await this.#mark(job, retries);
    } catch (error) {
      job.found.fail(job.groups, 'store', error);
    }
    return job.groups.filter((group) => job.found.isOpen(group));
  }

  /** Marks the retries whose key another consumer had taken over, and has not finished. Resolves with the claims whose handler has yet to run. */
  async afterClaim(job: AnyJob, claims: readonly LeaseClaim[]): Promise<readonly LeaseClaim[]> {
    const finished: FinishedClaim[] = [];
    const fresh = claims.filter((claim) => {
      const run = this.keys.find(claim.group, job.at);
      if (run?.isRetry) finished.push(Object.assign(claim, { result: run.result, settled: run.settled, run }));
      return !run?.isRetry;
    });
    if (finished.length === 0) return fresh;
    // The entries get the new leases, in case this mark fails too.
    for (const claim of finished) this.keys.add(claim, job.at, claim.run.returned);
    await this.#mark(job, finished).catch((error: unknown) => job.found.fail(groupsOf(finished), 'store', error));
    for (const { group, mark } of finished)
      if (mark instanceof LeaseLostError) job.found.fail([group], 'lease-lost', mark);
    return fresh;
  }

  /** Gives the marks of one partition, or of all, their last try. Never rejects. */
  async lastTry(at?: Pick<TopicPartition, 'topic' | 'partition'>): Promise<void> {
    const leases = this.keys.leasesOf(at);
    if (leases.length === 0) return;
    try {
      const timeoutMs = Math.min(lastTryMs, this.#settings.storeTimeoutMs);
      const marked = await asUpkeep(this.#settings, () => this.#operations.completeIfHeld(leases, timeoutMs));
      for (const [index, { key }] of leases.entries()) if (marked[index]) this.keys.delete(key);
    } catch {
      // Each message's outcome has already reported that its key is not marked.
    }
  }

  /** A key that another consumer has gets no outcome here. Rejects if the store is unavailable. */
  async #mark({ found }: AnyJob, claims: readonly FinishedClaim[]): Promise<void> {
    await this.#operations.complete(claims);
    for (const { group, lease, result, run } of claims.filter(({ mark }) => mark === 'stored')) {
      const record = recordOf(group, lease.claimedAtMs, result);
      // The outcome `processed` promises the handler's result, so a message whose result is gone is reported as a duplicate.
      if (run.returned === null) found.repeated(group, record);
      else found.processed(group, record, run.returned.value, lease.attempt);
      this.keys.delete(group.key);
    }
  }
}
