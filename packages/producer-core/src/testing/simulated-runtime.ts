import { afterMicrotasks, endOfTurn, type Runtime, type TimerHandle } from '@sendonce/foundation';
import { Heap } from '../time/heap.ts';
import { SeededRandom } from './seeded-random.ts';
import { describeTask, isBefore, type SimulatedTask } from './simulated-task.ts';

export interface SimulatedRuntimeOptions {
  /** A whole number from 0 to 2^53 - 1. The same seed gives the same run, to the last step. */
  readonly seed: number;
  /**
   * The initial wall-clock time, in milliseconds since the Unix epoch.
   * @defaultValue 2026-01-01T00:00:00Z
   */
  readonly wallClockStartMs?: number | undefined;
  /**
   * The order of tasks due at the same virtual time: `random` (derived from the seed) or `fifo` (scheduling order).
   * @defaultValue `'random'`
   */
  readonly ties?: 'random' | 'fifo' | undefined;
}

export interface RunOptions {
  /** Stop when the virtual monotonic clock would pass this; the clock then shows it. */
  readonly untilMs?: number | undefined;
  /** Stop as soon as this holds. Asked after each task. Running out of tasks before it holds is an error. */
  readonly until?: (() => boolean) | undefined;
  /**
   * Running more tasks than this is an error, which lists the tasks still scheduled.
   * @defaultValue `1000000`
   */
  readonly maxSteps?: number | undefined;
}

/** The simulation did not reach its goal: it took too many steps, or ran out of tasks. */
export class SimulationError extends Error {
  override readonly name = 'SimulationError';
}

const defaultMaxSteps = 1_000_000;
const tasksShownInErrors = 10;
/** A run yields to the real event loop after this many tasks, so that signals, messages and unhandled rejections are processed. */
const realTurnEverySteps = 1_024;

// See rules C17 (injected time and randomness, and async contexts) and M7 (a run depends only on its seed).
/**
 * A {@link Runtime} on virtual time. Nothing happens until it is driven: {@link run}, {@link advance} and
 * {@link settle} run one task after the other, and let every microtask drain before the next.
 *
 * What runs on it must take time, timers and randomness from it alone. Promises are fine; real I/O and worker threads are not.
 */
export class SimulatedRuntime implements Runtime {
  readonly seed: number;
  readonly #queue = new Heap<SimulatedTask>(isBefore);
  readonly #random: SeededRandom;
  readonly #ties: SeededRandom | null;
  readonly #forks = new Map<string, Runtime>();
  #nowMs = 0;
  #wallClockOffsetMs: number;
  #scheduled = 0;
  #steps = 0;
  #running = false;

  // Fields and not methods: whoever passes one of them on as a function gets what it expects, as with the platform's.
  readonly monotonicMs = (): number => this.#nowMs;

