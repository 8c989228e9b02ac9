import type { OutboxHooks } from '@sendonce/outbox';

type Hook = (...args: unknown[]) => unknown;

/**
 * Merges sets of hooks for the deduplicator or the outbox. A merged hook calls that hook of each set in order, and returns the first result
 * that is not `null` or `undefined`. It catches no error, since both callers ignore the errors of hooks.
 */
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
        // The merged hook returns only one of the hooks' results, so the caller cannot handle the rejection of another hook's promise.
        if (own instanceof Promise) own.catch(() => {});
        return first ?? own;
      };
    }
  }
  return merged as Hooks;
}

/** Like `mergedHooks`, but chains the two `onAdd` hooks: each returns the record's new headers, so the second gets those of the first. */
export function mergedOutboxHooks(first: OutboxHooks | undefined, second: OutboxHooks | undefined): OutboxHooks {
  const merged = mergedHooks(first, second);
  if (first?.onAdd === undefined || second?.onAdd === undefined) return merged;
  const onAdd: OutboxHooks['onAdd'] = (record) => {
    const headers = first.onAdd!(record) ?? record.headers;
    return second.onAdd!({ ...record, headers }) ?? headers;
  };
  return { ...merged, onAdd };
}

/** Returns the names of a set's hooks, including the methods that it inherits from a class. */
function hookNamesOf(set: object): Set<string> {
  const names = new Set(Object.keys(set));
  for (let each = Object.getPrototypeOf(set); each !== null; each = Object.getPrototypeOf(each))
    for (const name of Object.getOwnPropertyNames(each)) if (/^(on|around)[A-Z]/.test(name)) names.add(name);
  return names;
}
