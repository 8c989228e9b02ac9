import { guarded, runWrapped } from '@sendonce/kafka-protocol/common';
import type { DedupHooks, MessageWatch } from '../model/hooks.ts';
import type { ConsumedMessage, MessageSource } from '../model/message.ts';

/** Calls `onMessage` for each message and returns its results; `null` without that hook. */
export function watchMessages(
  hooks: DedupHooks,
  messages: readonly ConsumedMessage[],
  sourceAt: (index: number) => MessageSource,
): readonly (MessageWatch | undefined)[] | null {
  if (hooks.onMessage === undefined) return null;
  return messages.map((message, index) => guarded(() => hooks.onMessage!(message, sourceAt(index))) ?? undefined);
}

const notePattern = /^[\x20-\x7e]{1,256}$/;

/** A watch's note, if every store can keep it. */
export function noteOf(watch: MessageWatch | undefined): string | null {
  const note: unknown = guarded(() => watch?.note);
  return typeof note === 'string' && notePattern.test(note) ? note : null;
}

/** Runs the work inside the watch's `run`. The work runs exactly once, whatever the hook does. */
export function runWatched<T>(watch: MessageWatch | undefined, work: () => Promise<T>): Promise<T> {
  return watch === undefined ? work() : runWrapped((start) => watch.run?.(start), work);
}
