import type { HandlerSession } from './handler-session.ts';
import type { Sender } from './sender.ts';

/**
 * The method of a handler's client that gives a further one, in the form of `pg`'s, for the same handler call. The inner transactions of
 * these clients are kept apart.
 */
export const connectKey: unique symbol = Symbol('connect');
/** The property of a handler's client that holds its {@link ClientUse}. */
export const sessionKey: unique symbol = Symbol('session');

/** One client's use of a session. */
export interface SessionUse {
  readonly session: HandlerSession;
  readonly sender: Sender;
}

export interface ClientUse extends SessionUse {
  /** Gives a client of the same kind for another sender. */
  clientFor(sender: Sender): unknown;
}

/** `undefined` unless the client is one of our own transactions. */
export function sessionOf(client: unknown): ClientUse | undefined {
  return (client as { readonly [sessionKey]?: ClientUse } | null | undefined)?.[sessionKey];
}
