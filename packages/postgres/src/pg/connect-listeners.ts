/**
 * `pg` does not wait for a pool's `connect` listeners, so transaction/lent-settings.ts may close a connection that one has yet to use. The
 * listener's query then rejects, and since nothing awaits a listener, that would end the process. So we keep the listeners' promises, and
 * mark them as handled when we close their connection. Waiting for them instead would deadlock a listener that uses its own pool.
 *
 * @limit Postgres: If sendonce closes a connection that a `connect` listener has yet to use, the listener's query rejects, which can end
 * the process. sendonce handles that only for a listener that you add with `on` and that awaits its queries, on connections that open after
 * `joined` and `createClient`. Any other listener must catch the error.
 */
import { EventEmitter } from 'node:events';
import { sharedInVersion } from '../model/copies.ts';
import { isEmitter } from '../model/emitters.ts';

type Listener = (client: object) => unknown;

const promisesOf = sharedInVersion('promises of connect listeners', new WeakMap<object, Promise<unknown>[]>());

/** Wraps the pool's `connect` listeners, to keep their promises. As with `once`, the property `listener` lets `off` find the original. */
export function watchConnectListeners(pool: object): void {
  if (!isEmitter(pool)) return;
  const listeners = pool.rawListeners('connect') as Listener[];
  if (listeners.every(isWrapper)) return;
  // A tracing library may have replaced the pool's own methods, and would wrap each listener again.
  const { on, removeAllListeners } = EventEmitter.prototype;
  removeAllListeners.call(pool, 'connect');
  for (const listener of listeners) on.call(pool, 'connect', isWrapper(listener) ? listener : watched(pool, listener));
}

function isWrapper(listener: Listener): boolean {
  return 'listener' in listener;
}

function watched(pool: object, listener: Listener): Listener {
  const wrapper: Listener = (client) => {
    const result = listener.call(pool, client);
    if (result instanceof Promise && client) promisesOf.set(client, [...(promisesOf.get(client) ?? []), result]);
    return result;
  };
  return Object.assign(wrapper, { listener });
}

/** Marks the promises of a client's listeners as handled. Code that awaits one still gets its error. */
export function excuseConnectListeners(client: object): void {
  for (const promise of promisesOf.get(client) ?? []) promise.catch(() => {});
}
