/** What the command shares with the transport. It is no public API. */

export { nameOtherClusters } from './settings/sources.ts';
