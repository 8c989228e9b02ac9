import type { TransportError } from '@sendonce/foundation';
import type { Connection } from './connection.ts';

// See rule T3 (requests keep their order).
/**
 * The state of a link.
 *
 * - `idle`: no connection; the next call opens one.
 * - `opening`: calls are queued.
 * - `ready`: calls are sent.
 * - `renewing`: calls are sent, while a replacement is opened, as before the SASL session expires.
 * - `probing`: calls are sent, while a second connection tests whether this one is dead or the broker is slow.
 * - `draining`: the replacement is open; calls are queued until the old connection's responses arrive.
 * - `closed`: final; further calls fail with the reason.
 */
export type LinkState =
  | { readonly name: 'idle' }
  | { readonly name: 'opening' }
  | { readonly name: 'ready'; readonly connection: Connection }
  | { readonly name: 'renewing'; readonly connection: Connection }
  | { readonly name: 'probing'; readonly connection: Connection; readonly replies: number }
  | { readonly name: 'draining'; readonly connection: Connection; readonly fresh: Connection }
  | { readonly name: 'closed'; readonly error: TransportError };

const allowed: Readonly<Record<LinkState['name'], readonly LinkState['name'][]>> = {
  idle: ['opening', 'closed'],
  opening: ['ready', 'idle', 'closed'],
  ready: ['renewing', 'probing', 'idle', 'closed'],
  renewing: ['draining', 'ready', 'opening', 'closed'],
  probing: ['ready', 'opening', 'closed'],
  draining: ['ready', 'closed'],
  closed: [],
};

/** Throws on an illegal state transition. */
export function assertTransition(from: LinkState, to: LinkState): void {
  if (!allowed[from.name].includes(to.name))
    throw new Error(`Illegal link state transition from ${from.name} to ${to.name}.`);
}
