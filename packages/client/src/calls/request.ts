import { RunningItems, type Runtime } from '@sendonce/foundation';
import type { FetchJson, HttpCallContext } from '../model/call.ts';
import { stillRunning, timedOut } from './errors.ts';
import { fetchJsonFor, type ResponseNotes } from './fetch-json.ts';
import { isPermanent } from './provider-errors.ts';

// How long a call's function is awaited.
//
// Many SDKs take neither a signal nor an idempotency key. Nothing can stop such a function, and a second request beside it has a second
// effect. But a function that never ends must not block its partition for ever. So there are three moments:
// 1. After `timeoutMs`, or when the consumer gives up the partition, the signal aborts.
// 2. `graceMs` later, the call fails if the application has set `timeoutMs`, or if the partition is gone.
// 3. Otherwise the function is awaited until `defaultLimitMs` after its start, since the application has not said how long it may take.
//
// A function that is no longer awaited is "left running". left-running.ts keeps its result, and decides when the next request may start.

export interface Request {
  readonly name: string;
  /** The application's timeout, or `undefined` if it has set none. */
  readonly timeoutMs: number | undefined;
  work(context: HttpCallContext): unknown;
}

export interface RequestListener {
  /** The function has ignored its signal, and is still awaited. */
  onSlow(): void;
  /** The function is no longer awaited. `deadlineMs` is the monotonic time until which it would have been, had the partition stayed. */
  onLeftRunning(running: Promise<unknown>, deadlineMs: number): void;
}

const defaultTimeoutMs = 30_000;
/** How long a call's function may take to end after its signal has aborted. */
const graceMs = 2_000;
export const defaultLimitMs = 300_000;

/** Runs a call's function, and rejects if it fails or is left running. */
export async function send(
  { name, timeoutMs: ownTimeoutMs, work }: Request,
  idempotencyKey: string,
  abandoned: AbortSignal,
  runtime: Runtime,
  listener: RequestListener,
  notes: ResponseNotes,
): Promise<unknown> {
  const timeoutMs = ownTimeoutMs ?? defaultTimeoutMs;
  const limitMs = ownTimeoutMs === undefined ? defaultLimitMs : ownTimeoutMs + graceMs;
  const deadlineMs = runtime.monotonicMs() + limitMs;
  const controller = new AbortController();
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  let running: Promise<unknown>;
  let isLeftRunning = false;
  const leave = (): void => {
    isLeftRunning = true;
    listener.onLeftRunning(running, deadlineMs);
    reject(abandoned.aborted ? abandoned.reason : stillRunning(name, ownTimeoutMs, limitMs));
  };
  let stop = after(timeoutMs, abandoned, runtime, () => {
    const grace = runtime.schedule(graceMs, () => {
      if (ownTimeoutMs !== undefined || abandoned.aborted) return leave();
      stop = after(limitMs - timeoutMs - graceMs, abandoned, runtime, leave);
      listener.onSlow();
    });
    stop = () => runtime.cancel(grace);
    controller.abort(abandoned.aborted ? abandoned.reason : timedOut(name, timeoutMs));
  });
  try {
    const fetchJson = fetchJsonFor(name, idempotencyKey, controller, runtime, notes);
    running = Promise.resolve(work(contextOf(idempotencyKey, controller, fetchJson)));
    notes.returnsChecked = running === notes.checked;
    running.then(resolve, reject);
    return await promise;
  } catch (cause) {
    const { aborted, reason } = controller.signal;
    // Each library throws its own error for an aborted request, so an error after our timeout is wrapped in `CALL_TIMEOUT`.
    throw !aborted || isLeftRunning || abandoned.aborted || cause === reason || isPermanent(cause)
      ? cause
      : timedOut(name, timeoutMs, { cause });
  } finally {
    stop();
  }
}

/**
 * Creates the argument of a call's function. V8 keeps a getter, and all the variables of its scope, in memory until a full garbage
 * collection. So the `signal` getter is created here, and not in `send`, whose scope holds much more.
 */
function contextOf(idempotencyKey: string, controller: AbortController, fetchJson: FetchJson): HttpCallContext {
  return {
    idempotencyKey,
    fetchJson,
    // Node creates a controller's signal on first use, which is costly, so a function that ignores it should not pay for it.
    get signal() {
      return controller.signal;
    },
  };
}

/** Calls `listener` after the delay, or earlier if the consumer gives up the partition. Returns a function that cancels the wait. */
export function after(delayMs: number, abandoned: AbortSignal, runtime: Runtime, listener: () => void): () => void {
  const stop = (): void => {
    runtime.cancel(timer);
    forget();
  };
  const end = (): void => {
    stop();
    listener();
  };
  const timer = runtime.schedule(delayMs, end);
  const forget = listenersOf(abandoned).add(end);
  return stop;
}

const listenersBySignal = new WeakMap<AbortSignal, RunningItems<() => void>>();

/**
 * Returns the callbacks to run when `abandoned` aborts. A partition's calls share one event listener on that signal to save memory: if each
 * call added its own, every removed listener would keep the next one from being garbage-collected.
 */
function listenersOf(abandoned: AbortSignal): RunningItems<() => void> {
  if (!listenersBySignal.has(abandoned)) {
    const listeners = new RunningItems<() => void>();
    listenersBySignal.set(abandoned, listeners);
    abandoned.addEventListener('abort', () => {
      for (const listener of [...listeners]) listener();
    });
  }
  return listenersBySignal.get(abandoned)!;
}
