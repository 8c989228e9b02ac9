import type { Request, Sender } from './sender.ts';
import type { Turns } from './turns.ts';

interface Waiter {
  /** The waiting request, or `null` if the session itself wants the connection, which no inner transaction can hold up. */
  readonly request: Request | null;
  start(): void;
}

/**
 * Gives the one real connection to one of the handler's requests at a time, in the order in which they were made. The exception is a request
 * that must wait for an inner transaction on another of the handler's logical connections (see turns.ts). Requests of other logical
 * connections may pass such a request.
 */
export class RequestQueue {
  /** Decides which requests must wait for an inner transaction. `null` after {@link stopWaiting}. */
  #turns: Turns | null;
  readonly #waiting: Waiter[] = [];
  #isTaken = false;

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  get isTaken(): boolean {
    return this.#isTaken;
  }

  /**
   * Stops making requests wait for inner transactions. Called when the handler has ended or failed, after which an open inner transaction
   * may never end.
   */
  stopWaiting(): void {
    this.#turns?.stop();
    this.#turns = null;
    this.#advance();
  }

  /**
   * Asks for the connection. Returns `undefined` if the caller has it at once, and otherwise a promise to await. Unlike a callback, a
   * promise lets the caller continue in its own async context. The caller must call {@link leave} afterwards.
   */
  enter(request: Request | null): Promise<void> | undefined {
    if (request !== null) this.#turns?.noteActivity(request);
    if (!this.#isTaken && this.#waiting.length === 0 && !this.#mustWait(request)) {
      this.#isTaken = true;
      return undefined;
    }
    return new Promise((start) => {
      this.#waiting.push({ request, start });
      this.#advance();
    });
  }

  leave(request: Request | null): void {
    if (request !== null) this.#turns?.noteActivity(request);
    this.#isTaken = false;
    this.#advance();
  }

  #mustWait(request: Request | null): boolean {
    return request !== null && this.#turns?.mustWait(request) === true;
  }

  #advance(): void {
    if (this.#isTaken || this.#waiting.length === 0) return;
    const held: Request[] = [];
    // Once a request is held back, so are later requests of the same logical connection (its sender), to keep their order. So is the COMMIT
    // or ROLLBACK of each nested `sendonce.transaction` around it (the sender's parents), which must not end before the request has run.
    const heldSenders = new Set<Sender>();
    for (const [index, { request, start }] of this.#waiting.entries()) {
      if (request === null || !heldSenders.has(request.sender)) {
        if (!this.#mustWait(request)) {
          this.#waiting.splice(index, 1);
          this.#isTaken = true;
          start();
          return;
        }
        held.push(request!);
      }
      for (let sender: Sender | null = request!.sender; sender !== null; sender = sender.parent)
        heldSenders.add(sender);
    }
    for (const request of held) this.#turns!.startWaiting(request, () => this.#advance());
  }
}
