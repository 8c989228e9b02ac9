// What a tool needs to list and settle recorded calls, whichever store has them.

import { type CallOrigin, type CallRow, type CallSummary, callSummaries, callsIn } from './call-rows.ts';
import type { EventId } from './event-id.ts';
import type { StoredRecord } from './store.ts';

/** An event's call records, together with whether its handler has committed. */
export interface InspectedEvent extends EventId {
  /** The namespace of the event, from which its call keys derive. `namespace` differs from it if the store has set the rows aside. */
  readonly eventNamespace: string;
  readonly rows: readonly (CallRow & { readonly recordedAtMs: number })[];
  /** `null` unless a handler has committed. The position's fields are `null` once the event's idempotency key has expired. */
  readonly handled: StoredRecord['source'] | null;
}

/** Returns the rows that an event is to have, or `null` to leave them. It is called again if they have changed meanwhile. */
export type CallChange = (event: InspectedEvent) => readonly CallRow[] | null;

export interface CallScan {
  /** Whether only the handled events are wanted. A store may yield others too. */
  readonly onlyHandled?: boolean;
  /** About how many records a page has. */
  readonly pageSize: number;
}

export interface CallInspector {
  /** Yields each event with an unsettled call once, and may yield others, in no useful order. Results may be left out, as `null`. */
  pages(scan: CallScan): AsyncIterable<readonly InspectedEvent[]>;
  /** Leaves out the events without call records. */
  read(events: readonly EventId[]): Promise<InspectedEvent[]>;
  /** As `read`, for these keys in any namespace. It leaves out rows that were set aside, and may leave out those of refused calls. */
  readKeys(keys: readonly Buffer[]): Promise<InspectedEvent[]>;
  /** Changes each event's rows in one atomic step. A run of the handler that has read the former rows cannot go on, and starts again. */
  change(events: readonly EventId[], change: CallChange): Promise<void>;
}

export interface InspectedCall extends CallSummary {
  readonly madeFor: CallOrigin | undefined;
}

/** Returns an event's calls, oldest first. */
export function inspectedCalls({ rows }: InspectedEvent): InspectedCall[] {
  const calls = callsIn(rows);
  return callSummaries(rows)
    .map((summary): InspectedCall => {
      const { madeFor, hadOtherPayload } = calls.get(summary.name)?.state ?? {};
      // The request for another payload may have had an effect, although that for this one was refused.
      return { ...summary, madeFor, ...(hadOtherPayload && summary.outcome === 'failed' && { outcome: 'unknown' }) };
    })
    .sort((one, other) => one.atMs - other.atMs);
}
