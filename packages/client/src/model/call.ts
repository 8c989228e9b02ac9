/** The argument of the function that is passed to `call`. */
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

export interface CallOptions {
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
  work: (context: CallContext) => T | PromiseLike<T>,
  options?: CallOptions,
) => Promise<Recorded<T>>;

export interface CallTelemetry {
  readonly traceCall?: TraceCall | undefined;
  readonly countUnsettledCall?: ((groupId: string) => void) | undefined;
}

/** Runs a call in a tracing span. Once `work` has ended, `wasRecorded` says whether a recorded outcome was replayed. */
export type TraceCall = <T>(name: string, work: () => Promise<T>, wasRecorded: () => boolean) => Promise<T>;
