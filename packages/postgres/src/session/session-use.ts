import type { HandlerSession } from './handler-session.ts';
import type { Sender } from './sender.ts';

/**
 * The key of a method on a handler's client that returns another client for the same session, with `pg`'s interface. Each such client acts
 * as a connection of its own, so their inner transactions are kept apart.
 */
export const connectKey: unique symbol = Symbol('connect');
/** The property of a handler's client that holds its {@link ClientUse}. */
export const sessionKey: unique symbol = Symbol('session');

/** The session behind one of a handler's SQL clients, and the sender that stands for that client in the session. */
export interface SessionUse {
  readonly session: HandlerSession;
  readonly sender: Sender;
}

export interface ClientUse extends SessionUse {
  /** Returns a client of the same driver and session, whose requests come from `sender`. */
  clientFor(sender: Sender): unknown;
}

/**
 * Returns the session and sender behind a SQL client, or `undefined` if the client does not belong to a transaction that sendonce began.
 */
export function sessionOf(client: unknown): ClientUse | undefined {
  return (client as { readonly [sessionKey]?: ClientUse } | null | undefined)?.[sessionKey];
}
