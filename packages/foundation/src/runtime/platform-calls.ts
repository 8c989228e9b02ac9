import * as platform from '#platform';
import type { AnyWarningCode } from '../codes/codes.ts';

// Not re-exported: the declarations would then name `#platform`, which TypeScript's node10 resolution cannot find.

type OutsideCallers = <T>(work: () => T) => T;

/** Runs `work` outside the caller's async context, such as its trace. */
export const outsideCallers: OutsideCallers = platform.outsideCallers;

/**
 * Captures the caller's async context, and returns a function that runs work in it. A queue of callbacks needs this, or they run in
 * the context of whoever empties the queue. A queue of promises does not, since `await` and `then` restore the context.
 */
export const captureContext: () => <T>(work: () => T) => T = platform.captureContext;

/** As `process.nextTick`, also under fake timers. */
export const afterMicrotasks: (callback: () => void) => void = platform.afterMicrotasks;

/** As `setImmediate`, also under fake timers. */
export const endOfTurn: (callback: () => void) => void = platform.endOfTurn;

/** As `Date.now`, but the real time under fake timers. It misses changes to the system's clock since the process started. */
export const realTimeMs: () => number = platform.realTimeMs;

/** Runs `work`, and keeps the promises that it drops from ending the process if they reject. */
export const withRejectionsHandled: <T>(work: () => T) => T = platform.withRejectionsHandled;

/** A value that goes with some work through all that it awaits. */
export interface CallerContext<Value> {
  run<T>(value: Value, work: () => T): T;
  getStore(): Value | undefined;
}

export const createCallerContext: <Value>() => CallerContext<Value> = platform.createCallerContext;

/** A `diagnostics_channel`. In a browser it has no subscribers. */
export const channel: (name: string) => { readonly hasSubscribers: boolean; publish(message: unknown): void } =
  platform.channel;

/** As `process.emitWarning`, with the type `SendonceWarning`. */
export const emitWarning: (message: string, code: AnyWarningCode, detail?: string) => void = platform.warn;

/** Prints an object in one line, as `util.inspect` does. A browser shows only its `toString`. */
export const inspected: (value: object) => string = platform.inspected;
