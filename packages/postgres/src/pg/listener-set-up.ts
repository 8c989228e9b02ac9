/**
 * Finds out whether a transaction has run without the settings of the pool's `connect` listeners.
 *
 * `pg` hands out a connection without waiting for those listeners. If one first awaits something else, such as a configuration service, its
 * SET arrives in the middle of a transaction. Statements before it had no tenant or another `search_path`, and a rollback would undo it. So:
 *
 * 1. A listener runs in an async context of its own, which tells its statements from those of tracing libraries and wrappers.
 * 2. A setting that follows the handler's first statement fails the transaction.
 * 3. A setting that arrives in a transaction is sent again after a rollback, so that the connection is set up for the retry.
 * 4. A listener that has been late once may be later than a whole transaction. So on further connections, a transaction also fails while
 *    that listener has neither made a setting nor finished.
 *
 * @limit Postgres: Nothing shows that a `connect` listener is going to make a setting. If it first awaits something other than SQL, a
 * transaction can commit without that setting, until sendonce has seen the listener be late once. It never sees a listener that was added
 * with `once` or behind a wrapper around the pool. Set connections up in the pool's `onConnect` or `verify`.
 */
import { inspect } from 'node:util';
import { interceptMethods } from '../escape/intercept-methods.ts';
import { sharedInVersion } from '../model/copies.ts';
import { footprintOf } from '../session/footprint.ts';
import { Run, type Scope } from '../session/run.ts';
import { statementsOf } from '../session/transaction-control.ts';

interface ListenerScope extends Scope {
  readonly listener?: object;
}

interface Query {
  readonly text: string;
  readonly values: unknown;
}

const setUps = sharedInVersion('set-ups by connect listeners', new WeakMap<object, ListenerSetUp>());
const lateListeners = sharedInVersion('late connect listeners', new WeakSet<object>());

/** What the `connect` listeners do on one client. */
export class ListenerSetUp {
  /** Whether the current transaction has run a statement without a listener's setting. */
  isMissed = false;
  /** The promise that each listener has returned. */
  readonly #promises = new Map<object, Promise<unknown>>();
  readonly #haveSet = new Set<object>();
  /** The settings that have arrived in the current transaction, or `null` if there is no transaction. */
  #undoable: Query[] | null = null;
  #isInUse = false;
  #hasBeenUsed = false;

  static of(client: object): ListenerSetUp | undefined {
    return setUps.get(client);
  }

  /** Runs a listener through `call`. `listener` identifies it on all of the pool's clients. */
  static run(client: object, listener: object, call: () => unknown): unknown {
    const setUp = setUps.get(client) ?? new ListenerSetUp(client);
    const scope: ListenerScope = { ...Run.noScope, listener };
    const result = Run.within(scope, call);
    if (result instanceof Promise) setUp.#promises.set(listener, result);
    return result;
  }

  private constructor(client: object) {
    setUps.set(client, this);
    interceptMethods(client, () => ({
      query: (proceed, args) => {
        const { listener }: ListenerScope = Run.scope();
        const query = listener === undefined ? null : settingIn(args);
        if (query !== null) this.#noteSetting(listener!, query);
        return proceed(...args);
      },
    }));
  }

  #noteSetting(listener: object, query: Query): void {
    this.#haveSet.add(listener);
    this.#undoable?.push(query);
    this.isMissed ||= this.#isInUse;
    if (this.#hasBeenUsed) lateListeners.add(listener);
  }

  /** Records that a transaction begins. */
  begin(): void {
    this.#undoable ??= [];
  }

  /** Records that the transaction runs a statement of the application. */
  noteUse(): void {
    this.#isInUse = this.#hasBeenUsed = true;
    for (const [listener, promise] of this.#promises)
      this.isMissed ||= lateListeners.has(listener) && !this.#haveSet.has(listener) && isPending(promise);
  }

  /** Records that the transaction has ended, and returns the settings that a rollback has undone. */
  end(): readonly Query[] {
    const undone = this.#undoable ?? [];
    this.#undoable = null;
    this.#isInUse = this.isMissed = false;
    return undone;
  }

  /** Marks the listeners' promises as handled, since their connection is about to close. Code that awaits one still gets its error. */
  excuse(): void {
    for (const promise of this.#promises.values()) promise.catch(() => {});
  }
}

/** `then` would change whether a listener's error counts as unhandled, so the promise is only inspected. */
function isPending(promise: Promise<unknown>): boolean {
  return /^Promise {\s*<pending>/.test(inspect(promise, { depth: 0, colors: false }));
}

/** Returns the query in these arguments if it makes a lasting setting. `application_name` is only a label, so it does not count. */
function settingIn([given, second]: readonly unknown[]): Query | null {
  const { text, values, submit } = typeof given === 'string' ? Object({ text: given }) : Object(given);
  if (typeof text !== 'string' || submit !== undefined) return null;
  const query = { text, values: Array.isArray(second) ? second : values };
  const parts = statementsOf(text).map(({ sql }) => sql);
  const { settings } = footprintOf(parts, query.values);
  return settings.some(({ name, mayOutlast }) => mayOutlast && name !== 'application_name') ? query : null;
}
