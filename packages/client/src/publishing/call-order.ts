/**
 * Without a transaction, a handler's `publish` or `cancel` cannot be undone, so it must not overtake an earlier run's external calls. This
 * file finds the check that ensures that, the handler's gate (see calls/call-gate.ts).
 */
import { Run } from '@sendonce/postgres';
import { clientPartOf, type PublishGate } from '../model/client-run.ts';
import type { OutgoingEvent, OutgoingEvents } from '../model/event.ts';
import { RetainedClaim } from './retained-claim.ts';

/**
 * Returns the check that the caller's `publish` or `cancel` must pass, or `null`. `handler` is the run whose own `publish` or `cancel` was
 * called, if any. Code in `outside` or in an external call's function is not a step of the handler, and passes no check.
 */
export function gateOfCaller(handler: Run | null): PublishGate | null {
  const gate = clientPartOf(handler ?? Run.find((run) => clientPartOf(run)?.gate))?.gate ?? null;
  if (gate === null || Run.scope().side === 'outside') return null;
  const claim = Run.currentClaim();
  return claim instanceof RetainedClaim && claim.isOutside ? null : gate;
}

/** Returns each event's topic, type and whether it is delayed. Those identify a rerun's repeat of an event, whose key and value may differ. */
export function kindsOf(events: OutgoingEvents): string[] {
  return [events].flat().map(({ topic, value, delayMs, at }: OutgoingEvent) => {
    const { type }: { readonly type?: unknown } = Object(value);
    const kind = typeof type === 'string' ? `${topic} ${type}` : topic;
    return delayMs === undefined && at === undefined ? kind : `(delayed) ${kind}`;
  });
}

export const kindOfCancel = '(cancel)';
