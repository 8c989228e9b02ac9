/** A pool's hooks reach its producers. The application's `create` calls `createProducer`, so they travel in the async context. */
import { createCallerContext } from '@sendonce/foundation';
import type { ProducerHooks } from './hooks.ts';

const creation = createCallerContext<{ hooks: ProducerHooks | undefined }>();

/** Returns the hooks of the pool whose `create` is calling, if any. */
export const hooksOfPool = (): ProducerHooks | undefined => creation.getStore()?.hooks;

/** Runs `create`, whose producer gets `hooks` unless it has its own. */
export async function withHooksOfPool<T>(hooks: ProducerHooks | undefined, create: () => Promise<T>): Promise<T> {
  const scope = { hooks };
  try {
    return await creation.run(scope, create);
  } finally {
    // A timer or socket that `create` has started keeps the context.
    scope.hooks = undefined;
  }
}
