import type { Request, Sender } from './sender.ts';
import type { Turns } from './turns.ts';

interface Waiter {
  /** `null` for a step of ours, which waits for no turn. */
  readonly request: Request | null;
  start(): void;
}

/** Gives a session's connection to one request at a time, in order, except that a request which waits for its turn lets other senders pass. */
export class RequestQueue {
  /** `null` once requests no longer wait for their turn. */
  #turns: Turns | null;
  readonly #waiting: Waiter[] = [];
  #isTaken = false;

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  get isTaken(): boolean {
    return this.#isTaken;
  }

  /** For a handler that has ended or failed, whose transactions may never end. */
  stopWaiting(): void {
    this.#turns?.stop();
    this.#turns = null;
    this.#advance();
  }

  /** `undefined` if the caller has the connection at once. It must call {@link leave}. The caller resumes in its own async context. */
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
    // A sender's requests keep their order, and a transaction does not end before the requests that were made in it.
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
