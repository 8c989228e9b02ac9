import type { OutboxHooks } from '@sendonce/outbox';

type Hook = (...args: unknown[]) => unknown;

/** For the deduplicator and the outbox: calls each set's hook in order, and returns the first result. The part ignores a hook's error. */
export function mergedHooks<Hooks extends object>(...sets: readonly (Hooks | undefined)[]): Hooks {
  const merged: Record<string, Hook> = {};
  for (const set of sets) {
    for (const name of hookNamesOf(set ?? {})) {
      const hook = (set as Record<string, Hook | undefined>)[name];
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

/** `onAdd` replaces the headers, so the second hook gets those of the first. */
export function mergedOutboxHooks(first: OutboxHooks | undefined, second: OutboxHooks | undefined): OutboxHooks {
  const merged = mergedHooks(first, second);
  if (first?.onAdd === undefined || second?.onAdd === undefined) return merged;
  const onAdd: OutboxHooks['onAdd'] = (record) => {
    const headers = first.onAdd!(record) ?? record.headers;
    return second.onAdd!({ ...record, headers }) ?? headers;
  };
  return { ...merged, onAdd };
}

/** Those of a class too. */
function hookNamesOf(set: object): Set<string> {
  const names = new Set(Object.keys(set));
  for (let each = Object.getPrototypeOf(set); each !== null; each = Object.getPrototypeOf(each))
    for (const name of Object.getOwnPropertyNames(each)) if (/^(on|around)[A-Z]/.test(name)) names.add(name);
  return names;
}
