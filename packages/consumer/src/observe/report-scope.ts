// A failure is reported after its attempt has ended, and sometimes much later, by a timer. A logger's instrumentation reads the trace from
// the async context, so each report enters the failed attempt's context again. Only the log call does: a timer, a commit or an event's
// hook that ran in that context would carry the trace, its sampling decision and its baggage into other work.

import { captureContext, runWrapped } from '@sendonce/foundation';
import type { ConsumerMessage } from '../model/message.ts';
import type { AttemptWatch } from '../model/watch.ts';

/** Runs a log call in the async context of the attempt that it is about. */
export type ReportScope = (report: () => void) => void;

export const unscoped: ReportScope = (report) => report();

/** The scope holds only the async context, so that a report that waits does not keep the attempt's messages in memory. */
export function reportScopeOf(watch: AttemptWatch | undefined, message: ConsumerMessage): ReportScope {
  if (watch?.runReports === undefined) return unscoped;
  return runWrapped((start) => watch.runReports?.(start, message), captureContext);
}
