/** Decides whether a message whose key is already stored is a duplicate or a conflict, and words the conflict. */
import { isSamePayload, withoutDigests } from '../key/fingerprint.ts';
import { traitsDiffer } from '../key/record-traits.ts';
import type { Keyed } from '../legacy/name-reader.ts';
import { conflict, type FirstRun, type Outcome } from '../model/outcome.ts';
import type { StoredRecord } from '../model/store.ts';
import type { SharedKeys } from './shared-keys.ts';

/** A message with what was read from it, and the rule of its topic for other record keys. */
export interface Compared extends Keyed {
  readonly sharedKeys?: SharedKeys | undefined;
}

type Difference = 'payload' | 'record key' | 'type header' | 'cause' | 'timestamp';

const remedies: Readonly<Record<Exclude<Difference, 'record key'>, string>> = {
  payload:
    'if it is another event, or a correction after its sender ran "sendonce rewind --again", resend it with its own idempotency key. Otherwise, if a deploy has added a field, this is a repeat: do not resend it, but set dedup.fingerprint to false while old events repeat',
  'type header':
    'if it is another event, resend it with its own idempotency key, or add that header to dedup.key. If the sender has only renamed the type, set dedup.fingerprint to false while old events repeat',
  cause:
    'the handler that published both has got two different events with one idempotency key, the second after that key had expired. Resend this one with its own idempotency key, and have the first sender use each idempotency key once',
  timestamp: 'Kafka has reused its offset. Have the sender set an idempotency key',
};

/** Returns what makes a message another event than the one that was stored with its key, or `null` if it is a duplicate. */
function differenceOf(entry: Compared, record: StoredRecord): Difference | null {
  if (traitsDiffer('stamp', entry.note, record.note)) return 'timestamp';
  if (traitsDiffer('cause', entry.note, record.note)) return 'cause';
  if (!isSamePayload(entry, record)) return traitsDiffer('type', entry.note, record.note) ? 'type header' : 'payload';
  return entry.sharedKeys?.areConflicts && traitsDiffer('key', entry.note, record.note) ? 'record key' : null;
}

/** The outcome of an entry whose key was processed before. */
export function repeatOf(entry: Compared, record: StoredRecord): Outcome<never> {
  const { businessKey: key, sharedKeys } = entry;
  const first: FirstRun = {
    processedAt: new Date(record.processedAtMs),
    source: record.source,
    note: withoutDigests(record.note),
    result: record.result === null ? undefined : JSON.parse(record.result),
  };
  const difference = differenceOf(entry, record);
  const isShared = sharedKeys !== undefined && traitsDiffer('key', entry.note, record.note);
  if (difference === null) {
    if (isShared) sharedKeys.reportSkipped(entry.source);
    return { status: 'duplicate', key, first };
  }
  // An idempotency key can be personal data, and the error goes to logs and dead letters.
  const shown = sharedKeys?.showsKeys ? ` ${JSON.stringify(String(key))}` : '';
  const remedy =
    isShared || difference === 'record key'
      ? `check which is correct, and resend the other with its own idempotency key. ${sharedKeys!.remedyFor(difference === 'record key')}`
      : remedies[difference];
  return conflict(key, first, `the same idempotency key${shown} but a different ${difference}`, remedy);
}
