/**
 * Keeps a batch's later messages from overtaking one that cannot be committed.
 *
 * Only the caller knows whether it will give such a message up, or block its partition and deliver it again. So the handler does not get
 * the later messages, and the caller submits them again once it has decided. With `isolate: 'batch'` the rest of the partition waits, and
 * with `isolate: 'message'` the messages with the same record key.
 */

import { InProgressError } from '../model/errors.ts';
import type { Isolation } from '../model/handler.ts';
import type { ConsumedMessage, TopicPartition } from '../model/message.ts';
import { type InProgress, isCommittable } from '../model/outcome.ts';
import type { StoredRecord } from '../model/store.ts';
import type { Entry, Found, GroupOutcome, KeyGroup } from './batch-plan.ts';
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
export function groupsBehind<M extends ConsumedMessage>(
  messages: readonly M[],
  groups: readonly KeyGroup<M>[],
  found: ReadonlyMap<KeyGroup<M>, GroupOutcome<unknown>>,
  blockers: Blockers,
): ReadonlySet<KeyGroup<M>> {
  const entries = new Array<readonly [Entry<M>, KeyGroup<M>] | undefined>(messages.length);
  for (const group of groups) for (const entry of [group, ...group.repeats]) entries[entry.index] = [entry, group];
  const behind = new Set<KeyGroup<M>>();
  for (const [index, message] of messages.entries()) {
    // A message without an entry has an unreadable key.
    const [entry, group] = entries[index] ?? [];
    if (group && entry === group && !found.has(group) && blockers.holdBack(message)) behind.add(group);
    if (!group || behind.has(group) || isRefused(entry!, group, found.get(group))) blockers.add(message);
  }
  return behind;
}

/** Whether `entry`, a message of `group`, is uncommittable. If the group has no outcome yet, its first message is assumed to succeed. */
export function isRefused<M>(entry: Entry<M>, group: KeyGroup<M>, known: GroupOutcome<unknown> | undefined): boolean {
  if (entry.index === group.index || known?.record === null)
    return known !== undefined && !isCommittable(known.outcome);
  return !isCommittable(repeatOf(entry, known?.record ?? expectedRecordOf(group)));
}

function expectedRecordOf({ source, fingerprint, note }: KeyGroup<unknown>): StoredRecord {
  return { processedAtMs: 0, source, fingerprint, note, result: null };
}

/** The outcome of a message that waits for an earlier one. */
export function heldBack(key: Buffer, error: InProgressError = heldBackError()): InProgress {
  return { status: 'in-progress', key, error, isHeldBack: true };
}

/** Gives each of `groups` that outcome. They share one error, since a stack trace for each would be slow. */
export function noteHeldBack<M, R>(found: Found<M, R>, groups: Iterable<KeyGroup<M>>): void {
  let error: InProgressError | undefined;
  for (const group of groups) {
    error ??= heldBackError();
    found.set(group, { outcome: heldBack(group.businessKey, error), record: null });
  }
}

function heldBackError(): InProgressError {
  return new InProgressError(
    'an earlier message of the batch is not done; submit this message again when that one is done or given up',
  );
}
