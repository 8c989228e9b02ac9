import type { Runtime } from '@sendonce/foundation';

/** Releases recorded outcomes in the order in which they first arrived, so that a race between calls has the same winner in every run. */
export class ReplayOrder {
  readonly #waiting: { readonly step: number; resolve(): void }[] = [];
  readonly #runtime: Runtime;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /** Resolves when the outcome at position `step` in the recorded order may be delivered, that is, when no earlier one is waiting. */
  turnOf(step: number): Promise<void> {
    return new Promise((resolve) => {
      if (this.#waiting.push({ step, resolve }) === 1) void this.#release();
    });
  }

  async #release(): Promise<void> {
    while (this.#waiting.length > 0) {
      // Waiting for the end of the event loop's turn lets the handler react to one outcome, and make its next call, before another is
      // chosen.
      await new Promise<void>((resolve) => this.#runtime.endOfTurn(resolve));
      this.#waiting
        .sort((a, b) => a.step - b.step)
        .shift()!
        .resolve();
    }
  }
}
