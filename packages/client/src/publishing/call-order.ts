/** Has a `publish` or `cancel` pass the gate of the handler that it belongs to, if that handler has no transaction. See calls/call-gate.ts. */
import { Attempt } from '@sendonce/postgres';
import { clientPartOf, type PublishGate } from '../model/client-attempt.ts';
import type { OutgoingEvent, OutgoingEvents } from '../model/event.ts';
import { RetainedClaim } from './retained-claim.ts';

/**
 * Returns the gate for the caller, or `null`. `handler` is the run whose context's function was called, if any. Work in `outside` has asked
 * not to belong to the handler, and work in a call's function is part of that call.
 */
export function gateOfCaller(handler: Attempt | null): PublishGate | null {
  const gate = clientPartOf(handler ?? Attempt.find((attempt) => clientPartOf(attempt)?.gate))?.gate ?? null;
  if (gate === null || Attempt.scope().side === 'outside') return null;
  const claim = Attempt.currentClaim();
  return claim instanceof RetainedClaim && claim.isOutside ? null : gate;
}

/** Names what a rerun's events must share with an earlier run's to count as their repeats. Keys and values may differ in each run. */
export function kindsOf(events: OutgoingEvents): string[] {
  return [events].flat().map(({ topic, value, delayMs, at }: OutgoingEvent) => {
    const { type }: { readonly type?: unknown } = Object(value);
    const kind = typeof type === 'string' ? `${topic} ${type}` : topic;
    return delayMs === undefined && at === undefined ? kind : `(delayed) ${kind}`;
  });
}

export const kindOfCancel = '(cancel)';
