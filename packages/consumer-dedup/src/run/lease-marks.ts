import { LeaseLostError } from '../model/errors.ts';
import { callHook } from '../model/hooks.ts';
import { warn } from '../model/logger.ts';
import type { Lease, LeasedAnswer } from '../model/store.ts';
import type { Settings } from '../options.ts';
import type { KeyGroup } from './batch-plan.ts';
import type { LeaseCalls } from './lease-calls.ts';

/** A key that this consumer has claimed. */
export interface Held<M> {
  readonly group: KeyGroup<M>;
  readonly lease: LeasedAnswer;
}

/** A key whose effect is done: its lease, with the result to store. */
export interface Handled<M> extends Held<M>, Lease {
  readonly result: string | null;
}

export function handled<M>({ group, lease }: Held<M>, result: string | null): Handled<M> {
  // Field by field: spread costs more than all the rest here.
  return { key: group.key, fence: lease.fence, handle: lease.handle, result, group, lease };
}

/** Marks keys as done after their effect. */
export class LeaseMarks {
  readonly #calls: LeaseCalls;
  readonly #settings: Settings;

  constructor(calls: LeaseCalls, settings: Settings) {
    this.#calls = calls;
    this.#settings = settings;
  }

  /**
   * Resolves with the keys that another consumer has taken over. Rejects if the store is
   * unavailable.
   */
  async mark<M>(keys: readonly Handled<M>[]): Promise<ReadonlyMap<KeyGroup<M>, LeaseLostError>> {
    const refused = await this.#complete(keys);
    return refused.length === 0 ? new Map() : this.#reclaimAndMark(refused);
  }

  /**
   * These claims were taken over or lost by the store. A key that is free now is claimed and marked
   * at once, so that the next delivery does not repeat a finished effect.
   */
  async #reclaimAndMark<M>(refused: readonly Handled<M>[]): Promise<ReadonlyMap<KeyGroup<M>, LeaseLostError>> {
    const taken = new Map<KeyGroup<M>, LeaseLostError>();
    const free: Handled<M>[] = [];
    const responses = await this.#calls.reclaim(refused.map(({ group }) => group));
    for (const [index, { group, result }] of refused.entries()) {
      const response = responses[index]!;
      if (response.state === 'leased') free.push(handled({ group, lease: response }, result));
      else taken.set(group, takenOver(response.state));
    }
    if (free.length === 0) return taken;
    for (const { group } of await this.#complete(free)) taken.set(group, takenOver('held'));
    // A key that another consumer attempted meanwhile was taken over, not forgotten.
    this.#reportForgotten(free.filter(({ group, lease }) => lease.attempt === 1 && !taken.has(group)));
    return taken;
  }

  /** Resolves with the keys whose claim the store no longer has. */
  async #complete<M>(keys: readonly Handled<M>[]): Promise<readonly Handled<M>[]> {
    const responses = await this.#calls.complete(keys);
    return responses.every((response) => response) ? [] : keys.filter((_, index) => responses[index] !== true);
  }

  #reportForgotten<M>(forgotten: readonly Handled<M>[]): void {
    if (forgotten.length === 0) return;
    const { namespace, hooks } = this.#settings;
    const keys = forgotten.map(({ group }) => group.businessKey);
    callHook(hooks, hooks.onClaimsForgotten, () => ({ namespace, keys }));
    warn(
      this.#settings,
      'SENDONCE_CLAIMS_FORGOTTEN',
      `${namespace}: the store lost ${keys.length === 1 ? 'a claim' : `${keys.length} claims`} while the handler ran. The finished messages are still marked as done. If the store was flushed or lost data, it has lost other keys too, and their duplicates will be processed again. Otherwise retentionMs is shorter than the handler's run time`,
      forgotten[0]!.group.source,
    );
  }
}

function takenOver(state: 'held' | 'done'): LeaseLostError {
  const doing = state === 'held' ? 'is processing' : 'has processed';
  return new LeaseLostError(
    `the lease was lost before the handler finished, and another consumer ${doing} the key: its effect may happen twice`,
  );
}
