import { afterMicrotasks, captureContext, outsideCallers } from '@sendonce/foundation';
import type { SharedRequests } from '../model/shared-requests.ts';

// A script call costs Node and Redis several times as much as one more key in it. So the claims and marks that concurrent handlers make in
// one tick share a call, which runs them in the order in which they were made. The call is sent as soon as the pending promise callbacks
// have run, so nothing waits for a timer or for another call's response.
//
// A member that stays alone is sent as if there were no gathering, in its caller's async context. A shared call belongs to no caller's trace.

/** Enough to spread a call's fixed cost, and few enough that Redis works on one call while Node prepares the next. */
const membersPerCallMax = 64;

/** Collects the members of the next call. */
export class Gathering<Member> {
  readonly #send: (members: readonly Member[]) => void;
  readonly #shared: SharedRequests;
  #members: Member[] = [];
  #inFirstContext = outsideCallers;

  /** `send` must not throw. */
  constructor(send: (members: readonly Member[]) => void, shared: SharedRequests) {
    this.#send = send;
    this.#shared = shared;
  }

  add(member: Member): void {
    const count = this.#members.push(member);
    if (count === membersPerCallMax) this.flush();
    if (count > 1) return;
    this.#inFirstContext = captureContext();
    afterMicrotasks(this.flush);
  }

  /** Sends the waiting members now, so that a request that takes another route does not overtake them. */
  readonly flush = (): void => {
    const members = this.#members;
    if (members.length === 0) return;
    const inContext = members.length === 1 ? this.#inFirstContext : this.#shared.run;
    this.#members = [];
    this.#inFirstContext = outsideCallers;
    inContext(() => this.#send(members));
  };
}
