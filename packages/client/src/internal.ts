/** The entry point through which `@sendonce/testing` watches clients. */

export { untilIdle } from './idle.ts';
export { type Admit, testBeds, type WatchedClient, type Watcher } from './test-bed-link.ts';
