import type { AliasesOf } from '../legacy/alias.ts';
import type { Keyed } from '../legacy/alias-reader.ts';
import { withAliasedClaims } from '../legacy/aliased-transaction.ts';
import { DedupError, InProgressError, LeaseLostError, StoreUnavailableError } from '../model/errors.ts';
import type { TransactionContext } from '../model/handler.ts';
import { callHook, observed } from '../model/hooks.ts';
import { type FailureReason, inProgress, type Outcome } from '../model/outcome.ts';
import type { DedupTransaction, TransactionStore } from '../model/store.ts';
import type { Settings } from '../options.ts';
import { type Found, failed, inMessageOrder, type KeyGroup, repeatOf } from './batch-plan.ts';
import { callHandler } from './handler-call.ts';
import { encodeResult, type Job, type Runner } from './runner.ts';

/**
 * Carries the handler's error, and the results so far, out of the transaction so that it rolls
 * back.
 */
class HandlerFailed<M, R> extends Error {
  readonly found: Found<M, R>;
  constructor(cause: unknown, found: Found<M, R>) {
    super('the handler failed', { cause });
    this.found = found;
  }
}

/** Claim, handler and commit in one transaction (rule D3). */
export class TransactionRunner<Client> implements Runner<TransactionContext<Client>> {
  readonly #store: TransactionStore<Client>;
  readonly #settings: Settings;
  readonly #aliasesOf: AliasesOf<Keyed>;

  constructor(store: TransactionStore<Client>, settings: Settings, aliasesOf: AliasesOf<Keyed>) {
    this.#aliasesOf = aliasesOf;
    this.#store = store;
    this.#settings = settings;
  }

  async run<M, R>(job: Job<M, R, TransactionContext<Client>>): Promise<Found<M, R>> {
    try {
      return await observed(this.#settings, this.#store.name, 'transaction', job.groups.length, async () => {
        try {
          return await this.#transaction(job);
        } catch (error) {
          // The store did its part: this is no failure of the store.
          if (!(error instanceof HandlerFailed)) throw error;
          return error.found as Found<M, R>;
        }
      });
    } catch (error) {
      return this.#notCommitted(job, error);
    }
  }

  #transaction<M, R>(job: Job<M, R, TransactionContext<Client>>): Promise<Found<M, R>> {
    const { namespace, waitMs, storeTimeoutMs, leaseMs, hooks } = this.#settings;
    const onRetry = (attempt: number, error: unknown): void =>
      callHook(hooks, hooks.onTransactionRetry, () => ({ namespace, attempt, error }));
    return this.#store.transaction({ namespace, waitMs, storeTimeoutMs, leaseMs, onRetry }, async (begun) => {
      const transaction = withAliasedClaims(begun, this.#aliasesOf);
      const found: Found<M, R> = new Map();
      const fresh: KeyGroup<M>[] = [];
      const responses = await transaction.claim(job.groups);
      for (const [index, group] of job.groups.entries()) {
        const response = responses[index]!;
        if (response === 'fresh') fresh.push(group);
        else found.set(group, { outcome: repeatOf(group, response), record: response });
      }
      if (fresh.length > 0) await this.#handle(job, transaction, inMessageOrder(fresh), found);
      const offsets = job.offsetsAfter(found);
      if (offsets.length > 0) await transaction.storeOffsets(offsets);
      return found;
    });
  }

  async #handle<M, R>(
    job: Job<M, R, TransactionContext<Client>>,
    transaction: DedupTransaction<Client>,
    fresh: readonly KeyGroup<M>[],
    found: Found<M, R>,
  ): Promise<void> {
    const alone = job.isolate === 'message';
    const failure = await this.#invoke(job, transaction, fresh, found, alone);
    if (failure === null) return;
    if (!alone) {
      for (const group of fresh) found.set(group, failed(group, 'handler', failure.cause));
      throw new HandlerFailed(failure.cause, found);
    }
    for (const group of fresh) {
      const again = fresh.length === 1 ? failure : await this.#invoke(job, transaction, [group], found, true);
      if (again === null) continue;
      // The claim was made before the savepoint: without this, the failed message's retry would be a duplicate (rule D7).
      await transaction.forget([group.key]);
      found.set(group, failed(group, 'handler', again.cause));
    }
  }

  /** Runs the handler. Returns what it threw, unless the database asks for a fresh transaction. */
  async #invoke<M, R>(
    job: Job<M, R, TransactionContext<Client>>,
    transaction: DedupTransaction<Client>,
    groups: readonly KeyGroup<M>[],
    found: Found<M, R>,
    savepoint: boolean,
  ): Promise<{ cause: unknown } | null> {
    const { attempt } = transaction;
    const handle = async (): Promise<{ results: readonly R[]; kept: (string | null)[] }> => {
      const { client } = transaction;
      const results = await callHandler(job, groups, { client, attempt }, client, this.#settings);
      await transaction.endHandler?.();
      return { results, kept: results.map((result) => (this.#settings.keepResult ? encodeResult(result) : null)) };
    };
    let handled: Awaited<ReturnType<typeof handle>>;
    try {
      handled = await (savepoint ? transaction.savepoint(handle) : handle());
    } catch (cause) {
      if (transaction.wantsRetry(cause) || cause instanceof StoreUnavailableError) throw cause;
      return { cause };
    }
    const { results, kept } = handled;
    const toKeep = groups.flatMap(({ key }, index) => (kept[index] === null ? [] : [{ key, result: kept[index]! }]));
    if (toKeep.length > 0) await transaction.keepResults(toKeep);
    for (const [index, group] of groups.entries()) {
      const { businessKey: key, source, fingerprint, note } = group;
      const outcome: Outcome<R> = { status: 'processed', key, result: results[index]!, attempt };
      const record = { processedAtMs: transaction.startedAtMs, source, fingerprint, note, result: kept[index]! };
      found.set(group, { outcome, record });
    }
    return null;
  }

  /** No group's effect was committed, or it is not known whether all were. */
  async #notCommitted<M, R>(job: Job<M, R, TransactionContext<Client>>, error: unknown): Promise<Found<M, R>> {
    const isInProgress = error instanceof InProgressError;
    if ((isInProgress || reasonOf(error) === 'handler') && job.isolate === 'message' && job.groups.length > 1) {
      // It is unknown which key is held, or which message aborted the transaction, so each is
      // retried alone.
      const found: Found<M, R> = new Map(job.groups.map((group) => [group, failed(group, 'store', error)]));
      const offsetsAfter: typeof job.offsetsAfter = (own) => job.offsetsAfter(new Map([...found, ...own]));
      for (const group of inMessageOrder(job.groups)) {
        const alone = { ...job, groups: [group], offsetsAfter };
        for (const [key, outcome] of await this.run(alone)) found.set(key, outcome);
      }
      return found;
    }
    if (error instanceof LeaseLostError) {
      const { namespace, hooks } = this.#settings;
      callHook(hooks, hooks.onLeaseLost, () => ({ namespace, keys: job.groups.map(({ businessKey }) => businessKey) }));
    }
    const found: Found<M, R> = new Map();
    for (const group of job.groups) {
      if (isInProgress) found.set(group, { outcome: inProgress(group.businessKey), record: null });
      else found.set(group, failed(group, reasonOf(error), error));
    }
    return found;
  }
}

const handlerFaults = new Set(['TRANSACTION_ENDED', 'TRANSACTION_MISUSED']);

function reasonOf(error: unknown): FailureReason {
  if (error instanceof LeaseLostError) return 'lease-lost';
  return error instanceof DedupError && handlerFaults.has(error.code) ? 'handler' : 'store';
}
