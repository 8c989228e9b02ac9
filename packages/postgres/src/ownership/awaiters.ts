/**
 * The async context says who started the running code, and behind a shared queue that is the wrong caller. V8's async stack trace says who
 * waits for the code's result, which a queue cannot change. It follows `await`, `then`, `Promise.all` and their like, and ends at any other
 * callback, and at a promise with a second listener. So it can prove that a statement is a run's own work, and never that it is not.
 */

const maxFrames = 200;
/** An async function that returns a promise is chained to it one microtask later, and a lazy query one after that. */
const chainingTicks = 3;

/** All of Prisma 8's first queries await this one read of its own table, for which any run's transaction will do. */
const sharedRead = 'verifyContractSignature';

const frameName = (id: number): string => `sendonce run ${id}`;

/** Awaits `work` in a stack frame of its own. */
export type Frame = <T>(work: () => T) => Promise<Awaited<T>>;

/** Returns a frame without a name. Naming a function is slow, so {@link isAwaitedBy} does that when the run first needs a proof. */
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

/** The most frames that a proof has needed. Most of a check's time goes into frames, and those above the run's are of no use. */
let usualFrames = 1;

/** Resolves to whether a frame of the run waits for this very promise. */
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
    // If `prepareStackTrace` could not be replaced, the stack is text.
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
