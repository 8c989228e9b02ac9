/** A failing hook must not affect its caller, and an async one must not cause an unhandled rejection. */
export function guarded<T>(call: () => T): T | undefined {
  try {
    const returned = call();
    if (!(returned instanceof Promise)) return returned;
    returned.catch(() => {});
  } catch {
    // Ignored, as every hook's documentation says.
  }
  return undefined;
}

/** Runs `work` exactly once, inside `wrap` if that calls it in time. Returns or throws what `work` does, which `wrap` never sees. */
export function runWrapped<T>(wrap: (work: () => void) => unknown, work: () => T): T {
  let isStarted = false;
  let result: { readonly value: T } | { readonly error: unknown } | undefined;
  const start = (): void => {
    if (isStarted) return;
    isStarted = true;
    try {
      result = { value: work() };
    } catch (error) {
      result = { error };
    }
  };
  guarded(() => wrap(start));
  start();
  if ('error' in result!) throw result.error;
  return result!.value;
}
