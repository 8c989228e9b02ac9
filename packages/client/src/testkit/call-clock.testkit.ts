/** Virtual time for calls, so that a function can take minutes while the consumer and the database run in real time. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';
import { platformRuntime, type Runtime } from '@sendonce/foundation';

interface Timer {
  readonly clock: CallClock;
  readonly dueMs: number;
  callback(): void;
}

const current = new AsyncLocalStorage<CallClock>();
/** Shorter timers are backoffs, which must run by themselves. */
const shortestVirtualMs = 1_000;

/** The wait for a parallel branch runs in real time, as that branch does. */
const gateWaitMs = 500;

/** Whether the timer that is being scheduled limits the wait for a parallel branch. */
export const isGateWait = () => new Error().stack.includes('call-gate');

export class CallClock {
  readonly timers = new Set<Timer>();
  nowMs = 0;

  /** Runs a `call`, whose timers are then on this clock. */
  run<T>(call: () => T): T {
    return current.run(this, call);
  }

  /** Lets time pass, and runs the timers that become due. With `Infinity`, it passes until no timer is left. */
  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms;
    for (;;) {
      await setImmediate();
      const [next] = [...this.timers].sort((a, b) => a.dueMs - b.dueMs);
      if (next === undefined || next.dueMs > endMs) break;
      this.timers.delete(next);
      this.nowMs = next.dueMs;
      this.run(next.callback);
    }
    if (Number.isFinite(endMs)) this.nowMs = endMs;
  }
}

/** The `runtime` of a consumer whose calls use a {@link CallClock}. */
export const callRuntime: Runtime = {
  ...platformRuntime,
  monotonicMs: () => current.getStore()?.nowMs ?? platformRuntime.monotonicMs(),
  schedule(delayMs, callback) {
    if (isGateWait()) return platformRuntime.schedule(gateWaitMs, callback);
    const clock = current.getStore();
    if (clock === undefined || delayMs < shortestVirtualMs) return platformRuntime.schedule(delayMs, callback);
    const timer = { clock, dueMs: clock.nowMs + delayMs, callback };
    clock.timers.add(timer);
    return timer;
  },
  cancel(handle) {
    const timer = handle as Partial<Timer> | undefined;
    if (timer?.clock === undefined) platformRuntime.cancel(handle);
    else timer.clock.timers.delete(timer as Timer);
  },
};
