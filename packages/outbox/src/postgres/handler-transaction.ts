import { type HandlerCall, handlerCalls } from '../model/handler-calls.ts';
import type { OutboxClient, Query } from './clients.ts';

type Owner = HandlerCall | undefined;

/** Calls with one client await the same promise, so they keep their order. */
const probed = new WeakMap<OutboxClient, Promise<Owner>>();

/** The handler call in whose deduplication transaction `client` writes, if any. */
export function ownerOf(client: OutboxClient, query: Query, namesMessage: boolean): Owner | Promise<Owner> {
  const known = handlerCalls.ofClient(client) ?? probed.get(client);
  // On any other connection the probe costs a round trip, which ordinary transactions must not pay.
  if (known !== undefined || !(handlerCalls.current()?.hasTransaction ?? namesMessage)) return known;
  const probing = handlerCalls.probe((sql) => query(sql, []));
  probed.set(client, probing);
  probing.catch(() => probed.delete(client));
  return probing;
}
