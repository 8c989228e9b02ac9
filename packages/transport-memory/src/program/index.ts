/** The broker program, which the `sendonce` command shares. */

export type { DevBroker, DevBrokerOptions } from '../dev/dev-broker.ts';
export { defineBroker } from './run.ts';
export type { BrokerSurroundings } from './serve.ts';

/** Loads the broker of `sendonce dev`. The other commands do not wait for the cluster's modules. */
export const loadDevBroker = (): Promise<typeof import('../dev/dev-broker.ts')> => import('../dev/dev-broker.ts');
