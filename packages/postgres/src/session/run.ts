/**
 * A run is one execution of a handler, or of the function of a `sendonce.transaction`. Service code and ORMs are not given the handler's
 * arguments, yet their statements and events must join its transaction. So the current run is kept in the async context:
 *
 * 1. The deduplicator creates the run after it has claimed the event's idempotency key. Without a deduplicator, the sendonce client creates it.
 * 2. {@link Run.execute} puts the run into the async context, and the sendonce client attaches its {@link RunOwner}.
 * 3. `joined` and `publish` find the run there, and use its transaction. Pools that we intercept find it too, and refuse writes that
 *    bypass the transaction.
 * 4. When the function ends, the run drops its references to the event.
 *
 * A run that is found there may have ended. Timers, queues and pools inherit the async context of the code that created them, and
 * keep it after that code's transaction has ended. Callers therefore check {@link Run.isRunning}, or leave it to the session to refuse.
 */
import { leftoverRefusalsIn } from '@sendonce/foundation';
import type { Claim } from '../model/claim.ts';
import { otherVersionError, sharedInVersion } from '../model/copies.ts';
import type { Finding } from '../model/finding.ts';
import { type AnyRun, type AnyScope, findRun, nextId, scopeStorage } from '../model/scope.ts';
import { type Frame, newFrame } from '../ownership/awaiters.ts';
import { packageVersion } from '../version.ts';
import type { HandlerSession } from './handler-session.ts';
import type { CallbackMark } from './logical-connection.ts';
import { sessionOf } from './session-use.ts';

/** The object that the sendonce client (from `createClient`) attaches to a run. The Postgres layer needs only these members. */
export interface RunOwner {
  /** Whether the client runs in a test bed, where checks are made that would cost production too much. */
  readonly isTested?: boolean;
  /** Warns the user of code that may give another result in a handler than outside one. It is also called after the run has ended. */
  report(finding: Finding): void;
}

/** A `sendonce.transaction` that runs inside a run's transaction. */
export interface NestedScope {
  /** The SQL client that the nested transaction's function receives. */
  readonly client: unknown;
  /** The nested transaction whose code has started this one. */
  readonly outer: NestedScope | undefined;
  isCommitted: boolean;
}

/** A joined library's request to its own pool for a connection, made outside any run's transaction. */
export interface Checkout {
  /** Returns the `pg` client, once the library has it. */
  connection(): unknown;
}

/** What the async context holds: a run, and how the running code relates to it. */
export interface Scope extends AnyScope {
  /** The run may be another version's. Check `instanceof Run` before you use a member that {@link AnyRun} lacks. */
  readonly attempt: Run | null;
  /** The innermost `sendonce.transaction` that the code is in, within the run's transaction. */
  readonly nested?: NestedScope;
  readonly mark?: CallbackMark;
  /** The `OrmTransaction` whose callback the code is in, outside any run's transaction. It is `null` in `outside`. */
  readonly orm?: object | null;
  /**
   * Tells `orm-transactions.ts` which connection a joined library's `transaction` method has taken. It is set while the library's own code
   * runs, but neither in the user's callback nor in a run's transaction. `isCalled` shows that the instance is joined.
   */
  readonly onCheckout?: { (checkout: Checkout): void; isCalled?: true };
  /** The call of `outside` that has started this code. A queue's worker can keep this context after that call's function has ended. */
  readonly leaving?: { readonly isRunning: boolean };
  /** The external call whose function the code belongs to. */
  readonly call?: { readonly isRunning: boolean; readonly name: string | undefined };
  /** Returns the connection on which Prisma's adapter must run the caller's queries. */
  readonly prismaConnection?: () => object | null;
}

const current = scopeStorage<Scope>();
/**
 * The run of each SQL client that has no `HandlerSession`, such as a client of a user's own store. Other clients reach their run
 * through their session. They stay out of this map because a value in a WeakMap, with all that it refers to, survives until a full garbage
 * collection.
 */
const byClient = new WeakMap<object, Run>();

/** Returns the innermost uncommitted nested transaction. Work that a committed one has left running belongs to the one around it. */
function uncommitted(nested: NestedScope | undefined): NestedScope | undefined {
  return nested?.isCommitted ? uncommitted(nested.outer) : nested;
}

class LocalRun implements AnyRun {
  /**
   * Whether this object is created for a handler even if its store has no transaction, as with Redis. Loading the outbox sets this, since it
   * derives idempotency keys from the run. Without the outbox, those handlers save the cost of the async context.
   */
  static isAlwaysNeeded = false;
  static readonly noScope: Scope = { attempt: null, side: 'inside' };

