import { captureContext } from '@sendonce/foundation';
import { callHook } from '../model/hooks.ts';
import { reasonWithCodesOf, warn } from '../model/logger.ts';
import type { Settings } from '../options.ts';
import { businessKeysOf, type LeaseClaim } from './lease-operations.ts';

const idOf = ({ group }: LeaseClaim): string => group.key.toString('latin1');

/**
 * Warns once that a batch handler repeats effects because it does not call `markDone`.
 *
 * A failure with nothing marked does not show that, since a handler that marks each message has marked none if its first one fails. Other
 * batches do not show it either, since a handler may mark only some kinds of message. So the warning waits until the handler finishes a
 * message of the failed batch without marking it. If another process retries the batch, there is no warning.
 */
export class RepeatWarning {
  readonly #settings: Settings;
  /** The latest batch that failed with nothing marked. One is enough, since there is only one warning. */
  #failed: { readonly keys: ReadonlySet<string>; readonly report: () => void } | null = null;
  #hasWarned = false;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  /** Reports a batch handler that has thrown after it had marked all its messages, or none of several. */
  noteThrown(claims: readonly LeaseClaim[], markedCount: number, error: unknown): void {
    const { namespace, hooks } = this.#settings;
    const details = { ...claims[0]!.group.source, err: error };
    if (markedCount === claims.length) {
      const what = `${namespace}: the handler threw after it had marked all its messages as done, so they count as processed`;
      warn(this.#settings, 'SENDONCE_FAILED_AFTER_DONE', `${what}: ${reasonWithCodesOf(error)}`, details);
    }
    if (markedCount > 0 || claims.length === 1) return;
    callHook(hooks, hooks.onBatchRepeated, () => ({ namespace, keys: businessKeysOf(claims), error }));
    if (this.#hasWarned) return;
    const what = `${namespace}: the handler of ${claims.length} messages threw and had marked none as done. They are tried again one at a time, so effects that it had finished happen a second time. Call context.markDone(message) after each effect`;
    const inFailedBatch = captureContext();
    const report = (): void => inFailedBatch(() => warn(this.#settings, 'SENDONCE_BATCH_REPEATED', what, details));
    this.#failed = { keys: new Set(claims.map(idOf)), report };
  }

  /** Records that a call of the handler has returned. */
  noteFinished(claims: readonly LeaseClaim[], markedCount: number): void {
    const failed = this.#failed;
    if (failed === null || !claims.some((claim) => failed.keys.has(idOf(claim)))) return;
    this.#failed = null;
    if (markedCount > 0) return;
    this.#hasWarned = true;
    failed.report();
  }
}
