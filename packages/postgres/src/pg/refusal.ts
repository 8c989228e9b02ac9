/** Fails a call of a `pg` method: through its callback if it has one, and otherwise with a rejected promise. */
export function refuse(error: Error, callback: unknown): Promise<never> | undefined {
  if (typeof callback === 'function') return void process.nextTick(callback, error, undefined, () => {});
  const refused = Promise.reject(error);
  // The application may never await this query, since it would have succeeded on a pool without sendonce. Our refusal must not end the
  // process as an unhandled rejection.
  refused.catch(() => {});
  return refused;
}

/** Passes a result to the callback of a `pg` method. That runs outside the promise chain, so that its error is an uncaught exception, as with `pg`. */
export function callBack(result: Promise<unknown>, callback: CallableFunction): void {
  result.then(
    (value) => process.nextTick(callback, null, value),
    (error: unknown) => process.nextTick(callback, error),
  );
}

/** Fails a call of a client's `query`, whose arguments are `args`. For a cursor or stream that throws, since `pg` returns the object itself. */
export function refuseQuery(error: Error, args: readonly unknown[]): Promise<never> | undefined {
  if (Object(args[0]).submit !== undefined) throw error;
  return refuse(error, args.at(-1));
}