  readonly version: string = packageVersion;
  readonly id: number = nextId();
  /** The async function that awaits this run's code. Finding it in a statement's async stack trace proves that the run awaits that statement. */
  readonly frame: Frame = newFrame();
  /** The SQL client that the application receives, or `null` if the run has no transaction. */
  readonly client: unknown;
  /** The session behind {@link client}, or `null` if the run has no transaction that sendonce began. */
  readonly session: HandlerSession | null;
  /** The keys that the deduplicator has claimed, or `null` without a deduplicator and after the run has ended. */
  claim: Claim | null;
  /**
   * Called when the application asks a pool for a connection (see `watchPool`). If the callback returns an error, the request fails with it.
   */
  onPoolUse: ((pool: object) => Error | null) | null = null;
  /** How many other runs have failed because this failed run's leftover code was refused. After two, `leftovers.ts` stops refusing it. */
  otherFailures = 0;
  /** Whether a deduplicator has claimed an idempotency key for this run. Unlike {@link claim}, this is not reset when the run ends. */
  readonly hadClaim: boolean;
  #owner: RunOwner | null = null;
  readonly outer: AnyRun | null = findRun(({ isRunning }) => isRunning);
  #hasThrown = false;
  #hasReturned = false;

  constructor(client: unknown = null, claim: Claim | null = null) {
    this.client = client;
    this.session = sessionOf(client)?.session ?? null;
    this.claim = claim;
    this.hadClaim = claim !== null;
    if (this.session !== null) this.session.run = this;
    else if (claim !== null && Object(client) === client) byClient.set(client as object, this);
  }

  /** The run in the caller's async context, unless it is another version's. It may have ended, or be another event's. */
  static current(): Run | null {
    const { attempt: run } = Run.scope();
    return run instanceof Run ? run : null;
  }

  static scope(): Scope {
    return current.getStore() ?? Run.noScope;
  }

  static within<T>(scope: Scope, work: () => T): T {
    return scope === Run.scope() ? work() : current.run(scope, work);
  }

  /** Tells the library's `transaction` method that is running, if any, of a connection that it takes. Returns `connecting` unchanged. */
  static noteCheckout<T>(connecting: T): T {
    const { onCheckout } = Run.scope();
    // A pool's option `Promise` may name a library such as Bluebird.
    if (onCheckout !== undefined && typeof Object(connecting).then === 'function')
      (connecting as PromiseLike<unknown>).then(
        (client: unknown) => onCheckout({ connection: () => client }),
        () => {},
      );
    return connecting;
  }

  /** Runs sendonce's own statements, which neither join the caller's transaction nor are reported as escaping from it. */
  static own<T>(work: () => T): T {
    const scope = Run.scope();
    return scope.attempt === null ? work() : current.run({ attempt: scope.attempt, side: 'own' }, work);
  }

  /** Returns the run in whose transaction the caller means to be, or `null`, as in `outside`. It may have ended, or be another version's. */
  static enclosing({ attempt: run, side }: Scope = Run.scope()): Run | null {
    return side === 'inside' && run?.session ? run : null;
  }

  /**
   * Returns the run whose session must get the caller's statements. That is the {@link enclosing} run, unless it has succeeded and is over,
   * so that the statements can use their own pool (see `late-work.ts`).
   */
  static joinable(scope: Scope = Run.scope()): Run | null {
    const run = Run.enclosing(scope);
    return run?.session?.freesLateWork && uncommitted(scope.nested) === undefined ? null : run;
  }

  /**
   * Returns the SQL client of the innermost transaction that the caller can join, or `null` if there is none.
   * @throws if the process has loaded two versions of sendonce, and the other one has opened that transaction.
   */
  static joinableClient(): unknown {
    const run = Run.joinable();
    if (run !== null && !(run instanceof Run)) throw otherVersionError('joined', run);
    if (run === null) return null;
    const { nested } = Run.scope();
    // Work that outlives a committed nested transaction moves to the one around it. If the run has changed settings, that work would lack
    // them there, so it keeps the nested client, which refuses it.
    return ((run.session!.changesSettings ? nested : uncommitted(nested)) ?? run).client;
  }

  /**
   * Runs `work` in an async context with a new {@link CallbackMark}, by which we recognise requests that are made inside an inner
   * transaction's callback. `work` must begin that transaction and run its callback.
   */
  static withCallbackMark<T>(work: () => T): T {
    const scope = Run.scope();
    if (!(Run.joinable(scope) instanceof Run)) return work();
    return current.run({ ...scope, mark: { id: nextId(), parent: scope.mark ?? null, isUsed: false } }, work);
  }

  /** Returns the {@link observed} run if the caller means to be in its transaction, so that a write elsewhere is a mistake. */
  static guarded(): Run | null {
    return Run.scope().side === 'outside' ? null : Run.observed();
  }

