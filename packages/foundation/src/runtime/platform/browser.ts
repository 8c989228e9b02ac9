import type * as node from './node.ts';

// What `node.ts` takes from Node, where there is none. A bundler chooses this file by the condition `browser`.

/** Nobody subscribes: a browser has no channels for diagnostics. */
export const channel = (() => ({ hasSubscribers: false, publish() {} })) as unknown as typeof node.channel;

/** A browser has no async context, so nothing is inherited from callers. */
export const outsideCallers: typeof node.outsideCallers = (work) => work();

export const captureContext: typeof node.captureContext = () => outsideCallers;

export const createCallerContext: typeof node.createCallerContext = () => ({
  run: (_, work) => work(),
  getStore: () => undefined,
});

/** An unhandled rejection does not end a page. */
export const withRejectionsHandled: typeof node.withRejectionsHandled = (work) => work();

export const monotonicMs: typeof node.monotonicMs = () => performance.now();

export const realTimeMs: typeof node.realTimeMs = () => Date.now();

export const startTimeout: typeof node.startTimeout = (callback, delayMs) => setTimeout(callback, delayMs);

export const cancelTimeout: typeof node.cancelTimeout = (timer) => clearTimeout(timer as NodeJS.Timeout);

const waiting: (() => void)[] = [];
/** The types here are Node's, whose ports have other handlers. */
interface Port {
  onmessage: (() => void) | null;
  postMessage(message: null): void;
}
let port: Port | null = null;

/** A message to oneself: it arrives after all microtasks, and unlike a timer it is never held back. */
export const endOfTurn: typeof node.endOfTurn = (callback) => {
  if (port === null) {
    const { port1, port2 } = new MessageChannel() as unknown as Record<'port1' | 'port2', Port>;
    port1.onmessage = () => waiting.shift()!();
    port = port2;
  }
  waiting.push(callback);
  port.postMessage(null);
};

export const afterMicrotasks: typeof node.afterMicrotasks = (callback) => endOfTurn(callback);

export const warn: typeof node.warn = (message, code, detail) =>
  console.warn(`${code}: ${message}${detail === undefined ? '' : `\n${detail}`}`);

export const inspected: typeof node.inspected = (value) => String(value);
