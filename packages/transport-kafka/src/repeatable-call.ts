/** A call of a user's function, which may hang or only be slow. */
export interface RepeatableCall<T> {
  /** Resolves with the first result of any call, or rejects with the error of the first call. */
  readonly result: Promise<T>;
  /** Calls the function again. An error of that call is ignored, since the function may refuse calls that overlap. */
  repeat(): void;
}

/** Calls `provide` at once. */
export function startRepeatableCall<T>(provide: () => T | Promise<T>): RepeatableCall<T> {
  const { promise: result, resolve, reject } = Promise.withResolvers<T>();
  const call = async (): Promise<T> => await provide();
  call().then(resolve, reject);
  return { result, repeat: () => void call().then(resolve, () => {}) };
}
