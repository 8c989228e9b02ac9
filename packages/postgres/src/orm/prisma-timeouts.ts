/**
 * Keeps our waiting out of Prisma's transaction timeouts.
 *
 * In a handler, parallel transactions run one at a time (see session/inner-locks.ts). The thirtieth of them would wait for longer than Prisma's default
 * `timeout` of 5 s, although it is quick on a connection of its own. Prisma's timer cannot be paused, so we turn it off and run our own, which
 * stops while one of the transaction's requests is in our queue. When it expires we roll back, and Prisma fails the transaction's next query
 * with P2028, as after its own timeout. `maxWait` limits the wait for a pooled connection, of which there is none here.
 */
import { platformRuntime, type TimerHandle } from '@sendonce/foundation';
import { Run } from '../session/run.ts';

/** Turns off Prisma's transaction timeouts, with the longest delay that a timer allows. */
const noTimeouts: { readonly maxWait: number; readonly timeout: number } = {
  maxWait: 2 ** 31 - 1,
  timeout: 2 ** 31 - 1,
};

/** The options of a transaction that starts, or the ID of one that ends. `newTxId` is set for a savepoint, which has no timeouts. */
interface TransactionArgument {
  readonly timeout?: number;
  readonly newTxId?: string;
  readonly id?: string;
}

/** The method of Prisma's engine that starts, commits and rolls back. */
type Control = (action: string, headers: unknown, argument: TransactionArgument) => unknown;

/** A timer that does not run while anything that it has been told of is waiting. */
class PausingTimer {
  /** How many savepoints of Prisma's nested transactions are open. */
  depth = 0;
  readonly #expire: () => void;
  #leftMs: number;
  #waits = 0;
  #resumedAtMs = 0;
  #timer: TimerHandle;

  constructor(timeoutMs: number, expire: () => void) {
    this.#leftMs = timeoutMs;
    this.#expire = expire;
    this.#resume();
  }

  start(): void {
    if (this.#waits++ > 0) return;
    platformRuntime.cancel(this.#timer);
    this.#leftMs -= platformRuntime.monotonicMs() - this.#resumedAtMs;
  }

  stop(): void {
    if (--this.#waits === 0) this.#resume();
  }

  /** Stops the timer for good, with a wait that never ends. */
  cancel(): void {
    this.start();
  }

  #resume(): void {
    this.#resumedAtMs = platformRuntime.monotonicMs();
    this.#timer = platformRuntime.schedule(this.#leftMs, this.#expire);
  }
}

export function withOwnTimeouts(control: Control): Control {
  const timers = new Map<string | undefined, PausingTimer>();
  const forget = (id: string | undefined): void => {
    timers.get(id)?.cancel();
    timers.delete(id);
  };
  return async (action, headers, argument) => {
    const { mark } = Run.scope();
    const running = timers.get(argument.newTxId ?? argument.id);
    if (running !== undefined && action === 'start') {
      const nested = await control(action, headers, argument);
      running.depth++;
      return nested;
    }
    if (running !== undefined && running.depth-- === 0) forget(argument.id);
    const isJoinedStart = action === 'start' && argument.newTxId === undefined && Run.joinable() !== null;
    if (!isJoinedStart || mark === undefined || argument.timeout === undefined)
      return control(action, headers, argument);
    const started = (await control(action, headers, { ...argument, ...noTimeouts })) as TransactionArgument;
    const timer = new PausingTimer(argument.timeout, () => {
      forget(started.id);
      // Each rollback ends one level of nesting. An error means that the transaction has ended by itself.
      for (let level = 0; level <= timer.depth; level++)
        Promise.resolve(control('rollback', headers, started)).catch(() => {});
    });
    timers.set(started.id, timer);
    mark.waits = timer;
    return started;
  };
}
