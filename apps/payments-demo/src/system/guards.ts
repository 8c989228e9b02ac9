// What lets the demo show the same system without sendonce's guarantees. A real service needs none of it.

import type { Call } from '@sendonce/client';

/**
 * The guards are the outbox, the consumers' idempotency keys and the call keys. Without them the service sends after its commit, and
 * the same handlers run for every record that Kafka delivers. The producer stays idempotent, as that of any current client is.
 */
export interface Guards {
  areOn: boolean;
}

/** A `call` that only calls: it records nothing, and gives the provider no call key. */
export function unguardedCall(signal: AbortSignal): Call {
  return async (_name, work) => (await work({ signal } as never)) as never;
}
