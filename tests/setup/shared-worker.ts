import { afterAll, vi } from 'vitest';

// Unit test files share worker processes. Each gets new instances of our modules, and leaves no timers or registrations behind.
vi.resetModules();

// A client that a test left running would keep setting timers, also on the next file's fake clock.
const timers: WeakRef<NodeJS.Timeout>[] = [];
const original = { setTimeout, setInterval };
for (const [name, setTimer] of Object.entries(original)) {
  const recording = new Proxy(setTimer, {
    apply(target, _, args) {
      const timer: NodeJS.Timeout = Reflect.apply(target, undefined, args);
      timers.push(new WeakRef(timer));
      return timer;
    },
  });
  Reflect.set(globalThis, name, recording);
}

afterAll(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
  Object.assign(globalThis, original);
  for (const timer of timers.splice(0)) clearTimeout(timer.deref());
  for (const key of Object.getOwnPropertySymbols(globalThis)) {
    if (/^(@sendonce|opentelemetry)/.test(Symbol.keyFor(key) ?? '')) Reflect.deleteProperty(globalThis, key);
  }
});
