import { type HandlerCall, handlerCalls } from '../model/handler-calls.ts';
import type { OutboxClient, Query } from './clients.ts';

type Owner = HandlerCall | undefined;

/**
 * Concurrent calls with one client await the same probe, so they keep their order. Its result is not kept, or shared between handlers:
 * an application-wide client may follow the async context into another transaction.
 */
const pending = new WeakMap<OutboxClient, { readonly caller: Owner; readonly probing: Promise<Owner> }>();

/** The handler call in whose deduplication transaction `client` writes, if any. */
export function ownerOf(client: OutboxClient, query: Query, namesMessage: boolean): Owner | Promise<Owner> {
  const known = handlerCalls.ofClient(client);
  if (known !== undefined) return known;
  const caller = handlerCalls.current();
  const earlier = pending.get(client);
  if (earlier !== undefined && earlier.caller === caller) return earlier.probing;
  // On any other connection the probe costs a round trip, which ordinary transactions must not pay.
  if (!(caller?.hasTransaction ?? namesMessage)) return undefined;
  const probing = handlerCalls.probe((sql) => query(sql, [])).finally(() => pending.delete(client));
  pending.set(client, { caller, probing });
  return probing;
}
