import type { LeaseClaim } from './lease-operations.ts';

/** The most keys that are remembered. The others belong to partitions that have moved, or merely get a handler call of their own. */
const maxKeys = 50_000;

const idOf = ({ group }: LeaseClaim): string => group.key.toString('latin1');

/**
 * Remembers the keys that were claimed and released again without reaching a handler, because an earlier message held them back. The store
 * counts such claims as attempts, and a message that seems to have been tried is handled alone, which would dissolve its batch.
 */
export class UnusedClaims {
  /** The number of each key's attempts, all of them unused. */
  readonly #attempts = new Map<string, number>();

  add(claims: readonly LeaseClaim[]): void {
    for (const claim of claims) if (!this.#wasTried(claim)) this.#attempts.set(idOf(claim), claim.lease.attempt);
    for (const id of this.#attempts.keys()) {
      if (this.#attempts.size <= maxKeys) break;
      this.#attempts.delete(id);
    }
  }

  /**
   * Splits claims into the batches that the handler is called with, keeping their order. A message that was tried before may already have
   * had its effect. It gets a handler call of its own, so that another message's failure cannot make it run yet again.
   */
  split(claims: readonly LeaseClaim[]): (readonly LeaseClaim[])[] {
    if (claims.length === 1) return [claims];
    const calls: LeaseClaim[][] = [];
    let wasAlone = true;
    for (const claim of claims) {
      const isAlone = this.#wasTried(claim);
      if (isAlone || wasAlone) calls.push([claim]);
      else calls.at(-1)!.push(claim);
      wasAlone = isAlone;
    }
    return calls;
  }

  /** Whether a handler may have had the message before. It forgets the key, whose claim is then either used or added again. */
  #wasTried(claim: LeaseClaim): boolean {
    if (claim.lease.attempt === 1) return false;
    const id = idOf(claim);
    const unused = this.#attempts.get(id) ?? 0;
    this.#attempts.delete(id);
    return claim.lease.attempt > 1 + unused;
  }
}
