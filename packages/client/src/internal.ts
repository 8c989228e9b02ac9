/** The entry point through which `@sendonce/testing` watches clients. */

export type { Admit, WatchedClient } from './admission.ts';
export { Failures } from './consuming/failures.ts';
export { type GroupMember, handlerOf, sharedTopicOf } from './consuming/split-group.ts';
export { escapes } from './database/findings.ts';
export { type IdleParts, untilIdle } from './idle.ts';
export type { Watcher } from './watcher.ts';
