import { packageVersion } from '../version.ts';
import type { HandlerSession } from './handler-session.ts';
import type { Sender } from './sender.ts';

/**
 * The key of a method on a handler's client that returns another client for the same session, with `pg`'s interface. Each such client acts
 * as a connection of its own, so their inner transactions are kept apart.
 */
export const connectKey: unique symbol = Symbol.for(`sendonce.connect ${packageVersion}`);
/** The property of a handler's client that holds its {@link ClientUse}. */
export const sessionKey: unique symbol = Symbol.for(`sendonce.session ${packageVersion}`);

/** The session behind one of a handler's SQL clients, and the logical connection (the sender) that the client has in that session. */
export interface SessionUse {
  readonly session: HandlerSession;
  readonly sender: Sender;
}

export interface ClientUse extends SessionUse {
  /** Returns another SQL client of the same driver and session, which sends its requests on the logical connection `sender`. */
  clientFor(sender: Sender): unknown;
}

/**
 * Returns the SQL client through which the caller's `publish` or `cancel` must go if it names no transaction: `client`, or one in the inner
 * transaction whose function is calling. `topic` is that of the events, or `null` for a `cancel`.
 */
export function clientForEvents<Client>(client: Client, topic: string | null): Client {
  const use = sessionOf(client);
  if (use === undefined) return client;
  const sender = use.session.placeEvent(use.sender, topic);
  return sender === use.sender ? client : (use.clientFor(sender) as Client);
}

/**
 * Returns the session and sender behind a SQL client, or `undefined` if the client does not belong to a transaction that sendonce began.
 */
export function sessionOf(client: unknown): ClientUse | undefined {
  return (client as { readonly [sessionKey]?: ClientUse } | null | undefined)?.[sessionKey];
}
