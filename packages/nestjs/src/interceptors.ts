/**
 * Puts the strategy between Nest's interceptors and a controller's method, for two reasons:
 *
 * - An interceptor can hide the method's exception, stop waiting for it, or call it again (see `method-calls.ts`).
 * - Nest calls interceptors, pipes and the method from an Observable, which hides from the client that the run awaits their statements.
 *
 * The strategy thus wraps `intercept` of Nest's class `InterceptorsConsumer`, and gives each method that it runs an own `apply`. Both stay
 * after the strategy has closed. Calls for other transports pass through unchanged.
 *
 * sendonce cannot prove whose statement it is if an RxJS operator awaits it, as in `from(repository.save(order))`. On a joined pool or ORM,
 * handlers then take turns. Await the statement in an async method or interceptor, or use the context's `client`.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { NestInterceptor } from '@nestjs/common';
import type { ClientRun } from './client-run.ts';
import type { Invocation, MethodCalls } from './method-calls.ts';

type Method = (...args: unknown[]) => unknown;

/** The part of the class in `@nestjs/core` that is wrapped. `next` applies the pipes, and then calls `method.apply`. */
export interface InterceptorsConsumerClass {
  readonly prototype: {
    intercept(
      interceptors: readonly NestInterceptor[],
      args: readonly unknown[],
      controller: object,
      method: Method,
      next: () => Promise<unknown>,
      ...rest: unknown[]
    ): Promise<unknown>;
  };
}

const callsByContext = new WeakMap<object, MethodCalls>();
const observed = new WeakSet<object>();
/** Carries a call past the pipes. Its run comes from the message's context, which an interceptor's queue cannot change. */
const upcoming = new AsyncLocalStorage<{ readonly invocation: Invocation; readonly run: ClientRun | undefined }>();

export function observeInterceptors({ prototype }: InterceptorsConsumerClass): void {
  if (observed.has(prototype)) return;
  observed.add(prototype);
  const { intercept } = prototype;
  prototype.intercept = function (this: unknown, interceptors, args, controller, method, next, ...rest) {
    const calls = callsByContext.get(args.at(-1) as object);
    if (calls === undefined) return intercept.call(this, interceptors, args, controller, method, next, ...rest);
    const { run } = calls;
    const isWatched = watch(method);
    const start = (invocation: Invocation): Promise<unknown> => {
      invocation.isInPipes = isWatched;
      return vouched(run, upcoming.run({ invocation, run }, next));
    };
    const wrapped = interceptors.map(
      (each): NestInterceptor => ({ intercept: (...given) => vouched(run, each.intercept(...given)) }),
    );
    const call = (): Promise<unknown> => calls.call(`${controller.constructor.name}.${method.name}`, args, start);
    return intercept.call(this, wrapped, args, controller, method, call, ...rest);
  };
}

/** The methods of the handlers that are called with `context` then run through `calls`. */
export function routeMethods(context: object, calls: MethodCalls): void {
  callsByContext.set(context, calls);
}

/**
 * Nest 11 and 12 add a second listener to the method's promise, which ends the proof, so the run's frame must surround the method itself.
 * Nest has already captured the method, so it cannot be replaced. Returns false for a frozen one.
 */
function watch(method: Method): boolean {
  return (
    method.apply === applyInRun ||
    Reflect.defineProperty(method, 'apply', { value: applyInRun, configurable: true, writable: true })
  );
}

function applyInRun(this: Method, controller: unknown, args: ArrayLike<unknown> | null = null): unknown {
  const call = upcoming.getStore();
  // The method's own work inherits the store, and may apply a method too.
  if (!call?.invocation.isInPipes) return Reflect.apply(this, controller, args ?? []);
  call.invocation.isInPipes = false;
  return vouched(call.run, Reflect.apply(this, controller, args ?? []));
}

/** A lazy query is started here, as Nest would start it next. Any other result that is no promise is passed on as it is. */
function vouched<T>(run: ClientRun | undefined, result: T): T {
  return run !== undefined && typeof Object(result).then === 'function' ? (run.vouchFor(() => result) as T) : result;
}
