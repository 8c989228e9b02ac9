import type { HandlerHost } from '@sendonce/consumer/internal';
import type { Attempt, CallRecords } from '@sendonce/postgres';
import type { GroupCalls } from './group-calls.ts';
import type { RunFault } from './run-fault.ts';

/** What the calls of one run of a handler share. */
export interface CallRun {
  readonly group: GroupCalls;
  readonly attempt: Attempt;
  readonly host: HandlerHost;
  /** The event's call records, or `null` if the consumer has no store that keeps them. */
  readonly records: CallRecords | null;
  readonly fault: RunFault;
}
