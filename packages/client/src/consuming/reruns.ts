import type { RunHandler } from '@sendonce/consumer/internal';
import { reasonOf } from '@sendonce/kafka-protocol/common';
import { Attempt, RerunRequested } from '@sendonce/postgres';
import type { Findings } from '../publishing/findings.ts';

type Calling = { call(name: unknown, ...rest: unknown[]): unknown };

/** For `rerunHandlers`: rolls back the first successful run for each message, and compares the next with it. */
export function withReruns(run: RunHandler, groupId: string, findings: Findings): RunHandler {
  const firstRuns = new Map<string, readonly string[]>();
  return async (handler, given, context, host) => {
    const attempt = Attempt.joinable();
    if (attempt === null) return run(handler, given, context, host);
    const { topic, partition, offset } = host.messages[0]!;
    const batch = host.messages.length > 1 ? ` (a batch of ${host.messages.length})` : '';
    const subject = `In group "${groupId}", the handler of ${topic}-${partition} at offset ${offset}${batch}`;
    const first = firstRuns.get(subject);
    const actions: string[] = [];
    attempt.actions = actions;
    const recording: typeof handler = (message, own) => {
      const { call } = own as Calling;
      (own as Calling).call = (name, ...rest) => {
        actions.push(`called "${String(name)}"`);
        return call(name, ...rest);
      };
      return handler(message, own);
    };
    let result: unknown;
    try {
      result = await run(recording, given, context, host);
    } catch (error) {
      if (first !== undefined)
        findings.noteRerun(subject, `succeeded, but failed when it ran again: ${reasonOf(error)}`);
      throw error;
    }
    if (first === undefined) {
      firstRuns.set(subject, actions);
      throw new RerunRequested();
    }
    findings.noteRerun(subject, difference(first, actions));
    return result;
  };
}

/** The order does not count, since parallel work has none. */
function difference(first: readonly string[], second: readonly string[]): string | null {
  const added = [...second];
  const missing: string[] = [];
  for (const action of first) {
    if (added.includes(action)) added.splice(added.indexOf(action), 1);
    else missing.push(action);
  }
  const parts = [
    ...missing.map((action) => `${action} only in its first run`),
    ...added.map((action) => `${action} only in its second run`),
  ];
  return parts.length === 0 ? null : `${parts.join(', and ')}.`;
}