  readonly wallClockMs = (): number => Math.floor(this.#wallClockOffsetMs + this.#nowMs);

  readonly schedule = (delayMs: number, callback: () => void): TimerHandle =>
    this.#add(delayMs, callback, 'the runtime', 'timer');

  readonly cancel = (timer: TimerHandle): void => this.#queue.remove(timer as SimulatedTask);

  readonly endOfTurn = (callback: () => void): void => {
    this.#add(0, callback, 'the runtime', 'endOfTurn');
  };

  readonly random = (): number => this.#random.next();

  constructor({ seed, wallClockStartMs = Date.UTC(2026, 0, 1), ties = 'random' }: SimulatedRuntimeOptions) {
    if (!Number.isSafeInteger(seed) || seed < 0) {
      throw new RangeError(`The seed must be a whole number from 0 to 2^53 - 1, not ${String(seed)}`);
    }
    this.seed = seed;
    this.#random = new SeededRandom(seed, '');
    this.#ties = ties === 'random' ? new SeededRandom(seed, 'ties') : null;
    this.#wallClockOffsetMs = wallClockStartMs;
  }

  /** Tasks run so far. */
  get steps(): number {
    return this.#steps;
  }

  /** Timers and end-of-turn callbacks that wait. */
  get pendingTasks(): number {
    return this.#queue.size;
  }

  /** The tasks that would run next, in words: for messages and traces. */
  describePending(count = tasksShownInErrors): string[] {
    const inOrder = [...this.#queue.entries].sort((one, other) => (isBefore(one, other) ? -1 : 1));
    return inOrder.slice(0, count).map(describeTask);
  }

  /**
   * The same clocks and tasks with a random stream of its own, so that a draw here doesn't shift what others draw.
   * The same name gives the same fork.
   */
  fork(name: string): Runtime {
    const known = this.#forks.get(name);
    if (known !== undefined) return known;
    const random = new SeededRandom(this.seed, `fork ${name}`);
    const fork: Runtime = {
      monotonicMs: this.monotonicMs,
      wallClockMs: this.wallClockMs,
      schedule: (delayMs, callback) => this.#add(delayMs, callback, name, 'timer'),
      cancel: this.cancel,
      endOfTurn: (callback) => void this.#add(0, callback, name, 'endOfTurn'),
      random: () => random.next(),
    };
    this.#forks.set(name, fork);
    return fork;
  }

  /** Lets time pass without running anything, as when the process is stopped: timers that fell due run late. */
  stall(durationMs: number): void {
    this.#nowMs += Math.max(0, durationMs);
  }

  /** Sets the wall clock forward (or back, with a negative number). The monotonic clock doesn't move. */
  moveWallClock(byMs: number): void {
    this.#wallClockOffsetMs += byMs;
  }

  /**
   * Runs tasks in the order of their times: all of them, or up to `untilMs`, or until `until()` holds.
   * Rejects with what a task threw, and with {@link SimulationError} when the end was not reached.
   */
  async run({ untilMs = Number.POSITIVE_INFINITY, until, maxSteps = defaultMaxSteps }: RunOptions = {}): Promise<void> {
    if (this.#running)
      throw new SimulationError('The simulated runtime is already running. Await the previous run first.');
    this.#running = true;
    try {
      await new Promise<void>((resolve, reject) => this.#loop({ untilMs, until, maxSteps }, resolve, reject));
    } finally {
      this.#running = false;
    }
  }

  /** Runs everything that falls due within `durationMs`. */
  advance(durationMs: number): Promise<void> {
    return this.run({ untilMs: this.#nowMs + durationMs });
  }

  /** Runs everything that is due now, and what that makes due now. Time doesn't move. */
  settle(): Promise<void> {
    return this.run({ untilMs: this.#nowMs });
  }

  /** Runs until `promise` is settled, and returns its result. */
  async runUntilSettled<T>(promise: Promise<T>, options: Pick<RunOptions, 'untilMs' | 'maxSteps'> = {}): Promise<T> {
    let settled = false;
    const note = (): void => {
      settled = true;
    };
    promise.then(note, note);
    await this.run({ ...options, until: () => settled });
    if (!settled) {
      throw new SimulationError(`The promise was still pending at ${this.#nowMs} ms.`);
    }
    return promise;
  }

  #add(delayMs: number, callback: () => void, origin: string, kind: SimulatedTask['kind']): SimulatedTask {
    if (!Number.isFinite(delayMs)) throw new RangeError(`${origin} asked for a timer of ${delayMs} ms.`);
    const rank = this.#ties === null ? 0 : this.#ties.nextUint32();
    const dueMs = this.#nowMs + Math.max(0, delayMs);
    const task = { dueMs, rank, order: this.#scheduled++, callback, origin, kind, heapIndex: -1 };
    this.#queue.add(task);
    return task;
  }

  // Every microtask of a task is done before the next task.
  #loop(
    { untilMs, until, maxSteps }: { untilMs: number; until: (() => boolean) | undefined; maxSteps: number },
    resolve: () => void,
    reject: (error: unknown) => void,
  ): void {
    const lastStep = this.#steps + maxSteps;
    const step = (): void => {
      try {
        if (until?.() === true || !this.#hasWork(untilMs, until !== undefined)) {
          // A run ends after a real turn, so that Node reports rejections that nobody handled before the caller continues.
          endOfTurn(resolve);
          return;
        }
        if (this.#steps >= lastStep) throw this.#tooManySteps(maxSteps);
        this.#runNext();
      } catch (error) {
        endOfTurn(() => reject(error));
        return;
      }
      if (this.#steps % realTurnEverySteps === 0) endOfTurn(step);
      else void resolved.then(nextTick);
    };
    // Not queueMicrotask, which fake timers replace.
    const resolved = Promise.resolve();
    const nextTick = (): void => afterMicrotasks(step);
    void resolved.then(nextTick);
  }

  /** False at the end of the run; then the clock shows it. */
  #hasWork(untilMs: number, awaited: boolean): boolean {
    const next = this.#queue.first;
    if (next !== null && next.dueMs <= untilMs) return true;
    if (untilMs !== Number.POSITIVE_INFINITY) this.#nowMs = Math.max(this.#nowMs, untilMs);
    else if (awaited) {
      throw new SimulationError(`Nothing is scheduled any more at ${this.#nowMs} ms, and the condition never held.`);
    }
    return false;
  }

  #runNext(): void {
    const task = this.#queue.first!;
    this.#queue.remove(task);
    // After a stall tasks are overdue: time doesn't go back for them.
    this.#nowMs = Math.max(this.#nowMs, task.dueMs);
    this.#steps++;
    task.callback();
  }

  #tooManySteps(maxSteps: number): SimulationError {
    const tasks = this.describePending().join('\n  ');
    return new SimulationError(
      `Not done after ${maxSteps} steps, at ${this.#nowMs} ms. ${this.#queue.size} tasks are scheduled, first:\n  ${tasks}`,
    );
  }
}

/**
 * Creates a runtime on virtual time, on which a run depends only on its seed.
 *
 * Pass it to the in-memory cluster, and to every producer, consumer and relay. Time moves only while you drive the runtime, as
 * with `runUntilSettled` or `advance`, so a bare `await` never resolves.
 *
 * Virtual time does not wait for Node's thread pool, which compresses batches from 16 KiB with gzip, from 256 KiB with zstd, and from 64
 * KiB with the other native codecs. Such a send times out. Set `compression: 'none'` on a simulated runtime.
 */
export function createSimulatedRuntime(options: SimulatedRuntimeOptions): SimulatedRuntime {
  return new SimulatedRuntime(options);
}
