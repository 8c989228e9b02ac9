import type { HandlerHost } from '@sendonce/consumer/internal';
import type { Run } from '@sendonce/postgres';
import { clientPartOf, type PublishGate } from '../model/client-run.ts';
import type { Thrown } from '../model/thrown.ts';
import { CallRun, type RunProgress } from './call-run.ts';
import { afterEnd } from './errors.ts';
import type { GroupCalls } from './group-calls.ts';
import { RunCalls } from './run-calls.ts';

/** `@sendonce/nestjs`, which works without this package, sets this property of `call` when several of its handlers share a run. */
const handlerCountKey = Symbol.for('sendonce.handler-count');

/** The `call` function of one run of a handler. Most handlers make no call, so `RunCalls` is created on demand. */
export class HandlerCalls implements RunProgress, PublishGate {
  readonly startedAtMs: number;
  published: Map<string, number> | null = null;
  readonly #group: GroupCalls;
  readonly #handlerRun: Run;
  readonly #host: HandlerHost;
  #calls: RunCalls | null;
  #hasEnded = false;

  /** The client must have adopted `handlerRun`. */
  constructor(group: GroupCalls, handlerRun: Run, host: HandlerHost) {
    this.startedAtMs = group.settings.runtime.monotonicMs();
    this.#group = group;
    this.#handlerRun = handlerRun;
    this.#host = host;
    // An earlier run's calls bind this run, even if it makes none.
    const records = handlerRun.claim?.callRecords;
    this.#calls = (records ? records.found?.size : group.remembers(host)) ? this.#create() : null;
    if (handlerRun.client === null) clientPartOf(handlerRun)!.gate = this;
  }

  readonly call: RunCalls['call'] = (name, work, options) => {
    clientPartOf(this.#handlerRun)?.actions?.push(`called "${String(name)}"`);
    if (this.#hasEnded && this.#calls === null) return Promise.reject(afterEnd());
    this.#calls ??= this.#create();
    this.#calls.handlerCount = Reflect.get(this.call, handlerCountKey) ?? 1;
    return this.#calls.call(name, work, options);
  };

  beforePublish(kinds: readonly string[]): Promise<void> | null {
    this.published ??= new Map();
    const { published } = this;
    for (const kind of kinds) published.set(kind, (published.get(kind) ?? 0) + 1);
    if (this.#calls === null) return null;
    return this.#calls.beforePublish(new Map(kinds.map((kind) => [kind, published.get(kind)!])));
  }

  // `#create` is a method, because a function that the constructor assigned would keep the whole run until a full garbage collection.
  #create(): RunCalls {
    return new RunCalls(new CallRun(this.#group, this.#handlerRun, this.#host, this));
  }

  /** Waits for the calls of a handler that has ended. Resolves with the run's failure, if any. Returns `null` if there is nothing to wait for. */
  end(failure: Thrown | null): Promise<Thrown | null> | null {
    this.#hasEnded = true;
    return (
      this.#calls?.end(failure).then(
        () => failure,
        (error: unknown) => ({ error }),
      ) ?? null
    );
  }
}
