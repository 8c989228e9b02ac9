import type { HandlerHost } from '@sendonce/consumer/internal';
import type { Attempt } from '@sendonce/postgres';
import { clientPartOf } from '../model/client-attempt.ts';
import { AttemptCalls, type Thrown } from './attempt-calls.ts';
import { afterEnd } from './errors.ts';
import type { GroupCalls } from './group-calls.ts';

/** `@sendonce/nestjs`, which works without this package, sets this property of `call` when several of its handlers share a run. */
const handlerCountKey = Symbol.for('sendonce.handler-count');

/** The `call` function of one run of a handler. Most handlers make no call, so `AttemptCalls` is created on demand. */
export class HandlerCalls {
  readonly #group: GroupCalls;
  readonly #attempt: Attempt;
  readonly #host: HandlerHost;
  #calls: AttemptCalls | null;
  #hasEnded = false;
  #published = 0;

  constructor(group: GroupCalls, attempt: Attempt, host: HandlerHost) {
    this.#group = group;
    this.#attempt = attempt;
    this.#host = host;
    // The call records of an earlier run must be removed or reported, even if this run makes no call.
    this.#calls = attempt.claim?.callRecords?.found?.size ? this.#create() : null;
  }

  readonly call: AttemptCalls['call'] = (name, work, options) => {
    clientPartOf(this.#attempt)?.actions?.push(`called "${String(name)}"`);
    if (this.#hasEnded && this.#calls === null) return Promise.reject(afterEnd());
    this.#calls ??= this.#create();
    this.#calls.published = this.#published;
    this.#calls.handlerCount = Reflect.get(this.call, handlerCountKey) ?? 1;
    return this.#calls.call(name, work, options);
  };

  beforePublish(): Promise<void> | null {
    this.#published++;
    if (this.#calls === null) return null;
    this.#calls.published = this.#published;
    return this.#calls.beforePublish();
  }

  earlierCalls(): ReturnType<AttemptCalls['earlierCalls']> {
    return this.#calls?.earlierCalls() ?? [];
  }

  // `#create` is a method, because a function that the constructor assigned would keep the whole attempt until a full garbage collection.
  #create(): AttemptCalls {
    return new AttemptCalls(this.#group, this.#attempt, this.#host);
  }

  /** Waits for the calls of a handler that has ended. Resolves with the run's failure, or `null`. */
  async end(failure: Thrown | null): Promise<Thrown | null> {
    this.#hasEnded = true;
    try {
      if (this.#calls !== null) await this.#calls.end(failure);
      return failure;
    } catch (error) {
      return { error };
    }
  }
}
