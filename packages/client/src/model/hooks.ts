type Hook = (...args: unknown[]) => unknown;

/** For the deduplicator and the outbox: calls each set's hook in order, and returns the first result. The part ignores a hook's error. */
export function mergedHooks<Hooks extends object>(...sets: readonly (Hooks | undefined)[]): Hooks {
  const merged: Record<string, Hook> = {};
  for (const set of sets) {
    for (const [name, hook] of Object.entries<Hook | undefined>({ ...set })) {
      if (hook === undefined) continue;
      const earlier = merged[name];
      merged[name] = (...args) => {
        const first = earlier?.(...args);
        const own = hook.apply(set, args);
        // The part guards only the result that it gets.
        if (own instanceof Promise) own.catch(() => {});
        return first ?? own;
      };
    }
  }
  return merged as Hooks;
}
