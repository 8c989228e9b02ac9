import type { NamespacePositions } from '@sendonce/foundation';
import { asUpkeep } from '../model/hooks.ts';
import type { PositionStore } from '../model/positions.ts';
import type { Settings } from '../options.ts';

/** The requests do not wait for the store's `open`, which protects only idempotency keys. Their callers decide how long to wait. */
export function namespacePositions(store: PositionStore, settings: Settings): NamespacePositions {
  const { namespace } = settings;
  return {
    read: (groupId, partitions) => asUpkeep(settings, () => store.read({ namespace, groupId }, partitions)),
    write: (groupId, positions) => asUpkeep(settings, () => store.write({ namespace, groupId }, positions)),
  };
}
