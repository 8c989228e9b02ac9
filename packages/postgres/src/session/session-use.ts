import type { HandlerSession } from './handler-session.ts';
import type { Sender } from './inner-transactions.ts';

/**
 * The method of a handler's client that gives a further one, in the form of `pg`'s, for the same handler call. The inner transactions of
 * these clients are kept apart.
 */
export const connectKey: unique symbol = Symbol('connect');
/** The property of a handler's client that holds its {@link SessionUse}. */
export const sessionKey: unique symbol = Symbol('session');

/** One client's use of a session. */
export interface SessionUse {
  readonly session: HandlerSession;
  readonly sender: Sender;
}

/** `undefined` unless the client is one of our own transactions. */
export function sessionOf(client: unknown): SessionUse | undefined {
  return (client as { readonly [sessionKey]?: SessionUse } | null | undefined)?.[sessionKey];
}

const intercepted = new Map<unknown, (use: SessionUse) => Promise<void>>();

/**
 * ORMs hide their connection, so only a statement shows that one of them is in our transaction. If one whose first parameter is `mark` reaches
 * a session while `send` runs, `instead` takes its turn there.
 */
export async function intercept<T>(
  mark: string,
  send: () => Promise<T>,
  instead: (use: SessionUse) => Promise<void>,
): Promise<T> {
  intercepted.set(mark, instead);
  try {
    return await send();
  } finally {
    intercepted.delete(mark);
  }
}

/** What {@link intercept} has registered for a statement with these parameters. */
export function interceptorOf(values: unknown): ((use: SessionUse) => Promise<void>) | undefined {
  return intercepted.size === 0 ? undefined : intercepted.get((values as unknown[] | undefined)?.[0]);
}
