import { AsyncLocalStorage } from 'node:async_hooks';
import { callSite } from '../model/call-site.ts';
import type { Claim } from '../model/claim.ts';
import type { Finding } from '../model/finding.ts';
import type { HandlerSession } from './handler-session.ts';
import type { CallbackMark } from './sender.ts';
import { sessionOf } from './session-use.ts';

/** A `sendonce.transaction` that runs inside an attempt's transaction. */
export interface NestedScope {
  readonly client: unknown;
  /** Set by the client: what it gives that transaction's function. */
  context: object | null;
}

/** What the async context holds: an attempt, and how the running code relates to it. */
export interface Scope {
  readonly attempt: Attempt | null;
  /**
   * - `outside`: the application has left the transaction on purpose.
   * - `own`: the statements are ours.
   * - `listener`: a cursor or query object calls the code. Its statements cannot join, since that object may hold the connection until they end.
   */
  readonly side: 'inside' | 'outside' | 'own' | 'listener';
  readonly nested?: NestedScope;
  readonly mark?: CallbackMark;
  /** Set in the function of an external call. */
  readonly call?: { readonly isRunning: boolean };
  /** Gives Prisma's adapter its connection. */
  readonly lend?: () => object | null;
}

const current = new AsyncLocalStorage<Scope>();
let lastId = 0;
/** For clients without a session. As a value here, an attempt and all that it refers to would survive until a full garbage collection. */
const byClient = new WeakMap<object, Attempt>();

/** One run of a handler, or of a transaction's function. The deduplicator creates it if there is one, and otherwise the client. */
export class Attempt {
  /** Set by the outbox. Without one, a lease store's handlers need no attempt, and pay nothing for the async context. */
  static isAlwaysNeeded = false;
  static readonly noScope: Scope = { attempt: null, side: 'inside' };

  readonly id: number = ++lastId;
  /** That of its transaction, as the application gets it; `null` without one. */
  readonly client: unknown;
  /** Leads to the transaction and its pool slot; `null` unless the transaction is ours. */
  readonly session: HandlerSession | null;
  claim: Claim | null;
  /** Distinguishes the attempts of a process's clients. */
  owner: object | null = null;
  /** Set by the client: the headers of each message, as they were fetched. */
  headers: (() => unknown) | null = null;
  /** Set by the client: the source topic of its first message. */
  topic: string | null = null;
  /** Set by the client: what it gives the application's function, with `publish`, `cancel` and a handler's `call`. */
  context: object | null = null;
  /** Called when the application asks a watched pool for a connection. An error fails that request. */
  onPoolUse: ((pool: object) => Error | null) | null = null;
  /** Set by the client. It stays set, for work that outlives the attempt. */
  report: ((finding: Finding) => void) | null = null;
  hasEscaped = false;
  #hasThrown = false;
  /** With `rerunHandlers`: its events and calls, in words. */
  actions: string[] | null = null;
  /** The running attempt whose code has started this one. */
  readonly #outer: Attempt | null = Attempt.find(({ isRunning }) => isRunning);
  #hasReturned = false;

  constructor(client: unknown = null, claim: Claim | null = null) {
    this.client = client;
    this.session = sessionOf(client)?.session ?? null;
    this.claim = claim;
    if (this.session !== null) this.session.attempt = this;
    else if (claim !== null && Object(client) === client) byClient.set(client as object, this);
  }

  /** Timers, queues and pools inherit the async context, so the attempt may have ended, or be another message's. */
  static current(): Attempt | null {
    return Attempt.scope().attempt;
  }

  static scope(): Scope {
    return current.getStore() ?? Attempt.noScope;
  }

  static within<T>(scope: Scope, work: () => T): T {
    return scope === Attempt.scope() ? work() : current.run(scope, work);
  }

  /** Runs statements of ours, which neither join the caller's transaction nor escape from it. */
  static own<T>(work: () => T): T {
    const scope = Attempt.scope();
    return scope.attempt === null ? work() : current.run({ attempt: scope.attempt, side: 'own' }, work);
  }

  /** The attempt in whose transaction the caller's statements belong. It may have ended. */
  static joinable({ attempt, side }: Scope = Attempt.scope()): Attempt | null {
    return side === 'inside' && attempt?.session ? attempt : null;
  }

  /** The client of the innermost transaction that the caller can join, or `null`. */
  static joinableClient(): unknown {
    const attempt = Attempt.joinable();
    return attempt && (Attempt.scope().nested ?? attempt).client;
  }

  /** Runs `work`, which begins an inner transaction and runs that transaction's function, under a new {@link CallbackMark}. */
  static withCallbackMark<T>(work: () => T): T {
    const scope = Attempt.scope();
    if (Attempt.joinable(scope) === null) return work();
    return current.run({ ...scope, mark: { id: ++lastId, parent: scope.mark ?? null, isUsed: false } }, work);
  }

  /** Whether the caller means to be in its attempt's transaction, so that a write on another connection escapes. */
  static get expectsTransaction(): boolean {
    const { side } = Attempt.scope();
    return side === 'inside' || side === 'listener';
  }

  /** The attempt that wants to know of the caller's statements on other connections. */
  static observed(): Attempt | null {
    const { attempt, side } = Attempt.scope();
    return side !== 'own' && attempt?.session && attempt.report && attempt.isRunning ? attempt : null;
  }

  /** The current attempt, or the nearest around it, that matches. */
  static find(matches: (attempt: Attempt) => unknown): Attempt | null {
    let attempt = Attempt.current();
    while (attempt !== null && !matches(attempt)) attempt = attempt.#outer;
    return attempt;
  }

  static currentClaim(): Claim | null {
    return Attempt.find(({ claim }) => claim)?.claim ?? null;
  }

  /** Of the attempt that was given this client. */
  static claimOf(client: object): Claim | null {
    const session = sessionOf(client)?.session;
    return (session === undefined ? byClient.get(client) : session.attempt)?.claim ?? null;
  }

  /** Whether the caller is the function of a running call of the attempt that has this session. */
  static isInCallOf(session: HandlerSession): boolean {
    const { attempt, call } = Attempt.scope();
    return call?.isRunning === true && attempt?.session === session;
  }

  /** A transaction also waits for statements that were not awaited, and so for the code that continues after them. */
  get isRunning(): boolean {
    return !this.#hasReturned || this.session?.isOver === false;
  }

  /** Whether its work is known not to commit. */
  get hasFailed(): boolean {
    return this.#hasThrown || this.session?.isRefused === true;
  }

  async run<T>(work: () => T | Promise<T>): Promise<T> {
    try {
      const result = await current.run({ attempt: this, side: 'inside' }, work);
      // After a failure, late statements are to be expected, as from the rest of a Promise.all.
      if (this.session !== null) this.session.onLateUse = this.#reportLateUse.bind(this);
      return result;
    } catch (error) {
      this.#hasThrown = true;
      throw error;
    } finally {
      this.#hasReturned = true;
      // Work that outlives the attempt gets no key, and a timer or socket that inherits the context retains no message.
      this.claim = null;
      this.headers = null;
      this.onPoolUse = null;
    }
  }

  #reportLateUse(): void {
    this.report?.({ kind: 'late', what: 'a query or publish', site: callSite() });
  }

  /** Runs the function of an external call. */
  async runCall<T>(work: () => T): Promise<Awaited<T>> {
    const call = { isRunning: true };
    try {
      // Awaited inside, since an ORM's lazy query starts only then.
      return await current.run({ attempt: this, side: 'outside', call }, async () => await work());
    } finally {
      call.isRunning = false;
    }
  }
}
