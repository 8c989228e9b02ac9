// A library may start an async function and drop its promise, as Zod does when it first tries a schema synchronously. If that promise rejects,
// Node ends the process, and the library's caller has nothing to attach a handler to. V8's promise hooks see every promise that is created.

import v8 from 'node:v8';

/** Those that the watched work has created, so that their continuations count as that work too. */
const owned = new WeakSet<Promise<unknown>>();
let unmarked: Promise<unknown>[] = [];
let isInWork = false;
let watchers = 0;
let stopHooks: () => void;

const hooks = {
  init(promise: Promise<unknown>): void {
    if (!isInWork) return;
    owned.add(promise);
    unmarked.push(promise);
  },
  before(promise: Promise<unknown>): void {
    isInWork = owned.has(promise);
  },
  after(): void {
    if (!isInWork) return;
    isInWork = false;
    markAsHandled();
  },
};

function ignore(): void {}

function markAsHandled(): void {
  const promises = unmarked;
  unmarked = [];
  for (const promise of promises) Promise.prototype.then.call(promise, undefined, ignore);
}

/** Deno has no promise hooks, and Bun's may throw. There the work runs unwatched. */
function startHooks(): () => void {
  try {
    return v8.promiseHooks.createHook(hooks) as () => void;
  } catch {
    return ignore;
  }
}

function release(): void {
  if (--watchers === 0) stopHooks();
}

/** Runs `work`. No promise that it creates, until its own result has settled, counts as an unhandled rejection. */
export function withRejectionsHandled<T>(work: () => T): T {
  if (watchers++ === 0) stopHooks = startHooks();
  const wasInWork = isInWork;
  let result: T | undefined;
  isInWork = true;
  try {
    result = work();
    return result;
  } finally {
    isInWork = false;
    markAsHandled();
    if ('then' in Object(result)) void Promise.resolve(result).then(release, release);
    else release();
    isInWork = wasInWork;
  }
}
