/** For the command and the client. Internal: any release may change it. */

export { storedKeysOf } from './key/stored-keys.ts';
export { type CallSummary, callSummaries } from './model/call-rows.ts';
export { clientSettings } from './options.ts';
export { keyTablesSetup } from './postgres/inspection.ts';
export { callKeyReader } from './run/call-keys.ts';
export { callKeyOf } from './run/handler-call.ts';
