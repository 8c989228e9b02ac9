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
  /** The nested transaction whose code has started this one, or `undefined` if this one is directly in the run's transaction. */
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
  /** The run may come from another loaded version of sendonce. Check `instanceof Run` before using a member that {@link AnyRun} lacks. */
  readonly attempt: Run | null;
  /** The innermost `sendonce.transaction` that the code is in, within the run's transaction. */
  readonly nested?: NestedScope;
  readonly mark?: CallbackMark;
  /** The ORM's own transaction whose callback the code is in, outside any run's transaction. It is `null` in a call of `outside`. */
  readonly orm?: object | null;
  /**
   * Set while an ORM's own `transaction` method runs outside any run's transaction, but not in the user's callback. If that ORM instance is
   * joined, it calls this with the connection that it takes, which sets `isCalled`. `orm-transactions.ts` then tracks the transaction.
   */
  readonly onCheckout?: { (checkout: Checkout): void; isCalled?: true };
  /** The call of `outside` that has started this code. A queue's worker can keep this context after that call's function has ended. */
  readonly leaving?: { readonly isRunning: boolean };
  /** The external call whose function the code belongs to. */
  readonly call?: { readonly isRunning: boolean; readonly name: string | undefined };
  /** Returns the handler's connection, on which Prisma's adapter must run the caller's queries, or `null` if it is to use its own pool. */
  readonly prismaConnection?: () => object | null;
}

const current = scopeStorage<Scope>();
/**
 * For runs with a claim, the run of each SQL client that has no `HandlerSession`, such as a client of a user's own store. Other clients
 * reach their run through their session. They stay out of this map, since a WeakMap's values survive until a full garbage collection.
 */
const byClient = new WeakMap<object, Run>();

/** Returns `nested` or, if that has committed, the nearest uncommitted transaction around it, which inherits the work left running. */
function uncommitted(nested: NestedScope | undefined): NestedScope | undefined {
  return nested?.isCommitted ? uncommitted(nested.outer) : nested;
}

class LocalRun implements AnyRun {
  /**
   * Whether the deduplicator creates a run even for a handler without a transaction, as with Redis. Loading the outbox sets this, since it
   * derives the idempotency keys of published events from the run. Without the outbox, those handlers save the cost of the async context.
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
  /** The deduplicator's claim for this run or, without one, the sendonce client's stand-in. `null` if none, or once the function ends. */
  claim: Claim | null;
  /** With `messagesPerTransaction`, called when the handler uses a pool outside the transaction. A returned error fails that use. */
  onPoolUse: ((pool: object) => Error | null) | null = null;
  /** How many other runs have failed because this failed run's leftover code was refused. From two on, `leftovers.ts` refuses less. */
  otherFailures = 0;
  /** Whether the run was created with a {@link claim}. Unlike that field, this is not reset when the run's function ends. */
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

  /** Tells a joined library's running `transaction` method, if any, which connection `connecting` yields. Returns `connecting` itself. */
  static noteCheckout<T>(connecting: T): T {
    const { onCheckout } = Run.scope();
    // `instanceof Promise` would not do, since a pool's option `Promise` may name a library such as Bluebird.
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

  /** Returns the caller's run if it has a session, even an ended or another version's run. `null` in `outside`, calls and {@link own}. */
  static enclosing({ attempt: run, side }: Scope = Run.scope()): Run | null {
    return side === 'inside' && run?.session ? run : null;
  }

  /**
   * Returns the run whose session must get the caller's statements, normally the {@link enclosing} one. Returns `null` if there is none, or
   * if the caller is late work that may use its own pool and is in no uncommitted nested transaction (see `late-work.ts`).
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
    // Work that outlives a committed nested transaction moves to the one around it. If the run has changed Postgres settings, that work
    // might lack them there, so it keeps the ended transaction's client, which refuses its statements.
    return ((run.session!.changesSettings ? nested : uncommitted(nested)) ?? run).client;
  }

  /**
   * Runs `work`, which must begin an inner transaction and run its callback, in an async context with a new {@link CallbackMark}. The mark
   * tells the callback's statements from those of parallel code. If the caller can join no run of this version, no mark is added.
   */
  static withCallbackMark<T>(work: () => T): T {
    const scope = Run.scope();
    if (!(Run.joinable(scope) instanceof Run)) return work();
    return current.run({ ...scope, mark: { id: nextId(), parent: scope.mark ?? null, isUsed: false } }, work);
  }

  /** Returns the {@link observed} run, for which a write on another connection is a mistake, or `null` in `outside` and in calls. */
  static guarded(): Run | null {
    return Run.scope().side === 'outside' ? null : Run.observed();
  }

  /**
   * Returns the caller's run if the caller's statements on other connections must be checked; otherwise `null`. They are checked while the
   * run lasts, if it has a transaction and a sendonce client (its owner) to take warnings. sendonce's own statements are never checked.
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

  /** The object that the sendonce client has attached to this run. `null` until then, and in runs that get none, as in `dedup.process`. */
  get owner(): RunOwner | null {
    return this.#owner;
  }

  /** Whether the run's function has not ended, or its session still waits for statements that the function has not awaited. */
  get isRunning(): boolean {
    return !this.#hasReturned || this.session?.isOver === false;
  }

  /** Whether it is certain that the run's work will not commit: its function has thrown, or its session has failed or been rolled back. */
  get hasFailed(): boolean {
    return this.#hasThrown || this.session?.isRefused === true;
  }

  /**
   * Attaches the sendonce client's object, which takes the warnings about this run.
   * @throws if the run has one already. The handler is then being called twice, and both calls would share one transaction, the same
   * derived idempotency keys and the same records of external calls.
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
      // A run without a transaction that starts inside another only holds the outer run's claim for a `publish`. It inherits the caller's
      // ORM transaction, so that the `publish` is still refused if that transaction was not passed to it.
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

  /** Adds to the {@link otherFailures} of each other run whose leftover code's refusal has caused `error`. A refusal counts only once. */
  #noteRefusalsIn(error: unknown): void {
    const fresh = leftoverRefusalsIn(error).filter(({ run, hasFailedOthers }) => run !== this && !hasFailedOthers);
    for (const refusal of fresh) refusal.hasFailedOthers = true;
    for (const run of new Set(fresh.map(({ run }) => run))) run.otherFailures++;
  }

  /** Awaits `work` so that async stack traces show this run awaiting its statements, even if a framework calls it through callbacks. */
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
