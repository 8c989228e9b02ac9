import { AsyncLocalStorage } from 'node:async_hooks';
import { sessionOf } from './handler-session.ts';

/** One call of a deduplicator's handler, from which the outbox derives the keys of its records. */
export interface HandlerCall {
  /** False with a lease store. */
  readonly hasTransaction: boolean;

  /** The headers of each of its messages, as pairs. */
  readonly headers: () => unknown;
  /** The key of the next record with this subject that results from `message`; `null` if the call has ended or the message is not known. */
  nextKey(message: object | undefined, subject: string): string | null;
  /** For a single message: the idempotency key of its external call of this name. */
  callKey(name: string): string;
  /** For a single message: where the results of its external calls are kept; `null` if the store keeps none. Call it once. */
  callRecords(): CallRecords | null;
}

/** The results of one event's external calls, as JSON or `null`. They are removed when its handler commits. */
export interface CallRecords {
  /** Whether the handler has used its transaction, which then cannot be given up. */
  readonly isTooLate: boolean;
  /** Runs `work` while the handler's statements wait. `found` resolves to the earlier results, by name, once no connection is held. */
  during<T>(work: (found: Promise<ReadonlyMap<string, string | null>>) => Promise<T>): Promise<T>;
  /** Commits a result. Resolves to the first that was recorded, which may be another consumer's. */
  record(name: string, result: string | null): Promise<string | null>;
}

const current = new AsyncLocalStorage<HandlerCall>();
const bySession = new WeakMap<object, HandlerCall>();

export const handlerCalls = {
  /** Set by the outbox, so that services without one pay nothing for the async context. */
  areFollowed: false,

  /** `client` is the one of the handler's transaction, or `null` with a lease store. */
  run<T>(call: HandlerCall, client: unknown, handler: () => T): T {
    if (Object(client) === client) bySession.set(sessionOf(client)?.session ?? (client as object), call);
    return current.run(call, handler);
  },

  /** The call in whose async context this runs. Timers, queues and pools inherit that context, so it may be another message's. */
  current: (): HandlerCall | undefined => current.getStore(),

  /** The call that was given this client, or that has this session. */
  of: (client: object): HandlerCall | undefined => bySession.get(sessionOf(client)?.session ?? client),
};
