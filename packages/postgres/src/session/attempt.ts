import { AsyncLocalStorage } from 'node:async_hooks';
import type { CallRecords } from '../model/call-records.ts';
import { type HandlerSession, sessionOf } from './handler-session.ts';

/** The keys that a deduplicator has claimed for an attempt, from which those of its events and calls are derived. */
export interface Claim {
  /** False with a lease store. */
  readonly hasTransaction: boolean;
  /** The headers of each of its messages, as pairs. */
  readonly headers: () => unknown;
  /** The key of the next record with this subject that results from `message`; `null` if the message is not known. */
  nextKey(message: object | undefined, subject: string): string | null;
  /** For a single message: its business key. */
  readonly eventKey: string;
  /** For a single message: the idempotency key of its external call of this name. */
  callKey(name: string): string;
  /** For a single message: where its external calls are recorded; `null` if the store keeps none. */
  readonly callRecords: CallRecords | null;
}

/** The part of an attempt that is the function of an external call. */
interface InCall {
  readonly attempt: Attempt;
  isRunning: boolean;
}

const current = new AsyncLocalStorage<Attempt | InCall>();
const bySession = new WeakMap<object, Attempt>();

/** One run of a handler, or of a transaction's function. The deduplicator creates it if there is one, and otherwise the client. */
export class Attempt {
  /** Set by the outbox. Without one, a lease store's handlers need no attempt, and pay nothing for the async context. */
  static isAlwaysNeeded = false;

  /** That of its transaction, as the application gets it; `null` without one. */
  readonly client: unknown;
  /** Leads to the transaction and its pool slot; `null` unless the transaction is ours. */
  readonly session: HandlerSession | null;
  claim: Claim | null;
  /** Distinguishes the attempts of a process's clients. */
  owner: object | null = null;
  /** Set by the client: the headers of each message, as they were fetched. */
  headers: (() => unknown) | null = null;
  /** Set by the client: what it gives the application's function, with `publish`, `cancel` and a handler's `call`. */
  context: object | null = null;
  /** Called when the application asks a watched pool for a connection. An error fails that request. */
  onPoolUse: ((pool: object) => Error | null) | null = null;
  /** The running attempt whose code has started this one. */
  readonly #outer: Attempt | null = Attempt.find(({ isRunning }) => isRunning);
  #hasReturned = false;

  constructor(client: unknown = null, claim: Claim | null = null) {
    this.client = client;
    this.session = sessionOf(client)?.session ?? null;
    this.claim = claim;
    if (claim !== null && Object(client) === client) bySession.set(this.session ?? (client as object), this);
  }

  /** Timers, queues and pools inherit the async context, so the attempt may have ended, or be another message's. */
  static current(): Attempt | null {
    const found = current.getStore();
    return found instanceof Attempt ? found : (found?.attempt ?? null);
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

  /** Of the attempt that was given this client, or that has this session. */
  static claimOf(client: object): Claim | null {
    return bySession.get(sessionOf(client)?.session ?? client)?.claim ?? null;
  }

  /** Whether the caller is the function of a running call of the attempt that has this session. */
  static isInCallOf(session: HandlerSession): boolean {
    const found = current.getStore();
    return !(found instanceof Attempt) && found?.isRunning === true && found.attempt.session === session;
  }

  /** A transaction also waits for statements that were not awaited, and so for the code that continues after them. */
  get isRunning(): boolean {
    return !this.#hasReturned || this.session?.isOver === false;
  }

  async run<T>(work: () => T | Promise<T>): Promise<T> {
    try {
      return await current.run(this, work);
    } finally {
      this.#hasReturned = true;
      // Work that outlives the attempt gets no key, and a timer or socket that inherits the context retains no message.
      this.claim = null;
      this.headers = null;
      this.context = null;
      this.onPoolUse = null;
    }
  }

  /** Runs the function of an external call. */
  async runCall<T>(work: () => T): Promise<Awaited<T>> {
    const call = { attempt: this, isRunning: true };
    try {
      // Awaited inside, since an ORM's lazy query starts only then.
      return await current.run(call, async () => await work());
    } finally {
      call.isRunning = false;
    }
  }
}
