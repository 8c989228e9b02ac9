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

/** One whose effect is done: its lease as the store wants to see it, with what is kept of the result. */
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

  /** Answers with the keys that another consumer has by now. Rejects when the store can't be told. */
  async mark<M>(keys: readonly Handled<M>[]): Promise<ReadonlyMap<KeyGroup<M>, LeaseLostError>> {
    const refused = await this.#complete(keys);
    return refused.length === 0 ? new Map() : this.#markAnew(refused);
  }

  /**
   * The claims are gone: their leases were taken over, or the store has forgotten them. Where nobody has the key at the moment, it is claimed
   * and marked at once: otherwise the next delivery would repeat an effect that is done.
   */
  async #markAnew<M>(refused: readonly Handled<M>[]): Promise<ReadonlyMap<KeyGroup<M>, LeaseLostError>> {
    const taken = new Map<KeyGroup<M>, LeaseLostError>();
    const free: Handled<M>[] = [];
    const answers = await this.#calls.claimAnew(refused.map(({ group }) => group));
    for (const [index, { group, result }] of refused.entries()) {
      const answer = answers[index]!;
      if (answer.state === 'leased') free.push(handled({ group, lease: answer }, result));
      else taken.set(group, takenOver(answer.state));
    }
    if (free.length === 0) return taken;
    for (const { group } of await this.#complete(free)) taken.set(group, takenOver('held'));
    // What another consumer had tried meanwhile was not forgotten.
    this.#reportForgotten(free.filter(({ group, lease }) => lease.attempt === 1 && !taken.has(group)));
    return taken;
  }

  /** Answers with those whose claim the store does not have any more. */
  async #complete<M>(keys: readonly Handled<M>[]): Promise<readonly Handled<M>[]> {
    const answers = await this.#calls.complete(keys);
    return answers.every((answer) => answer) ? [] : keys.filter((_, index) => answers[index] !== true);
  }

  #reportForgotten<M>(forgotten: readonly Handled<M>[]): void {
    if (forgotten.length === 0) return;
    const { namespace, hooks, logger } = this.#settings;
    const keys = forgotten.map(({ group }) => group.businessKey);
    callHook(hooks, hooks.onClaimsForgotten, () => ({ namespace, keys }));
    warn(
      logger,
      'SENDONCE_CLAIMS_FORGOTTEN',
      `${namespace}: the store forgot ${keys.length === 1 ? 'a claim' : `${keys.length} claims`} while the handler ran. What was done is marked all the same. A store that was emptied, or lost data, has forgotten other keys too: their repeats will be processed again. If it was not, retentionMs is shorter than the handler takes`,
    );
  }
}

function takenOver(state: 'held' | 'done'): LeaseLostError {
  const doing = state === 'held' ? 'is processing' : 'has processed';
  return new LeaseLostError(
    `the lease was lost before the handler was through, and another consumer ${doing} the key: its effect may happen twice`,
  );
}
