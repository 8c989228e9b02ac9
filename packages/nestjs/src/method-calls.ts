/**
 * Interceptors run inside the attempt, so they could commit half of a method's effect, or two. These rules prevent that:
 *
 * 1. A method's exception after an effect fails the attempt, and every further call rejects with it. So does any `NotYetError`.
 * 2. The attempt waits for a method that its interceptors no longer wait for, as after a timeout with a fallback.
 * 3. A method's Observable that is cut off after an effect fails the attempt. Waiting is no option there, since it may be endless.
 * 4. A second call for the same payload waits for the first. If that did not throw, the second fails the attempt after an effect.
 *
 * @limit NestJS: If an interceptor's timeout cuts off a method's Observable before its first effect, and gives a fallback, the event counts
 * as handled. A promise inside that Observable goes on, outside the event's transaction. An Observable does not reveal its promises. Make
 * such a method async.
 */
import { catchError, finalize, isObservable, type Observable, tap } from 'rxjs';
import type { ClientRun } from './client-run.ts';
import { isNotYet } from './exceptions.ts';

/** One call of a controller's method, with its pipes. */
export interface Invocation {
  readonly name: string;
  readonly payload: unknown;
  /** True until the method itself starts. A pipe's exception leaves nothing of the method half done. */
  isInPipes: boolean;
  hasThrown: boolean;
}

/** An endless `retry()` would otherwise spin on the rejections, and block the event loop. */
const maxRejectedCalls = 10;

/** The calls of controllers' methods in one attempt. */
export class MethodCalls {
  readonly run: ClientRun | undefined;
  #failure: { readonly error: unknown } | null = null;
  /** The latest call of each handler, by the array of arguments that Nest has made for that handler. */
  readonly #latest = new Map<object, { readonly invocation: Invocation; readonly ended: Promise<unknown> }>();
  readonly #running = new Set<Promise<unknown>>();
  /** The calls whose Observables have not ended. */
  readonly #unfinished = new Set<Invocation>();
  #rejectedCalls = 0;
  readonly #givingUp = Promise.withResolvers<void>();

  constructor(run: ClientRun | undefined) {
    this.run = run;
  }

  /** What fails the attempt, even if no handler does. */
  get failure(): { readonly error: unknown } | null {
    return this.#failure;
  }

  /** Resolves if an interceptor keeps calling after the failure. Its last call never settles, so its handler must not be awaited. */
  get givenUp(): Promise<void> {
    return this.#givingUp.promise;
  }

  /** Calls a method through `start`, if the rules allow it. */
  call(name: string, args: readonly unknown[], start: (invocation: Invocation) => Promise<unknown>): Promise<unknown> {
    if (this.#failure !== null && ++this.#rejectedCalls > maxRejectedCalls) {
      this.#givingUp.resolve();
      return new Promise(() => {});
    }
    const invocation: Invocation = { name, payload: args[0], isInPipes: false, hasThrown: false };
    const earlier = this.#latest.get(args);
    const calling = (async (): Promise<unknown> => {
      if (earlier !== undefined && earlier.invocation.payload === invocation.payload) {
        await earlier.ended;
        if (!earlier.invocation.hasThrown) await this.#failAfterEffect(repeatError(name));
      }
      if (this.#failure !== null) throw this.#failure.error;
      const result = await start(invocation).catch((error: unknown) => this.#rethrow(invocation, error));
      return isObservable(result) ? this.#followed(invocation, result) : result;
    })();
    const forget = (): unknown => this.#running.delete(ended);
    const ended: Promise<unknown> = calling.then(forget, forget);
    this.#running.add(ended);
    this.#latest.set(args, { invocation, ended });
    return calling;
  }

  /** Call this when the handlers have succeeded. It waits for the methods that still run, and may set `failure`. */
  async finish(): Promise<void> {
    while (this.#failure === null && this.#running.size > 0) await Promise.race(this.#running);
    const [cutOff] = this.#unfinished;
    if (cutOff !== undefined) await this.#failAfterEffect(cutOffError(cutOff.name));
  }

  /** Keeps a call that still waits from starting its method in an attempt that has failed. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /** Without a client, nothing is known of the effects. */
  async #failAfterEffect(error: unknown): Promise<void> {
    if (this.#failure === null && (this.run === undefined || (await this.run.hasEffect()))) this.fail(error);
  }

  /** Interceptors get the exception only after the check, so that a write with which they record it does not count. */
  async #rethrow(invocation: Invocation, error: unknown): Promise<never> {
    invocation.hasThrown = true;
    if (isNotYet(error)) this.fail(error);
    else if (!invocation.isInPipes) await this.#failAfterEffect(error);
    throw error;
  }

  #followed(invocation: Invocation, values: Observable<unknown>): Observable<unknown> {
    this.#unfinished.add(invocation);
    const finish = (): unknown => this.#unfinished.delete(invocation);
    let isEmitting = false;
    const noteValue = (): void => {
      isEmitting = true;
      queueMicrotask(() => {
        isEmitting = false;
      });
    };
    return values.pipe(
      tap({ next: noteValue, complete: finish }),
      catchError((error: unknown) => this.#rethrow(invocation, error).finally(finish)),
      // An interceptor that unsubscribes because of a value, as `firstValueFrom` does, has got what it wanted.
      finalize(() => isEmitting && finish()),
    );
  }
}

function repeatError(name: string): Error {
  return new Error(
    `An interceptor called ${name} again for the same payload, which would repeat its effect. Leave retries to sendonce.`,
  );
}

function cutOffError(name: string): Error {
  return new Error(
    `An interceptor did not wait for the Observable of ${name}, so its effect may be incomplete. Make the method async, or let it end.`,
  );
}