  /**
   * Returns the caller's run if the caller's statements on other connections must be checked; otherwise `null`. They are checked until the
   * run ends, if it has a transaction, and an owner to report warnings to.
   */
  static observed(): Run | null {
    const run = Run.current();
    return run?.session && run.#owner && run.isRunning && Run.scope().side !== 'own' ? run : null;
  }

  /** Returns the innermost matching run around the caller, skipping those of other sendonce versions. */
  static find(matches: (run: Run) => unknown): Run | null {
    return findRun((run) => run instanceof Run && matches(run)) as Run | null;
  }

  static currentClaim(): Claim | null {
    return Run.find(({ claim }) => claim)?.claim ?? null;
  }

  static claimOf(client: object): Claim | null {
    const session = sessionOf(client)?.session;
    return (session === undefined ? byClient.get(client) : session.run)?.claim ?? null;
  }

  /** Whether the caller is inside a running external call of the run that has this session. */
  static isInCallOf(session: HandlerSession): boolean {
    const { attempt: run, call } = Run.scope();
    return call?.isRunning === true && run?.session === session;
  }

  /** The object that the sendonce client has attached to this run, or `null` if the deduplicator is used without `createClient`. */
  get owner(): RunOwner | null {
    return this.#owner;
  }

  /**
   * Whether the run's function is still running, or its session is still open. The session outlasts the function while it waits for
   * statements that were not awaited.
   */
  get isRunning(): boolean {
    return !this.#hasReturned || this.session?.isOver === false;
  }

  /** Whether it is certain that the run's work will not commit. */
  get hasFailed(): boolean {
    return this.#hasThrown || this.session?.isRefused === true;
  }

  /**
   * Attaches the sendonce client's part to this run.
   * @throws if it has one already. The handler is then being called twice, and both calls would share one transaction, the same event keys
   * and the same records of external calls.
   */
  setOwner(owner: RunOwner): void {
    if (this.#owner !== null) throw new Error('A handler cannot be called twice in one run.');
    this.#owner = owner;
  }

  /** Passes a warning about the handler's code to the sendonce client. If no client is attached to the run, the warning is dropped. */
  report(finding: Finding): void {
    this.#owner?.report(finding);
  }

  async execute<T>(work: () => T | Promise<T>): Promise<T> {
    const { session } = this;
    try {
      session?.turnTaker.open();
      const scope: Scope = { attempt: this, side: 'inside' };
      // A run without a transaction, started inside another, only keeps that one's claim for a `publish`. It must not hide an ORM transaction
      // that the caller is in, or a publish that omits the transaction would not be refused.
      const orm = session === null && this.outer !== null ? Run.scope().orm : undefined;
      const result = await current.run(orm ? { ...scope, orm } : scope, session ? () => this.vouchFor(work) : work);
      if (session !== null) session.hasReturned = true;
      return result;
    } catch (error) {
      this.#hasThrown = true;
      this.#noteRefusalsIn(error);
      throw error;
    } finally {
      this.#hasReturned = true;
      session?.turnTaker.close();
      // The claim is dropped so that code which outlives the run cannot derive idempotency keys from it, and so that a timer or socket
      // that has inherited the async context does not keep the event in memory.
      this.claim = null;
      this.onPoolUse = null;
    }
  }

  /** If this run has failed because another run's leftover code was refused, adds that to the other's {@link otherFailures}, once per refusal. */
  #noteRefusalsIn(error: unknown): void {
    const fresh = leftoverRefusalsIn(error).filter(({ run, hasFailedOthers }) => run !== this && !hasFailedOthers);
    for (const refusal of fresh) refusal.hasFailedOthers = true;
    for (const run of new Set(fresh.map(({ run }) => run))) run.otherFailures++;
  }

  /** Awaits `work` so that its statements count as awaited by this run. A framework that calls it through callbacks would hide that. */
  vouchFor<T>(work: () => T): Promise<Awaited<T>> {
    const { frame } = this;
    return frame(work);
  }

  /** Resolves to whether the run has written or published something that a failure would undo, or may have. */
  async hasEffect(): Promise<boolean> {
    return (await this.session?.hasEffect()) ?? true;
  }

  /** The name of this run's current external call, if the caller is inside its function. */
  get enclosingCall(): string | undefined {
    const { attempt: run, call } = Run.scope();
    return run === this && call?.isRunning ? call.name : undefined;
  }

  /** Runs the function of an external call, outside the transaction. */
  async runCall<T>(work: () => T, name?: string): Promise<Awaited<T>> {
    const call = { isRunning: true, name };
    try {
      // The result is awaited inside the call's async context, since an ORM's lazy query starts only when it is awaited.
      return await current.run({ attempt: this, side: 'outside', call }, async () => await work());
    } finally {
      call.isRunning = false;
    }
  }
}

export const Run: typeof LocalRun = sharedInVersion('Run', LocalRun);
export type Run = LocalRun;
