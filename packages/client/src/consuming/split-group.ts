/** Finds two members of a group that share a topic but not a handler. Each event then reaches only one of the handlers. */
import type { Consumer } from '@sendonce/consumer';
import type { ConsumeOptions } from './options.ts';

export interface GroupMember {
  readonly consumer: Consumer;
  readonly options: ConsumeOptions;
  /** The place of its `consume` call. */
  readonly site: string | null;
}

export const handlerOf = ({ options }: GroupMember): ConsumeOptions['handle' | 'handleBatch'] =>
  options.handle ?? options.handleBatch;

/** Names a topic that both members certainly read in the same group, or returns `null`. */
export function sharedTopicOf(earlier: GroupMember, later: GroupMember): string | null {
  if (earlier.options.groupId !== later.options.groupId) return null;
  return topicsOf(later).flatMap((own) => topicsOf(earlier).flatMap((other) => common(own, other) ?? []))[0] ?? null;
}

function topicsOf({ options }: GroupMember): (string | RegExp)[] {
  const entries = [options.topics].flat() as (string | RegExp)[];
  return entries.flatMap<string | RegExp>((each) =>
    typeof each === 'string' ? each.split(',').map((name) => name.trim()) : [each],
  );
}

/** Names a topic that both entries certainly select. Two different patterns may have none in common. */
function common(a: string | RegExp, b: string | RegExp): string | null {
  if (typeof a === 'string') return (typeof b === 'string' ? a === b : a.search(b) >= 0) ? `"${a}"` : null;
  if (typeof b === 'string') return common(b, a);
  return String(a) === String(b) ? String(a) : null;
}
