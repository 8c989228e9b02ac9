/**
 * The async context says who started the running code, and behind a shared queue that is the wrong caller. V8's async stack trace says who
 * waits for the code's result, which a queue cannot change. It follows `await`, `then`, `Promise.all` and their like, and ends at any other
 * callback, and at a promise with a second listener. So it can prove that a statement is a run's own work, and never that it is not.
 */

const maxFrames = 200;
/** How many microtasks pass before a promise's awaiters show in the async stack trace: one for a returned promise, more for a lazy query. */
const chainingTicks = 3;

/** Prisma 8's first queries all await one read in this function. Any transaction will do for it, so its frame counts as every run's. */
const sharedRead = 'verifyContractSignature';

const frameName = (id: number): string => `sendonce run ${id}`;

/** An async function that awaits `work`, and so appears in the async stack trace of all that `work` awaits. It identifies a run there. */
export type Frame = <T>(work: () => T) => Promise<Awaited<T>>;

/** Returns a {@link Frame} that does not bear its run's name yet. Naming a function is slow, so {@link isAwaitedBy} does that on first use. */
export function newFrame(): Frame {
  return async <T>(work: () => T): Promise<Awaited<T>> => await work();
}

function named(frame: Frame, id: number): Frame {
  return Object.defineProperty(frame, 'name', { value: frameName(id) });
}

/** Awaits `work` in a further stack frame by which {@link isAwaitedBy} recognises the run `id`. */
export function awaitAs<T>(id: number, work: () => T): Promise<Awaited<T>> {
  return named(newFrame(), id)(work);
}

/** The greatest depth at which a run's frame has been found. Capturing frames is slow, so each search first captures only that many. */
let usualFrames = 1;

/** Resolves to `true` if the run's {@link Frame} in the async stack trace proves that it awaits the caller. `false` proves nothing. */
export async function isAwaitedBy({ id, frame }: { readonly id: number; readonly frame: Frame }): Promise<boolean> {
  for (let tick = 0; tick < chainingTicks; tick++) await undefined;
  const name = frameName(id);
  if (frame.name !== name) named(frame, id);
  const index = indexOfFrame(name, usualFrames) ?? indexOfFrame(name, maxFrames) ?? -1;
  usualFrames = Math.max(usualFrames, index + 1);
  return index >= 0;
}

/** Returns the place of the run's frame in the caller's stack trace, or -1. Returns `null` if it may lie beyond the first `limit` frames. */
function indexOfFrame(name: string, limit: number): number | null {
  const { stackTraceLimit, prepareStackTrace } = Error;
  const captured: { stack?: unknown } = {};
  const isRun = (frame: NodeJS.CallSite): boolean => [name, sharedRead].includes(frame.getFunctionName()!);
  let isWhole = false;
  const search = (_: unknown, frames: NodeJS.CallSite[]): number => {
    isWhole = frames.length < limit;
    return frames.findLastIndex(isRun);
  };
  // `Reflect.set` does not throw if `Error` is frozen, as an assignment would.
  Reflect.set(Error, 'stackTraceLimit', limit);
  Reflect.set(Error, 'prepareStackTrace', search);
  try {
    Error.captureStackTrace(captured, isAwaitedBy);
    const { stack } = captured;
    // If `Error` is frozen, `prepareStackTrace` has not been replaced, so the stack is text and not the index that `search` returns.
    const index =
      typeof stack === 'number'
        ? stack
        : String(stack)
            .split('\n')
            .findIndex((line) => line.includes(`${name} (`));
    return index >= 0 || isWhole ? index : null;
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}
