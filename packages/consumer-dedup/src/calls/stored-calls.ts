// Converts between the calls of a handler's run and their rows, which are the same in every store.
import type { CallRecord, CallState, FoundCalls } from '@sendonce/postgres';
import type { Entry } from '../job/batch-plan.ts';
import { isSamePayload } from '../key/fingerprint.ts';
import { type CallOrigin, type CallRow, callsIn, stateRowOf } from '../model/call-rows.ts';
import type { TopicPartition } from '../model/message.ts';

export const noCalls: FoundCalls = new Map();

export function foundCallsOf(entry: Entry<unknown>, rows: readonly CallRow[]): FoundCalls {
  if (rows.length === 0) return noCalls;
  const found = new Map<string, CallRecord>();
  for (const [name, { resultRow, state }] of callsIn(rows)) {
    const fingerprint = state?.fingerprint ? Buffer.from(state.fingerprint, 'base64') : null;
    found.set(name, {
      ...(resultRow && { result: resultRow.result }),
      ...(state && { state, isOfOtherPayload: !isSamePayload(entry, { fingerprint, note: state.note }) }),
    });
  }
  return found;
}

export function stateRowsOf(
  entry: Entry<unknown>,
  at: TopicPartition,
  states: ReadonlyMap<string, CallState>,
): CallRow[] {
  const { fingerprint, note } = entry;
  const madeFor = originOf(entry, at);
  return Array.from(states, ([name, state]) =>
    stateRowOf(name, { ...state, fingerprint: fingerprint?.toString('base64') ?? null, note, madeFor }),
  );
}

function originOf({ message, source }: Entry<unknown>, at: TopicPartition): CallOrigin {
  const first = at.originalPosition?.(message);
  const { topic, partition, offset } = first ?? source;
  return { position: `${topic}:${partition}:${offset}`, topicId: (first ?? at).topicId, groupId: at.groupId };
}
