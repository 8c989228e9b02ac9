/** Finds the messages of a job whose position belongs to another Kafka record in the store. See `key/reused-positions.ts`. */
import { traitIn, traitsDiffer } from '../key/record-traits.ts';
import { isCommittable, type Outcome } from '../model/outcome.ts';
import type { StoredRecord } from '../model/store.ts';
import type { Entry, Read } from './batch-plan.ts';
import { type Found, heldBack } from './found.ts';

/**
 * Returns the job's messages with second keys for those whose position was reused, or `null` if the job need not run again. It must not if
 * an earlier message is uncommittable for another reason, so their `outcomes` then change to say that they wait behind it.
 */
export function withSecondKeys<M, R>(
  reads: readonly Read<M>[],
  { records }: Found<R>,
  outcomes: Outcome<R>[],
): readonly Read<M>[] | null {
  if (!outcomes.some(({ status }) => status === 'conflict')) return null;
  const reused = new Map<number, Entry<M>>();
  for (const [index, { status }] of outcomes.entries()) {
    const second = status === 'conflict' && underOwnStamp(reads[index] as Entry<M>, records[index]!);
    if (second) reused.set(index, second);
  }
  if (reused.has(outcomes.findIndex((outcome) => !isCommittable(outcome))))
    return reads.map((read, index) => reused.get(index) ?? read);
  for (const [index, { businessKey }] of reused) outcomes[index] = heldBack(businessKey);
  return null;
}

/** Returns the message with its second key if `record` is that of another Kafka record at its position, and otherwise `null`. */
function underOwnStamp<M>(entry: Entry<M>, record: StoredRecord): Entry<M> | null {
  if (!traitsDiffer('stamp', entry.note, record.note)) return null;
  const suffix = Buffer.from(`#${traitIn(entry.note, 'stamp')}`);
  const [key, businessKey] = [Buffer.concat([entry.key, suffix]), Buffer.concat([entry.businessKey, suffix])];
  return { ...entry, key, businessKey, formerKey: null };
}
