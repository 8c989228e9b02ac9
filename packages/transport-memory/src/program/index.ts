/** What `sendonce broker` and `sendonce dev` need of this package. It is internal. */

export type { DevBroker, DevBrokerOptions } from '../dev/dev-broker.ts';
export { readHost } from '../wire/listen-options.ts';
export type { Control } from './control.ts';

/** Loads the broker of `sendonce dev`. The other commands do not wait for the cluster's modules. */
export const loadDevBroker = (): Promise<typeof import('../dev/dev-broker.ts')> => import('../dev/dev-broker.ts');

/** Loads the HTTP API of `sendonce broker --control`. */
export const loadControl = (): Promise<typeof import('./control.ts')> => import('./control.ts');
