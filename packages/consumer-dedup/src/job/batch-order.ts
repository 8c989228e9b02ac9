/**
 * Keeps a batch's later messages from overtaking one that cannot be committed.
 *
 * Only the caller knows whether it will give such a message up, or block its partition and deliver it again. So the handler does not get
 * the later messages, and the caller submits them again once it has decided. With `isolate: 'batch'` the rest of the partition waits, and
 * with `isolate: 'message'` the messages with the same record key.
 */

import type { Isolation } from '../model/handler.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { isCommittable } from '../model/outcome.ts';
import type { Entry, KeyGroup } from './batch-plan.ts';
import { type Found, recordOf } from './found.ts';
import { repeatOf } from './repeats.ts';

/** Tracks the messages that wait or have failed, to find the later messages that must wait behind them. */
export class Blockers {
  readonly #isolate: Isolation;
  readonly #at: TopicPartition | undefined;
  readonly #sequences = new Set<string | null>();

  constructor(isolate: Isolation, at: TopicPartition | undefined) {
    this.#isolate = isolate;
    this.#at = at;
  }

  add(message: ConsumedMessage): void {
    const sequence = this.#sequenceOf(message);
    if (sequence !== null) this.#sequences.add(sequence);
  }

  /** Whether `message` must wait behind one of the messages that were added. The caller must have added only messages that precede it. */
  holdBack(message: ConsumedMessage): boolean {
    return this.#sequences.size > 0 && this.#sequences.has(this.#sequenceOf(message));
  }

  #sequenceOf(message: ConsumedMessage | null): string | null {
    const partition = `${message?.partition ?? this.#at?.partition} ${message?.topic ?? this.#at?.topic}`;
    if (this.#isolate === 'batch') return partition;
    const key = message?.key;
    if (typeof key !== 'string' && !(key instanceof Uint8Array)) return null;
    return `${partition} ${Buffer.from(key).toString('latin1')}`;
  }
}

export const noGroups: ReadonlySet<never> = new Set();

/** Returns the groups that have no outcome in `found`, and must wait behind a message that is known to be uncommittable. */
export function groupsBehind<M>(
  messages: readonly ConsumedMessage[],
  groups: readonly KeyGroup<M>[],
  found: Found<unknown>,
  blockers: Blockers,
): ReadonlySet<KeyGroup<M>> {
  const entries = new Array<readonly [Entry<M>, KeyGroup<M>] | undefined>(messages.length);
  for (const group of groups) for (const entry of [group, ...group.repeats]) entries[entry.index] = [entry, group];
  const behind = new Set<KeyGroup<M>>();
  for (const [index, message] of messages.entries()) {
    // A message without an entry has an unreadable key, or is behind one.
    const [entry, group] = entries[index] ?? [];
    if (group && entry === group && found.isOpen(group) && blockers.holdBack(message)) behind.add(group);
    if (!group || behind.has(group) || isRefused(entry!, group, found)) blockers.add(message);
  }
  return behind;
}

/** Whether `entry`, a message of `group`, is uncommittable. If the group has no outcome yet, its first message is assumed to succeed. */
export function isRefused<M>(entry: Entry<M>, group: KeyGroup<M>, { outcomes }: Found<unknown>): boolean {
  const known = outcomes[entry.index];
  if (known !== undefined) return !isCommittable(known);
  return entry.index !== group.index && !isCommittable(repeatOf(entry, recordOf(group, 0, null)));
}
