/**
 * Runs before each test file that shares its worker process with others. The file gets new instances of the modules that Vite loads, and
 * leaves no timers or registrations behind.
 */
import { flushCompileCache, syncBuiltinESMExports } from 'node:module';
import timers from 'node:timers';
import { afterAll, vi } from 'vitest';

vi.resetModules();

/** The registry of `sharedByCopies`, in which the packages keep what holds for a whole process, such as whether an ORM is joined. */
class ResettableRegistry extends Map<string, unknown> {
  readonly #resets: (() => void)[] = [];

  override set(name: string, value: unknown): this {
    if (value instanceof Map || value instanceof Set) this.#resets.push(() => value.clear());
    else if (value instanceof Object && value.constructor === Object) {
      const initial = { ...value };
      this.#resets.push(() => Object.assign(value, initial));
    }
    return super.set(name, value);
  }

  reset(): void {
    for (const reset of this.#resets) reset();
  }
}

const registryKey = Symbol.for('@sendonce/shared-state');
const registry: ResettableRegistry = Reflect.get(globalThis, registryKey) ?? new ResettableRegistry();
Reflect.defineProperty(globalThis, registryKey, { value: registry, configurable: true });

// A client that a test left running would keep setting timers, also on the next file's fake clock.
const started: WeakRef<NodeJS.Timeout>[] = [];
const original = { setTimeout, setInterval };

function recording<SetTimer extends (...args: never[]) => NodeJS.Timeout>(setTimer: SetTimer): SetTimer {
  return new Proxy(setTimer, {
    apply(target, _, args) {
      const timer: NodeJS.Timeout = Reflect.apply(target, undefined, args);
      started.push(new WeakRef(timer));
      return timer;
    },
  });
}

/** The globals must stay the same functions as those of `node:timers`, since the packages take any difference for fake timers. */
function install(functions: typeof original): void {
  Object.assign(globalThis, functions);
  Object.assign(timers, functions);
  syncBuiltinESMExports();
}

install({ setTimeout: recording(setTimeout), setInterval: recording(setInterval) });

afterAll(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
  install(original);
  for (const timer of started.splice(0)) clearTimeout(timer.deref());
  registry.reset();
  Reflect.deleteProperty(globalThis, Symbol.for('opentelemetry.js.api.1'));
  // The processes that tests start load the same sources, and those that are killed never write the cache themselves.
  flushCompileCache();
});
