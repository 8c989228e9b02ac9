/** The broker program, which the `sendonce` command shares. */

export { type BrokerSurroundings, runBroker } from './run.ts';
