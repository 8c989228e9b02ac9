import type { ValueSchema } from '@sendonce/consumer';

/** What a call's function passes on to a provider's SDK. */
export interface CallContext {
  /**
   * The idempotency key to pass to the provider. It is a UUID that is the same whenever this group makes the call of this name for this
   * event, and different otherwise.
   */
  readonly idempotencyKey: string;
  /**
   * Aborts when the call times out, or when the consumer stops waiting for its handlers. The mere start of a rebalance or of `close()` does
   * not abort it.
   */
  readonly signal: AbortSignal;
}

/** The argument of the function that is passed to `call`. */
export interface HttpCallContext extends CallContext {
  readonly fetchJson: FetchJson;
}

/**
 * Sends an HTTP request with the call's `Idempotency-Key` and signal, and resolves to the parsed body: `undefined` if it is empty, and text
 * if it is not JSON. `T` is checked only if you pass a `schema`. Leave `Erased` out.
 * @throws {FetchJsonError} if no response arrives, if its status is not in the 200s, or if it is not the JSON that a `schema` needs.
 */
export type FetchJson = <T = unknown, Erased = never>(
  url: string | URL,
  // A call takes the union, whose plain options admit settings with an unrelated `schema` field. But an interface cannot extend a union,
  // so `Parameters<FetchJson>` gets one object type, which fits every `T`. `Erased` tells the two uses apart: a call leaves it `never`, and
  // `Parameters` makes it `unknown`. Overloads would lose `T` in a generic wrapper.
  init?: unknown extends Erased
    ? // biome-ignore lint/suspicious/noExplicitAny: Options that are typed without a result must fit every call.
      FetchJsonInit & { readonly schema?: any }
    :
        | FetchJsonInit
        | (FetchJsonInit & {
            /**
             * A Standard Schema, as for `decode`, whose output is the result. JSON that does not match fails the event with `CALL_RESULT`.
             * A call without `recover` that has sent only GET requests fails with `CALL_HTTP` instead, and is retried.
             */
            readonly schema?: ValueSchema<T> | undefined;
          }),
) => Promise<T>;

/** The options of `fetch`. With a `body`, the method defaults to POST. Redirects are followed only with `redirect: 'follow'`. */
export interface FetchJsonInit extends Omit<RequestInit, 'body'> {
  /** A value to send as JSON, or any body that `fetch` takes. */
  readonly body?: unknown;
  /**
   * The largest body of a successful response, after decompression. A larger one fails the event with `CALL_RESULT`.
   * @defaultValue `67_108_864` (64 MiB)
   */
  readonly maxResponseBytes?: number | undefined;
}

// biome-ignore lint/suspicious/noExplicitAny: Options that are typed without a result must fit every call.
export interface CallOptions<T = any> {
  /**
   * How long the call may run before its `signal` aborts. The call fails at most two seconds later, with an unknown outcome, and is tried
   * again as after an error with `retriable: true`. Without this option, a function that ignores its signal is awaited for five minutes.
   * @defaultValue `30_000`
   */
  readonly timeoutMs?: number | undefined;
  /**
   * How long after the call's first request its event may wait for the provider. After that, a retriable error or a timeout is an ordinary
   * failure, which uses attempts and retry topics.
   * @defaultValue no limit
   */
  readonly maxWaitMs?: number | undefined;
  /**
   * Runs in place of the call's function once that has succeeded with a result that cannot be recorded, and returns the result to use.
   * @defaultValue none: the event fails with `CALL_RESULT`, and the request is not repeated
   */
  readonly recover?: ((context: HttpCallContext) => T | PromiseLike<T>) | undefined;
}

/** The type of a call's result after it has been stored as JSON and parsed again. */
export type Recorded<T> = unknown extends T
  ? T
  : T extends { toJSON(): infer Json }
    ? Json
    : T extends (...args: never[]) => unknown
      ? undefined
      : T extends string | number | boolean
        ? T
        : T extends object
          ? { [Field in keyof T]: Recorded<T[Field]> }
          : T;

/**
 * Calls an external service, before the handler's first write. With Postgres the result, JSON of at most 64 KiB, is recorded at once:
 * when the handler runs again for the same event, it gets that result and `work` does not run. If `work` throws, its outcome is unknown unless
 * the error shows a refusal, such as status 402 or `hadEffect: false`.
 */
export type Call = <T>(
  name: string,
  work: (context: HttpCallContext) => T | PromiseLike<T>,
  options?: CallOptions<NoInfer<T>>,
) => Promise<Recorded<T>>;

export interface CallTelemetry {
  readonly traceCall?: TraceCall | undefined;
  readonly countUnsettledCall?: ((groupId: string) => void) | undefined;
}

/** Runs a call in a tracing span. Once `work` has ended, `wasRecorded` says whether a recorded outcome was replayed. */
export type TraceCall = <T>(name: string, work: () => Promise<T>, wasRecorded: () => boolean) => Promise<T>;
